// A machine with a container engine, as a user has one. It is a network namespace, so that podman's bridges, published
// ports and firewall rules stay away from the real machine, and RocketMQ's usual ports are free.
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { shellWord } from '@apogee/base'
import { apogeeBin, grpcPrograms, javaProgram, rocketmqVersions } from '../harness/builds.ts'
import { ClientProgram, type CommandArguments } from '../harness/client-program.ts'
import { javaArguments } from '../harness/java.ts'
import {
  type CommandResult,
  mustRun,
  RunningProcess,
  runCommand,
  temporaryFolder,
} from '../harness/processes.ts'
import { apogeeImage, podmanCommand } from './podman.ts'

export const TIMEOUT_MS = 90_000

/** Sends a message with the Java client, and returns the bodies of the `expected` messages that the topic then has. */
export async function sendAndRead(
  java: ClientProgram,
  args: CommandArguments,
  expected = 1,
): Promise<string[]> {
  await java.run('send', { ...args, prefix: 'java' })
  const endMs = Date.now() + TIMEOUT_MS
  for (;;) {
    const { received } = await java.run('default-pull', { ...args, group: 'readers' })
    if (received.length < expected && Date.now() < endMs) continue
    // A producer that outlives its broker would wait for it at the end.
    await java.run('shutdown-producers')
    return received.map(({ body }) => body).toSorted()
  }
}

export class Host {
  readonly folder: string = temporaryFolder('host')
  readonly image: string
  private readonly namespace = `apogee-host-${process.pid}`
  /** `ip netns exec` would hide the mounts of containers from later commands. */
  private readonly enter = [`--net=/run/netns/${this.namespace}`]
  private readonly started: RunningProcess[] = []

  private constructor(image: string) {
    this.image = image
  }

  static async create(makeBase?: () => Promise<string>): Promise<Host> {
    const host = new Host(await apogeeImage(makeBase))
    mkdirSync(join(host.folder, 'bin'))
    const program = (name: string, words: readonly string[]): void => {
      const text = `#!/bin/sh\nexec ${words.map(shellWord).join(' ')} "$@"\n`
      writeFileSync(join(host.folder, 'bin', name), text, { mode: 0o755 })
    }
    program('docker', podmanCommand)
    program('apogee', [process.execPath, apogeeBin])
    await mustRun({ command: 'ip', args: ['netns', 'add', host.namespace], timeoutMs: TIMEOUT_MS })
    await host.run('ip link set lo up')
    return host
  }

  /** Runs shell commands in `folder`, and returns their output. `docker` is podman there, and $IMAGE Apogee's image. */
  run(script: string, timeoutMs: number = TIMEOUT_MS): Promise<string> {
    return mustRun({ ...this.shell(script), timeoutMs })
  }

  /** Like `run`, for commands that may fail. */
  attempt(script: string): Promise<CommandResult> {
    return runCommand({ ...this.shell(script), timeoutMs: TIMEOUT_MS })
  }

  /** Starts a command that runs until `end`. */
  start(name: string, command: string): RunningProcess {
    const logFile = join(this.folder, `${name}.log`)
    const running = new RunningProcess({ name, logFile, ...this.shell(`exec ${command}`) })
    this.started.push(running)
    return running
  }

  /** Returns the first line in the log of a container that matches, as soon as there is one. */
  async waitForLog(container: string, pattern: RegExp): Promise<string> {
    const logs = this.start(container, `docker logs --follow ${container}`)
    return logs.waitForLine(pattern, TIMEOUT_MS).finally(() => logs.kill())
  }

  /** Repeats commands until they succeed, and returns their output. */
  async until(script: string): Promise<string> {
    const endMs = Date.now() + TIMEOUT_MS
    while (Date.now() < endMs) {
      const { code, stdout } = await this.attempt(`(${script}) || { sleep 0.2; exit 1; }`)
      if (code === 0) return stdout
    }
    return this.run(script)
  }

  /** Starts the unmodified Java client on this host. */
  async javaClient(defaults: CommandArguments): Promise<ClientProgram> {
    const classPath = await javaProgram('client', rocketmqVersions.current)
    const home = join(this.folder, 'java')
    const args = javaArguments({ classPath, main: 'client.Main', args: ['serve'], home })
    const running = this.start('java', `java ${args.map(shellWord).join(' ')}`)
    await running.waitForLine(/"ready":true/, TIMEOUT_MS)
    return new ClientProgram(running, defaults)
  }

  /** Sends one message with the unmodified gRPC client for Node.js. */
  async sendByGrpc(args: CommandArguments): Promise<void> {
    const running = this.start('grpc', (await grpcPrograms.nodejs()).map(shellWord).join(' '))
    await running.waitForLine(/"ready":\s?true/, TIMEOUT_MS)
    const client = new ClientProgram(running, { prefix: 'grpc', sendTimeoutMs: TIMEOUT_MS })
    await client.run('send', args).finally(() => running.kill())
  }

  /** Returns the exit code of a container, after `docker stop` or its own end. */
  async exitCode(container: string): Promise<number> {
    return Number(await this.run(`docker wait ${container}`))
  }

  /** Removes containers with their anonymous volumes. */
  async remove(...containers: string[]): Promise<void> {
    await this.run(`docker rm --force --ignore --time=0 --volumes ${containers.join(' ')}`)
  }

  async end(): Promise<void> {
    for (const running of this.started) running.kill()
    await Promise.all(this.started.map(({ exited }) => exited))
    const args = ['netns', 'delete', this.namespace]
    await mustRun({ command: 'ip', args, timeoutMs: TIMEOUT_MS })
  }

  private shell(script: string): {
    command: string
    args: string[]
    cwd: string
    env: Record<string, string>
  } {
    const { folder: cwd, image: IMAGE } = this
    const env = { PATH: `${join(cwd, 'bin')}:${process.env['PATH']}`, HOME: cwd, IMAGE }
    return { command: 'nsenter', args: [...this.enter, 'sh', '-ec', script], cwd, env }
  }
}

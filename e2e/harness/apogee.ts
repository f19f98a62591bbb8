// Runs Apogee as a target: its NameServer and broker as processes, started with the program that users run.
import { mkdirSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { apogeeBin } from './builds.ts'
import { mustRun, RunningProcess } from './processes.ts'
import {
  type BrokerConf,
  type Product,
  type StartOptions,
  startProduct,
  type Target,
  writeConf,
  writeNamesrvConf,
} from './target.ts'

const BOOT_LINE = /boot success/
const BOOT_TIMEOUT_MS = 60_000
const COMMAND_TIMEOUT_MS = 120_000

/** Content of the file of `--ports-file` after the start. */
interface PortsFile {
  namesrv?: number
  broker?: number
  fast?: number
  ha?: number
  http?: number
  grpc?: number
  grpcSecond?: number
}

export interface ApogeeProcess {
  running: RunningProcess
  ports: PortsFile
}

/** `apogee COMMAND ...`, without waiting for anything. */
function launch(
  command: 'start' | 'namesrv' | 'broker' | 'proxy' | 'console',
  args: readonly string[],
  dir: string,
  inside: readonly string[] = [],
  bin: string = apogeeBin,
): { running: RunningProcess; portsFile: string } {
  mkdirSync(dir, { recursive: true })
  const portsFile = join(dir, `${command}-ports.json`)
  rmSync(portsFile, { force: true })
  // The Node that runs this suite is the one that the project has pinned.
  const words = [...inside, process.execPath, bin]
  const running = new RunningProcess({
    name: `apogee ${command}`,
    command: words[0]!,
    args: [...words.slice(1), command, ...args, '--ports-file', portsFile],
    cwd: dir,
    logFile: join(dir, 'logs', `${command}.out`),
  })
  return { running, portsFile }
}

/** `apogee COMMAND ...` until it says that it is ready; gives the ports it took. */
export async function startApogeeProcess(
  command: 'start' | 'namesrv' | 'broker' | 'proxy' | 'console',
  args: readonly string[],
  dir: string,
  bin?: string,
): Promise<ApogeeProcess> {
  return await untilReady(launch(command, args, dir, [], bin))
}

async function untilReady(launched: {
  running: RunningProcess
  portsFile: string
}): Promise<ApogeeProcess> {
  const { running, portsFile } = launched
  await untilBooted(running)
  return { running, ports: JSON.parse(readFileSync(portsFile, 'utf8')) as PortsFile }
}

/** Waits until a server of Apogee is ready. Kills it if its start fails. */
export async function untilBooted(running: RunningProcess): Promise<RunningProcess> {
  try {
    await running.waitForLine(BOOT_LINE, BOOT_TIMEOUT_MS)
  } catch (error) {
    running.kill()
    throw error
  }
  return running
}

/** Starts only Apogee's NameServer. Port 0 takes a free one. */
export async function startApogeeNamesrv(
  dir: string,
  port: number,
  conf: BrokerConf = {},
): Promise<ApogeeProcess> {
  const args = ['--port', String(port), '-c', writeNamesrvConf(dir, conf)]
  return await startApogeeProcess('namesrv', args, dir)
}

function brokerArguments(dir: string, conf: BrokerConf, namesrvAddr: string): string[] {
  return ['-c', writeConf(dir, 'broker.conf', conf), '-n', namesrvAddr]
}

/** Starts only Apogee's broker, with exactly this configuration. */
export async function startApogeeBroker(
  dir: string,
  conf: BrokerConf,
  namesrvAddr: string,
): Promise<ApogeeProcess> {
  return await startApogeeProcess('broker', brokerArguments(dir, conf, namesrvAddr), dir)
}

/** Apogee's proxy alone, which serves gRPC clients. */
export async function startApogeeProxy(
  dir: string,
  port: number,
  namesrvAddr: string,
): Promise<ApogeeProcess> {
  return await startApogeeProcess('proxy', ['-n', namesrvAddr, '--port', String(port)], dir)
}

/** The same inside something that a command leads to, such as a network namespace. */
export async function startApogeeBrokerIn(
  inside: readonly string[],
  dir: string,
  conf: BrokerConf,
  namesrvAddr: string,
): Promise<ApogeeProcess> {
  return await untilReady(launch('broker', brokerArguments(dir, conf, namesrvAddr), dir, inside))
}

/** Starts the broker without waiting until it is ready, for tests that kill it before. */
export function launchApogeeBroker(
  dir: string,
  conf: BrokerConf,
  namesrvAddr: string,
): RunningProcess {
  return launch('broker', brokerArguments(dir, conf, namesrvAddr), dir).running
}

const apogee: Product = {
  kind: 'apogee',
  bootTimeoutMs: BOOT_TIMEOUT_MS,
  startNamesrv: async (dir, port, conf) => (await startApogeeNamesrv(dir, port, conf)).running,
  startBroker: async (dir, conf, namesrvAddr) =>
    (await startApogeeBroker(dir, conf, namesrvAddr)).running,
  stop: async (running) => {
    const exit = await running.stop()
    if (exit.code !== 0)
      throw new Error(`${running.name} exited ${exit.code ?? exit.signal} on SIGTERM`)
  },
}

export async function startApogee(options: StartOptions): Promise<Target> {
  return await startProduct(apogee, options)
}

/** Runs `apogee WORDS` and returns its output. Rejects when it fails. */
export async function apogeeCommand(
  words: readonly string[],
  env: Readonly<Record<string, string>> = {},
): Promise<string> {
  const command = process.execPath
  return await mustRun({ command, args: [apogeeBin, ...words], env, timeoutMs: COMMAND_TIMEOUT_MS })
}

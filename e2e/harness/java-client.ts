// Starts JVMs with the unmodified Java client, or with Apache's mqadmin.
import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { startApogee } from './apogee.ts'
import { type ClientVersion, javaProgram, rocketmqVersions } from './builds.ts'
import { archiveFlags } from './class-archive.ts'
import { ClientProgram, type CommandArguments, requestTimeout } from './client-program.ts'
import { javaArguments } from './java.ts'
import { RunningProcess, temporaryFolder } from './processes.ts'
import { createTopic, waitForRoute } from './raw-client.ts'

const READY_TIMEOUT_MS = 60_000

interface JavaClientOptions {
  version: ClientVersion
  namesrvAddr: string
  dir: string
  /** Encoding of the request headers. JSON is the default of the client. */
  serializeType?: 'JSON' | 'ROCKETMQ'
  /** Size of the heap (-Xmx) for a client that keeps many messages. The default is 256m. */
  heap?: string
  /** A logback configuration that replaces the client's own. */
  logConfiguration?: string
  /** A command that runs the JVM, for example in another network namespace. */
  inside?: readonly string[]
  /** Arguments that every command gets. */
  args?: CommandArguments
}

/** Returns the JVM options that make the start of the current version's clients and tools cheaper. */
export function classSharingFlags(): Promise<string[]> {
  return archiveFlags('client', trainClient)
}

/** Sends and consumes a message. */
async function trainClient(flags: readonly string[]): Promise<void> {
  const dir = temporaryFolder('class-list')
  await using cleanup = new AsyncDisposableStack()
  const target = await startApogee({ dir })
  cleanup.defer(() => target.kill())
  const { brokerAddr, namesrvAddr } = target
  const client = await launchClient({ version: rocketmqVersions.current, namesrvAddr, dir }, flags)
  // A kill could truncate the last line of the class list.
  cleanup.defer(() => client.stop())
  const name = 'training'
  await createTopic(brokerAddr, name, 1)
  await waitForRoute(namesrvAddr, name)
  await client.run('send', { topic: name })
  await client.run('start-consumer', { name, topic: name, group: name })
  await client.run('await-consumer', { name, expected: 1, timeoutMs: READY_TIMEOUT_MS })
}

export async function startJavaClient(options: JavaClientOptions): Promise<ClientProgram> {
  const flags = options.version === rocketmqVersions.current ? await classSharingFlags() : []
  return await launchClient(options, flags)
}

async function launchClient(
  options: JavaClientOptions,
  flags: readonly string[],
): Promise<ClientProgram> {
  const home = join(options.dir, `java-${options.version}`)
  const serializeType = options.serializeType ?? 'JSON'
  const [command, ...words] = [...(options.inside ?? []), 'java']
  const running = new RunningProcess({
    name: `java client ${options.version}`,
    command,
    args: words.concat(
      javaArguments({
        classPath: await javaProgram('client', options.version),
        main: 'client.Main',
        args: ['serve'],
        home,
        flags,
        ...(options.heap === undefined ? {} : { heap: options.heap }),
        properties: {
          'rocketmq.serialize.type': serializeType,
          // By default, the client would write half a megabyte of logs into the home folder of the user.
          'rocketmq.client.logRoot': join(home, 'logs'),
          'rocketmq.client.localOffsetStoreDir': join(home, 'offsets'),
          ...(options.logConfiguration === undefined
            ? {}
            : { 'rmq.logback.configurationFile': options.logConfiguration }),
        },
      }),
    ),
    logFile: join(home, 'client.out'),
  })
  await running.waitForLine(/"ready":true/, READY_TIMEOUT_MS)
  const defaults = { namesrv: options.namesrvAddr, ...requestTimeout, ...options.args }
  return new ClientProgram(running, defaults)
}

/**
 * Starts Apache's mqadmin, which runs all commands in one JVM: `run('topicRoute', {t: topic})` returns what the command
 * prints.
 */
export async function startMqadmin(namesrvAddr: string, dir: string): Promise<ClientProgram> {
  const home = join(dir, 'mqadmin')
  mkdirSync(home, { recursive: true })
  const running = new RunningProcess({
    name: 'mqadmin',
    command: 'java',
    args: javaArguments({
      classPath: await javaProgram('admin', rocketmqVersions.current),
      main: 'admin.Main',
      args: [],
      home,
      flags: await classSharingFlags(),
      properties: {
        'rmq.logback.configurationFile': 'rmq.tools.logback.xml',
        'rocketmq.client.logRoot': join(home, 'logs'),
      },
    }),
    env: { ROCKETMQ_HOME: home },
    // Some commands write files into the folder in which they run.
    cwd: home,
    logFile: join(home, 'mqadmin.out'),
  })
  await running.waitForLine(/"ready":true/, READY_TIMEOUT_MS)
  return new ClientProgram(running, { n: namesrvAddr })
}

import { existsSync } from 'node:fs'
import { resolve } from 'node:path'
import type { BrokerConfigValues } from '@apogee/broker'
import type { NameServer } from '@apogee/namesrv'
import type { Command } from 'commander'
import { ExitCode } from '../../cli/exit-codes.ts'
import { examples, port } from '../../cli/options.ts'
import type { BrokerSources } from '../../config/broker-settings.ts'
import type { NamesrvSources } from '../../config/namesrv-settings.ts'
import { environmentName, isInContainer, isKeyVariable } from '../../config/sources.ts'
import type { ProcessLog } from '../../process/logging.ts'
import { loopback } from '../../process/loopback.ts'
import {
  addServerOptions,
  flagsOf,
  httpFlags,
  type ServerOptions,
  serverAction,
} from '../../process/server-options.ts'
import type { PartDeps, ServerProcess } from '../../process/server-process.ts'

interface StartOptions extends ServerOptions {
  config?: string
  port?: number
  namesrvPort?: number
  host?: string
  store?: string
  secure?: boolean
}

const NAMESRV_PORT = 9876
export const REHEARSAL_NAMESRV_PORT = 29_876
/** The one key that --set gives to the NameServer. All others are the broker's. */
const EXTERNAL_PORT = 'externalListenPort'
const SECURE = [
  ['authenticationEnabled', 'true', '--secure'],
  ['authorizationEnabled', 'true', '--secure'],
  ['startWithoutAccessControl', 'false', '--secure'],
] as const

export function addStartCommand(program: Command): void {
  const command = program
    .command('start')
    .description('run a NameServer and a broker in one process')
    .option('-c, --config <file>', "broker configuration file (RocketMQ's broker.conf)")
    .option('--port <port>', 'port of the broker; 0 picks a free port (listenPort; 10911)', port)
    .option(
      '--namesrv-port <port>',
      `port of the NameServer; 0 picks a free port (${NAMESRV_PORT}; ${REHEARSAL_NAMESRV_PORT} for a rehearsal store)`,
      port,
    )
    .option('--host <address>', 'address that both listen on (bindAddress; 127.0.0.1)')
    .option('--store <dir>', 'store directory (storePathRootDir; ./store)')
    .option(
      '--secure',
      'enable access control for this store: generate credentials and save them in a CLI context',
    )
  addServerOptions(command).addHelpText(
    'after',
    '\nThe broker also serves the gRPC SDKs, on port 8081 (grpcServerPort).',
  )
  command.addHelpText(
    'after',
    examples(
      'apogee start',
      'apogee start --secure',
      'apogee start --store /var/lib/apogee --set flushDiskType=SYNC_FLUSH',
      'apogee start --host 0.0.0.0 --set brokerIP1=broker.example',
      'apogee start --host 0.0.0.0 --set remotingListenPort=8080 --set remotingAccessAddr=localhost:18080',
      'apogee start --host 0.0.0.0 --set externalListenPort=19876 --set externalAddress=localhost:20911',
      'apogee start --port 0 --namesrv-port 0 --http-port 0 --ports-file ports.json',
    ),
  )
  command.action(serverAction('broker', run))
}

async function run(options: StartOptions, output: ProcessLog): Promise<void> {
  const { ServerProcess: Server } = await import('../../process/server-process.ts')
  const { brokerSettings, labelOf } = await import('../../config/broker-settings.ts')
  const { rehearsalStart } = await import('./rehearsal-start.ts')
  const sources = brokerSources(options)
  const rehearsal = rehearsalStart(brokerSettings(sources))
  sources.defaults = [...(sources.defaults ?? []), ...(rehearsal?.defaults ?? [])]
  options.namesrvPort ??= rehearsal === null ? NAMESRV_PORT : REHEARSAL_NAMESRV_PORT
  const secure = options.secure === true ? await import('./secure-start.ts') : null
  const secured = (await secure?.secureStart(sources)) ?? null
  const first = brokerSettings(sources)
  const { values } = first.config
  output.node = labelOf(first)
  const server = new Server(options, output.of())
  if (rehearsal !== null) server.notes.push({ what: 'rehearsal', text: rehearsal.note })
  // The NameServer takes keys of the broker, so it must not start when they are wrong.
  if (first.problems.some(({ key, severity }) => severity === 'error' && key !== 'namesrvAddr'))
    server.report(first.problems)
  const both = { name: 'broker and namesrv', roles: ['broker'], hasHttpByDefault: true } as const
  await server.run({ ...both, values, entries: first.entries }, async () => {
    const deps = await server.partDeps(values.useTLS)
    const log = output.of('namesrv')
    const nameServer = await startNameServer(options, values, server, { ...deps, log })
    const address = `${loopback(values.bindAddress)}:${nameServer.config.listenPort}`
    const flags = [...sources.flags, { key: 'namesrvAddr', value: address, flag: 'start' }]
    await startItsBroker({ ...sources, flags }, server, { ...deps, nameServer })
    if (!values.authenticationEnabled) return
    const { loginNotes, startContext } = await import('../../secure/start-context.ts')
    if (secured !== null)
      server.notes.push(...startContext(process.env, secured, [address], server.log))
    server.notes.push(...loginNotes(process.env, resolve(values.storePathRootDir), first))
  })
}

function brokerSources(options: StartOptions): BrokerSources {
  const { config: path, host, port: brokerPort, set, store } = options
  const ofBroker = set.filter(({ key }) => key !== EXTERNAL_PORT)
  const flags = flagsOf(ofBroker, [
    ['bindAddress', host, '--host'],
    ['storePathRootDir', store === undefined ? undefined : resolve(store), '--store'],
    ['listenPort', brokerPort, '--port'],
    ...httpFlags(options),
    ...(options.secure === true ? SECURE : []),
  ])
  // In the image, every command has its store in the home folder.
  const folder = isInContainer(process.env) ? undefined : resolve('store')
  const defaults = flagsOf([], [['storePathRootDir', folder, 'start']])
  return { path, flags, environment: process.env, defaults }
}

/**
 * Starts the NameServer on the address of the broker, with its access control. Its KV configuration, and the settings
 * that are changed while it runs, are kept in the broker's store.
 */
async function startNameServer(
  { namesrvPort: port, set }: StartOptions,
  values: BrokerConfigValues,
  server: ServerProcess,
  deps: PartDeps,
): Promise<NameServer> {
  const { bindAddress, storePathRootDir } = values
  const { accessValuesOf } = await import('../../config/access-settings.ts')
  const { namesrvSettings } = await import('../../config/namesrv-settings.ts')
  const { startNamesrv } = await import('../../process/namesrv-part.ts')
  const folder = `${storePathRootDir}/namesrv`
  const kept = `${folder}/namesrv.conf`
  const flags = flagsOf(
    set.filter(({ key }) => key === EXTERNAL_PORT),
    [
      ['bindAddress', bindAddress, '--host'],
      ['listenPort', port, '--namesrv-port'],
      ['kvConfigPath', `${folder}/kvConfig.json`, '--store'],
      ['configStorePath', kept, '--store'],
    ],
  )
  const sources: NamesrvSources = {
    get path() {
      return existsSync(kept) ? kept : undefined
    },
    flags,
    environment: await namesrvVariables(),
  }
  const settings = namesrvSettings(sources)
  server.report(settings.problems, deps.log)
  Object.assign(settings.config, accessValuesOf(values))
  const part = await startNamesrv(settings, sources, {
    ...deps,
    shutdown: server.shutdown,
    hasOwnBroker: true,
  })
  server.add(part)
  return part.server
}

/** Returns the variables for the NameServer. A key that both servers have is set for the broker. */
async function namesrvVariables(): Promise<NodeJS.ProcessEnv> {
  const given = Object.entries(process.env).filter(([name]) => isKeyVariable(name, process.env))
  if (given.length === 0) return {}
  const { brokerConfigTable } = await import('@apogee/broker')
  const ofBroker = new Set(brokerConfigTable.keys.map(({ key }) => environmentName(key)))
  return Object.fromEntries(given.filter(([name]) => !ofBroker.has(name)))
}

async function startItsBroker(
  sources: BrokerSources,
  server: ServerProcess,
  deps: PartDeps & { nameServer: NameServer },
): Promise<void> {
  const { brokerSettings } = await import('../../config/broker-settings.ts')
  const { startBroker } = await import('../../process/broker-part.ts')
  const { startBrokerGrpc } = await import('../../process/grpc-part.ts')
  const settings = brokerSettings(sources)
  server.report(settings.problems)
  const { shutdown } = server
  const failed = (): void => shutdown.begin('store failed', ExitCode.FAILURE)
  const part = await startBroker(settings, sources, { ...deps, shutdown, failed })
  server.add(part)
  const grpc = await startBrokerGrpc(settings, part, deps)
  if (grpc !== null) server.add(grpc)
}

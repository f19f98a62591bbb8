import type { Command } from 'commander'
import { ExitCode } from '../../cli/exit-codes.ts'
import { examples, port } from '../../cli/options.ts'
import type { BrokerSources } from '../../config/broker-settings.ts'
import { type PlacedProblem, unsupportedSettings } from '../../config/placed-problem.ts'
import type { GrpcSettings } from '../../process/grpc-part.ts'
import type { ProcessLog } from '../../process/logging.ts'
import type { ShownConfig } from '../../process/print-config.ts'
import { addPrintOptions, type PrintFlags, printFormat } from '../../process/print-options.ts'
import {
  addServerOptions,
  flagsOf,
  httpFlags,
  type ServerOptions,
  serverAction,
} from '../../process/server-options.ts'

export interface BrokerOptions extends ServerOptions, PrintFlags {
  config?: string
  namesrvAddr?: string
  port?: number
  host?: string
  store?: string
  printLogEnd?: boolean
}

export function addBrokerCommand(program: Command): void {
  const command = program
    .command('broker')
    .description('run a broker')
    .option('-c, --config <file>', "broker configuration file (RocketMQ's broker.conf)")
    .option(
      '-n, --namesrv-addr <list>',
      'NameServers to register with: host:port, separated by ;, or a URL that lists them (namesrvAddr)',
    )
    .option('--port <port>', 'port to listen on; 0 picks a free port (listenPort; 10911)', port)
    .option('--host <address>', 'address to listen on (bindAddress; 127.0.0.1)')
    .option('--store <dir>', 'store directory (storePathRootDir; ~/store)')
  addPrintOptions(command).option(
    '--print-log-end',
    "print a stopped broker's last term and commit log end offset, then exit",
  )
  addServerOptions(command).addHelpText(
    'after',
    examples(
      'apogee broker -n 127.0.0.1:9876',
      'apogee broker -c conf/broker.conf --set flushDiskType=SYNC_FLUSH',
      "apogee broker -n '10.0.0.1:9876;10.0.0.2:9876' --host 0.0.0.0",
      'apogee broker -c conf/broker.conf --print-config=json',
      'apogee broker -c conf/broker.conf --print-log-end',
    ),
  )
  command.action(serverAction('broker', runBroker))
}

/** The settings of `apogee proxy` when it runs a broker in its process. */
export interface LocalProxy {
  problems: readonly PlacedProblem[]
  /** The settings that the print options show in place of the broker's. */
  shown: ShownConfig
  grpc: GrpcSettings
  /** The keys of access control, probes and metrics in rmq-proxy.json. */
  access: Required<Pick<BrokerSources, 'flags' | 'defaults'>>
}

/** A witness does not receive the cluster's users, so it cannot authenticate a scraper. Its metrics name no topics. */
const WITNESS_HTTP = { consoleMode: 'OFF', authenticationEnabled: false } as const

export async function runBroker(
  options: BrokerOptions,
  output: ProcessLog,
  proxy?: LocalProxy,
): Promise<void> {
  const { brokerSettings, labelOf } = await import('../../config/broker-settings.ts')
  const sources = await sourcesOf(options, proxy?.access)
  const settings = brokerSettings(sources)
  const problems = [...(proxy?.problems ?? []), ...settings.problems]
  const ofProxy = unsupportedSettings(proxy?.problems ?? [])
  settings.config.unsupported = new Map([...settings.config.unsupported, ...ofProxy])
  const format = printFormat(options)
  if (format !== null) {
    const { printConfig } = await import('../../process/print-config.ts')
    const shown = proxy?.shown ?? { values: settings.config.dump(), origins: settings.origins }
    return await printConfig('broker', { ...shown, problems }, options, format)
  }
  if (options.printLogEnd === true) {
    const { printLogEnd } = await import('./print-log-end.ts')
    printLogEnd(settings.config)
    return
  }
  const { checkRehearsal, isWitness } = await import('@apogee/broker')
  const { nodeEnv } = await import('@apogee/env/node')
  // The broker checks this too, but only after the address server has been asked, and not as a witness.
  checkRehearsal(settings.config.values, nodeEnv().disk, false)
  const { startBroker } = await import('../../process/broker-part.ts')
  const { startBrokerGrpc } = await import('../../process/grpc-part.ts')
  const { ServerProcess } = await import('../../process/server-process.ts')
  output.node = labelOf(settings)
  const server = new ServerProcess(options, output.of())
  server.report(problems)
  const { values } = settings.config
  const roles = proxy === undefined ? (['broker'] as const) : (['broker', 'proxy'] as const)
  const name = `${isWitness(values) ? 'witness' : 'broker'} ${labelOf(settings)}`
  const served = isWitness(values) ? { ...values, ...WITNESS_HTTP } : values
  await server.run({ name, roles, values: served, entries: settings.entries }, async () => {
    const { shutdown } = server
    const failed = (): void => shutdown.begin('store failed', ExitCode.FAILURE)
    const deps = { ...(await server.partDeps(values.useTLS)), shutdown, failed }
    if (isWitness(values)) {
      const { startWitness } = await import('../../process/witness-part.ts')
      server.notes.push({ what: 'witness', text: 'serves no clients, gRPC or console' })
      return server.add(await startWitness(settings, sources, deps))
    }
    const part = await startBroker(settings, sources, deps)
    server.add(part)
    const grpc = await startBrokerGrpc(settings, part, deps, proxy?.grpc)
    if (grpc !== null) server.add(grpc)
  })
}

async function sourcesOf(
  options: BrokerOptions,
  access: LocalProxy['access'] = { flags: [], defaults: [] },
): Promise<BrokerSources> {
  const { config: path, host, namesrvAddr, set, store } = options
  const { resolve } = await import('node:path')
  const flags = flagsOf(set, [
    ['namesrvAddr', namesrvAddr, '-n'],
    ['listenPort', options.port, '--port'],
    ['bindAddress', host, '--host'],
    ['storePathRootDir', store === undefined ? undefined : resolve(store), '--store'],
    ...httpFlags(options),
  ])
  return {
    path,
    flags: [...access.flags, ...flags],
    defaults: access.defaults,
    environment: process.env,
  }
}

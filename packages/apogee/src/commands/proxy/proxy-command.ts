import type { Command } from 'commander'
import { examples, port } from '../../cli/options.ts'
import { badValue, type PlacedProblem } from '../../config/placed-problem.ts'
import type { ProxySettings } from '../../config/proxy-settings.ts'
import type { Flag } from '../../config/sources.ts'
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
import { runBroker } from '../broker/broker-command.ts'

interface ProxyCommandOptions extends ServerOptions, PrintFlags {
  proxyConfigPath?: string
  namesrvAddr?: string
  proxyMode?: string
  brokerConfigPath?: string
  port?: number
  host?: string
}

export function addProxyCommand(program: Command): void {
  const command = program
    .command('proxy')
    .description('run a proxy that gives gRPC and remoting clients one address for all brokers')
    .option(
      '-n, --namesrv-addr <list>',
      'NameServers of the brokers: host:port, separated by ;, or a URL that lists them (namesrvAddr)',
    )
    .option('--pc, --proxy-config-path <file>', "configuration file (RocketMQ's rmq-proxy.json)")
    .option(
      '--pm, --proxy-mode <mode>',
      'cluster, or local with a broker in the same process (proxyMode)',
    )
    .option(
      '--bc, --broker-config-path <file>',
      'broker.conf for the local mode (brokerConfigPath)',
    )
    .option('--port <port>', 'port to listen on; 0 picks a free port (grpcServerPort; 8081)', port)
    .option('--host <address>', 'address to listen on (bindAddress; 127.0.0.1)')
  addPrintOptions(command)
  addServerOptions(command).addHelpText(
    'after',
    examples(
      'apogee proxy -n 127.0.0.1:9876',
      "apogee proxy -n '10.0.0.1:9876;10.0.0.2:9876' --host 0.0.0.0",
      'apogee proxy -n 10.0.0.1:9876 --host 0.0.0.0 --set remotingListenPort=8080 --set remotingAccessAddr=mq.example',
      'apogee proxy --proxy-config-path conf/rmq-proxy.json --print-config',
    ),
  )
  command.action(serverAction('proxy', run))
}

async function run(options: ProxyCommandOptions, output: ProcessLog): Promise<void> {
  const { proxySettings, proxyTlsFlags, shownSettings } = await import(
    '../../config/proxy-settings.ts'
  )
  const settings = proxySettings({
    path: options.proxyConfigPath,
    flags: proxyFlags(options),
    environment: process.env,
  })
  const shown = { values: shownSettings(settings), origins: settings.origins }
  const withTls = { ...proxyTlsFlags(settings), ...options }
  if (settings.config.proxyMode.toUpperCase() === 'LOCAL')
    await runLocal(withTls, settings, shown, output)
  else await runCluster(withTls, settings, shown, output)
}

function proxyFlags(options: ProxyCommandOptions): Flag[] {
  return flagsOf(options.set, [
    ['namesrvAddr', options.namesrvAddr, '-n'],
    ['proxyMode', options.proxyMode, '--proxy-mode'],
    ['brokerConfigPath', options.brokerConfigPath, '--broker-config-path'],
    ['grpcServerPort', options.port, '--port'],
    ['bindAddress', options.host, '--host'],
    ...httpFlags(options),
  ])
}

async function runCluster(
  options: ProxyCommandOptions,
  settings: ProxySettings,
  shown: ShownConfig,
  output: ProcessLog,
): Promise<void> {
  const problems = [...settings.problems, ...missingNameServers(settings)]
  const format = printFormat(options)
  if (format !== null) {
    const { printConfig } = await import('../../process/print-config.ts')
    return await printConfig('proxy', { ...shown, problems }, options, format)
  }
  const { startProxy } = await import('../../process/proxy-part.ts')
  const { ServerProcess } = await import('../../process/server-process.ts')
  const server = new ServerProcess(options, output.of())
  server.report(problems)
  const { config: values, entries } = settings
  await server.run({ name: 'proxy', roles: ['proxy'], values, entries }, async () => {
    server.add(await startProxy(settings, await server.partDeps(false)))
  })
}

/** Without NameServers, every call would fail. */
function missingNameServers({ config }: ProxySettings): PlacedProblem[] {
  if (config.namesrvAddr !== '') return []
  const text =
    "must list the brokers' NameServers, as in -n 127.0.0.1:9876, unless namesrvDomain is a valid host or host:port"
  return [badValue('namesrvAddr', '', null, text)]
}

/** Keys of rmq-proxy.json that a broker has for its gRPC port, too. */
const PORT_KEYS: ReadonlySet<string> = new Set([
  'enableGrpcNamespace',
  'remotingAccessAddr',
  'remotingUnorderedTopics',
  'proxyProtocolAllowedPeers',
  'connectionsMax',
  'connectionsPerAddressMax',
  'connectionMemoryMax',
  'zone',
  'zoneMode',
])

/** Runs a broker, which serves gRPC clients itself. Keys of `--set` that brokers know are for the broker, too. */
async function runLocal(
  { port: _grpcServerPort, ...options }: ProxyCommandOptions,
  settings: ProxySettings,
  shown: ShownConfig,
  output: ProcessLog,
): Promise<void> {
  const { configKey } = await import('@apogee/broker')
  const isOfBroker = (key: string): boolean => configKey(key) !== undefined
  const { brokerConfigPath, grpcServerPort, namesrvAddr } = settings.config
  const broker = {
    ...options,
    ...(brokerConfigPath === '' ? {} : { config: brokerConfigPath }),
    ...(namesrvAddr === '' ? {} : { namesrvAddr }),
    set: [
      ...[...settings.entries].flatMap(([key, value]) =>
        PORT_KEYS.has(key) ? { key, value } : [],
      ),
      ...options.set.filter(({ key }) => isOfBroker(key) && key !== 'remotingListenPort'),
      { key: 'grpcServerPort', value: String(grpcServerPort) },
    ],
  }
  const problems = settings.problems.filter(({ code, key, origin, severity }) => {
    const isWrong = severity === 'error' && code !== 'CONFIG_UNKNOWN_KEY'
    return isWrong || origin?.name !== '--set' || !isOfBroker(key)
  })
  const { accessForBroker, httpForBroker } = await import('../../config/proxy-settings.ts')
  const access = accessForBroker(settings)
  access.defaults.push(...httpForBroker(settings))
  await runBroker(broker, output, { problems, shown, access, grpc: await grpcSettings(settings) })
}

/** Leaves out what has its default, if the broker has a setting of its own for it. */
async function grpcSettings({ config, entries }: ProxySettings): Promise<GrpcSettings> {
  const { grpcLimitsOf, proxyLimitsOf } = await import('@apogee/proxy/config')
  const { bodySizeMax, delayMaxMs, ...limits } = proxyLimitsOf(config)
  if (entries.has('maxMessageSize')) Object.assign(limits, { bodySizeMax })
  if (entries.has('maxDelayTimeMills')) Object.assign(limits, { delayMaxMs })
  const server = grpcLimitsOf(config)
  const host = entries.has('bindAddress') ? { host: config.bindAddress } : {}
  return { limits, server, secondPort: config.remotingListenPort, ...host }
}

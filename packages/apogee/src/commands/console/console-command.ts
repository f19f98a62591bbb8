import { Command, InvalidArgumentError, Option } from 'commander'
import { examples, port } from '../../cli/options.ts'
import type { ProcessLog } from '../../process/logging.ts'
import { addServerOptions, type ServerOptions, serverAction } from '../../process/server-options.ts'

interface ConsoleOptions extends ServerOptions {
  namesrvAddr?: string
  context?: string
  port?: number
  host?: string
  readOnly: boolean
}

/** Another port than that of `apogee start`, beside which a console often runs. */
const CONSOLE_PORT = 8090
const ALIVE_MS = 3_600_000
/** A console has no configuration file, and no other port than that for HTTP, which asks for no certificates. */
const UNUSED_OPTIONS = [
  '--set',
  '--strict',
  '--tls-ca',
  '--http-port',
  '--http-host',
  '--console-mode',
  '--console-hosts',
]

export function addConsoleCommand(program: Command): void {
  const command = program
    .command('console')
    .description('serve the web console for an Apogee or Apache cluster')
    .option(
      '-n, --namesrv-addr <list>',
      'NameServers: host:port, separated by ;, or a URL that lists them (default: NAMESRV_ADDR, then the context, then 127.0.0.1:9876)',
    )
    .option(
      '--context <name>',
      'use the NameServers and TLS settings of this context, but not its credentials',
    )
    .option(
      '--port <port>',
      `port to listen on; 0 picks a free port (default: ${CONSOLE_PORT})`,
      port,
    )
    .option('--host <address>', 'address to listen on (default: 127.0.0.1)')
    .option('--read-only', 'disable all changes', false)
    .addOption(
      new Option('--console-mode <mode>')
        .choices(['ON', 'READ_ONLY'])
        .env('ROCKETMQ_CONSOLE_MODE')
        .hideHelp(),
    )
    .addOption(
      new Option(
        '--console-hosts <names>',
        'host names at which other machines can use the console without a login',
      )
        .env('ROCKETMQ_CONSOLE_HOSTS')
        .argParser(hostNames),
    )
  for (const option of addServerOptions(new Command()).options) {
    if (!UNUSED_OPTIONS.includes(option.long!)) command.addOption(option)
  }
  command.addHelpText(
    'after',
    examples(
      'apogee console -n 10.0.0.1:9876',
      'apogee console -n 10.0.0.1:9876 --read-only --host 0.0.0.0 --console-hosts mq.example',
      'apogee console -n ns1.example:9876 --tls-peer-ca ca.pem',
    ),
  )
  command.action(serverAction('console', run))
}

async function run(options: ConsoleOptions, output: ProcessLog): Promise<void> {
  const { resolveConnection } = await import('../../cli/context/connection.ts')
  const { isInContainer } = await import('../../config/sources.ts')
  const { openNameServers } = await import('../../address-server/name-server-source.ts')
  const { NO_PART, ServerProcess } = await import('../../process/server-process.ts')
  const { context, namesrvAddr } = options
  const flags = { ...(context && { context }), ...(namesrvAddr !== undefined && { namesrvAddr }) }
  const { nameservers, tls } = resolveConnection(flags, process.env)
  const values = {
    httpPort: options.port ?? CONSOLE_PORT,
    httpHost: options.host ?? (isInContainer(process.env) ? '0.0.0.0' : '127.0.0.1'),
    consoleMode: options.readOnly || options.consoleMode === 'READ_ONLY' ? 'READ_ONLY' : 'ON',
    consoleHosts: options.consoleHosts ?? '',
    authenticationEnabled: false,
  } as const
  const server = new ServerProcess({ ...options, strict: false }, output.of())
  server.notes.push({ what: 'namesrv', text: nameservers.join(';') })
  const entries = new Map([['httpPort', String(values.httpPort)]])
  const cluster = { clientTls: tls }
  await server.run({ name: 'console', roles: ['console'], values, entries, cluster }, async () => {
    const deps = await server.partDeps(false)
    const source = await openNameServers(nameservers, { ...deps, clientTls: tls ?? deps.clientTls })
    server.add({
      ...NO_PART,
      name: 'console',
      host: values.httpHost,
      get nameservers() {
        return source.addresses
      },
      notReady: () => source.notReady(),
      stop: async () => source.stop(),
    })
    // The HTTP port of a server does not keep its process alive, and this process has no other.
    setInterval(() => {}, ALIVE_MS)
  })
}

function hostNames(text: string): string {
  const isName = (name: string): boolean => /^(?:[\w.-]*|[\da-f.]*(?::[\da-f.]*){2,})$/i.test(name)
  if (text.split(/[;,\s]/).every(isName)) return text
  throw new InvalidArgumentError(
    'must be a list of host names without ports, such as mq.example,localhost',
  )
}

import { type Command, InvalidArgumentError, Option } from 'commander'
import { keyValue, port } from '../cli/options.ts'
import type { Flag } from '../config/sources.ts'
import type { TlsFlags } from '../tls/tls-settings.ts'
import type { LogFormat, ProcessLog } from './logging.ts'
import { type PrintFlags, printFormat } from './print-options.ts'

/** Options of all commands that run a server. */
export interface ServerOptions extends TlsFlags {
  logLevel: string
  logFormat: LogFormat
  portsFile?: string
  httpPort?: number
  httpHost?: string
  consoleMode?: string
  consoleHosts?: string
  shutdownTimeout: number
  strict: boolean
  set: { key: string; value: string }[]
}

export function addServerOptions(command: Command): Command {
  command
    .option('--set <key=value>', 'override a setting; may be repeated', keyValue, [])
    .option(
      '--strict',
      'fail to start if the configuration has unknown or unsupported settings',
      false,
    )
  return addTlsOptions(command)
    .option(
      '--ports-file <file>',
      'write the ports that the server listens on to this file, as JSON',
    )
    .option(
      '--http-port <port>',
      'port for probes, metrics and the console; 0 picks a free port (httpPort)',
      port,
    )
    .option('--http-host <address>', 'address that the HTTP port listens on (httpHost; 127.0.0.1)')
    .option('--console-mode <mode>', 'the web console: ON, READ_ONLY or OFF (consoleMode; ON)')
    .option(
      '--console-hosts <names>',
      'host names at which other machines can use the console without access control (consoleHosts)',
    )
    .addOption(
      new Option('--log-level <level>', 'minimum log level')
        .choices(['debug', 'info', 'warn', 'error'])
        .default('info'),
    )
    .addOption(
      new Option(
        '--log-format <format>',
        'json: one object per line; pretty: human-readable; auto: pretty on a terminal, otherwise json',
      )
        .choices(['auto', 'json', 'pretty'])
        .default('auto'),
    )
    .option(
      '--shutdown-timeout <seconds>',
      'time allowed for in-flight requests to finish at shutdown',
      seconds,
      30,
    )
}

export function addTlsOptions(command: Command): Command {
  return command
    .option('--tls-config <file>', "read the TLS settings from RocketMQ's tls.properties")
    .option('--tls-cert <file>', 'certificate of this server as PEM (tls.server.certPath)')
    .option('--tls-key <file>', 'private key of the certificate as PEM (tls.server.keyPath)')
    .option('--tls-ca <file>', 'require client certificates signed by this CA')
    .option(
      '--tls-peer-ca <file>',
      'connect to other servers with TLS, and verify them against this CA',
    )
    .option(
      '--tls-client-cert <file>',
      'certificate to present to other servers (tls.client.certPath; default: --tls-cert)',
    )
    .option('--tls-client-key <file>', 'private key of that certificate (tls.client.keyPath)')
    .addOption(
      new Option(
        '--tls-mode <mode>',
        'disabled: no TLS; permissive: clients choose (default); enforcing: TLS only',
      ).choices(['disabled', 'permissive', 'enforcing']),
    )
}

/**
 * Returns the action of a server command. It opens the log under the name `node`, calls `run`, and logs the error that
 * ends the start or the process.
 */
export function serverAction<
  Options extends ServerOptions & PrintFlags & { printLogEnd?: boolean },
>(
  node: string,
  run: (options: Options, output: ProcessLog) => Promise<void>,
): (options: Options) => Promise<void> {
  return async (options) => {
    const logging = await import('./logging.ts')
    const { logFormat: format, logLevel: level } = options
    const output = new logging.ProcessLog({ format, level }, node)
    const isStart = printFormat(options) === null && options.printLogEnd !== true
    if (isStart) process.on('uncaughtExceptionMonitor', (error) => output.uncaught(error))
    try {
      await run(options, output)
    } catch (error) {
      if (isStart) output.startFailed(error)
      throw error
    }
  }
}

/**
 * Turns command-line options into configuration keys, which override the file and the environment. Leaves out options
 * that were not given.
 */
export function flagsOf(
  set: ServerOptions['set'],
  given: readonly (readonly [key: string, value: string | number | undefined, flag: string])[],
): Flag[] {
  const flags: Flag[] = set.map((one) => ({ ...one, flag: '--set' }))
  for (const [key, value, flag] of given) {
    if (value !== undefined) flags.push({ key, value: String(value), flag })
  }
  return flags
}

/** Returns the options of the HTTP port, for `flagsOf`. */
export function httpFlags(options: ServerOptions): Parameters<typeof flagsOf>[1] {
  const { consoleHosts, consoleMode, httpHost, httpPort } = options
  return [
    ['httpPort', httpPort, '--http-port'],
    ['httpHost', httpHost, '--http-host'],
    ['consoleMode', consoleMode, '--console-mode'],
    ['consoleHosts', consoleHosts, '--console-hosts'],
  ]
}

function seconds(text: string): number {
  const value = Number(text)
  if (text.trim() === '' || !(value >= 0 && value <= 86_400))
    throw new InvalidArgumentError('must be a number of seconds (0 to 86400)')
  return value
}

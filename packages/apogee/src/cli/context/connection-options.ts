// Apart from connection.ts, so that a start of the program does not load the parser of the contexts.
import type { Command } from 'commander'

export const DEFAULT_NAMESERVER = '127.0.0.1:9876'

/** Adds `-n`, `--context` and the TLS files, the options of every command that asks a cluster. */
export function addConnectionOptions(command: Command): Command {
  return command
    .optionsGroup('Connection:')
    .option(
      '-n, --namesrvAddr <addresses>',
      `NameServer addresses, separated by ;, or a URL that lists them (default: NAMESRV_ADDR, then the context, then ${DEFAULT_NAMESERVER})`,
    )
    .option(
      '--context <name>',
      'context to use, from `apogee context list` (default: APOGEE_CONTEXT)',
    )
    .option('--tls-ca <file>', 'connect with TLS, trusting the CAs in this PEM file')
    .option('--tls-cert <file>', 'connect with TLS, using this client certificate (PEM)')
    .option('--tls-key <file>', 'private key of the client certificate (PEM)')
}

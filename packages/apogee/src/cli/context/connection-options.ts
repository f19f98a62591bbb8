// Apart from connection.ts, so that a start of the program does not load the parser of the contexts.
import type { Command } from 'commander'

export const DEFAULT_NAMESERVER = '127.0.0.1:9876'

/** Adds `-n`, `--context` and the TLS files, the options of every command that asks a cluster. */
export function addConnectionOptions(command: Command): Command {
  return command
    .optionsGroup('Connection:')
    .option(
      '-n, --namesrvAddr <addresses>',
      `the NameServers, with ; between them (default: NAMESRV_ADDR, else the context, else ${DEFAULT_NAMESERVER})`,
    )
    .option(
      '--context <name>',
      'the context to use, by its name in `apogee context list` (default: APOGEE_CONTEXT)',
    )
    .option('--tls-ca <file>', 'connect with TLS, and trust the certificates in this PEM file')
    .option('--tls-cert <file>', 'connect with TLS, and show the certificate in this PEM file')
    .option('--tls-key <file>', 'the PEM file with the key of that certificate')
}

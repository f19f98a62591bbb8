// The commands of `apogee access` that work on this machine's files. The administration adds those that ask a cluster.
import { type Command, Option } from 'commander'
import { addConnectionOptions } from '../../cli/context/connection-options.ts'
import { examples, repeated } from '../../cli/options.ts'
import { addOutputOptions } from '../../cli/output/output-options.ts'
import type { Session } from '../../cli/session.ts'
import type { EnableFlags } from './enable.ts'
import type { ResetFlags } from './reset-password.ts'

/** Adds `apogee access enable` and `apogee access reset-password`. */
export function addAccessCommands(access: Command, session: Session): void {
  access.commandsGroup('On the machine of a server:')
  addEnable(access, session)
  addResetPassword(access, session)
  access.commandsGroup('With a running cluster:')
}

function addEnable(access: Command, session: Session): void {
  const enable = access
    .command('enable')
    .summary('Turn access control on: secrets, configuration, context.')
    .description(
      `Turn access control on, from the next start of the servers. Generates the
secrets of the administrator and of the servers, stores them for their owner alone,
and makes the command line sign as the administrator. A repetition changes nothing.`,
    )
    .option('--store <folder>', 'the store of `apogee start` (default: ./store)')
    .option('--dir <folder>', 'the folder of `apogee cluster start`')
    .option('-c, --config <file>', 'a broker.conf or namesrv.conf; may be repeated', repeated, [])
    .option(
      '--secrets <folder>',
      'with -c: the folder for the secrets (default: beside the first file)',
    )
    .option(
      '--count-only',
      'serve everybody, and count who would be refused, until `apogee access enforce`',
    )
    .option(
      '-n, --namesrvAddr <addresses>',
      'the NameServers for the context (default: from the files)',
    )
    .option('--no-context', 'leave the contexts of the command line as they are')
  addOutputOptions(enable)
    .addHelpText(
      'after',
      examples(
        'apogee access enable',
        'apogee access enable --dir cluster',
        'apogee access enable -c broker.conf -c namesrv.conf --count-only',
      ),
    )
    .action((flags: EnableFlags) =>
      session.perform(async () => {
        const { enableAccess } = await import('./enable.ts')
        return await enableAccess(session.io, flags)
      }),
    )
}

function addResetPassword(access: Command, session: Session): void {
  const reset = access
    .command('reset-password')
    .argument('[user]', 'the user; default the first administrator')
    .summary('Replace a lost password, as the owner of a store.')
    .description(
      `Replace a lost password, and enable its user. Needs no keys, only the right to
read the broker's configuration and store. The broker may run or be stopped.`,
    )
    .option('--store <folder>', 'the store (default: ./store)')
    .addOption(
      new Option('--dir <folder>', 'the folder of `apogee cluster start`').conflicts([
        'store',
        'config',
      ]),
    )
    .option('-c, --config <file>', "the broker's broker.conf")
    .option(
      '--password-file <file>',
      'read the password from this file; - is standard input (APOGEE_NEW_PASSWORD)',
    )
    .addOption(new Option('--ask-password', 'ask for the password').conflicts('passwordFile'))
  addOutputOptions(addConnectionOptions(reset))
    .addHelpText(
      'after',
      examples('apogee access reset-password', 'apogee access reset-password admin -c broker.conf'),
    )
    .action((user: string | undefined, flags: ResetFlags) =>
      session.perform(async () => {
        const { resetLostPassword } = await import('./reset-password.ts')
        return await resetLostPassword(session.io, user ?? null, flags)
      }),
    )
}

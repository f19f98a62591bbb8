import { type Command, Option } from 'commander'
import { addConnectionOptions } from '../../cli/context/connection-options.ts'
import { examples } from '../../cli/options.ts'
import type { Session } from '../../cli/session.ts'
import type { MigrateFlags } from './migrate-check.ts'

const EXAMPLES = examples(
  'apogee migrate check -n ns1:9876',
  'apogee migrate check -n ns1:9876 -b broker-a --against 127.0.0.1:29876',
)

export function addMigrateCommand(program: Command, session: Session): void {
  const check = program
    .command('migrate')
    .description('check a migration from Apache RocketMQ')
    .addHelpText('after', EXAMPLES)
    .command('check')
    .summary('check a cluster, and print its migration steps')
    .description(
      `Check the settings, features, ordered topics, backlogs, replicas and clients of a
running cluster, and print its migration steps. Changes nothing.`,
    )
    .option('-b, --broker <name>', 'only the replica set with this brokerName')
    .option('--against <host:port>', 'compare with the copy that has this NameServer')
    .option(
      '--against-context <name>',
      "context with the copy's address, credentials and TLS files",
    )
    .option('--new-config <file>', 'compare the file that Apogee will start with')
    .option('--old-config <file>', "compare with the store in a stopped Apache master's file")
    .option('--proxy-config <file>', "check an Apache proxy's rmq-proxy.json")
    .option('--timeout <span>', 'request timeout (default: 5s, and 30s for tables)')
  addConnectionOptions(check)
    .optionsGroup('Output:')
    .addOption(
      new Option('-o, --output <form>', 'output format').choices(['text', 'json']).default('text'),
    )
    .addOption(new Option('--json', 'the same as -o json').implies({ output: 'json' }))
    .option('--verbose', 'list every check, including all that passed')
    .addHelpText(
      'after',
      `${EXAMPLES}
Exit code 0: the next step is safe; 1: a check failed or could not run.
`,
    )
    .action((flags: MigrateFlags) =>
      session.perform(async (signal) => {
        const { migrateCheck } = await import('./migrate-check.ts')
        return await migrateCheck(session.io, flags, signal)
      }),
    )
}

import { type Command, Option } from 'commander'
import { examples, wholeNumber } from '../../cli/options.ts'
import { addOutputOptions } from '../../cli/output/output-options.ts'
import type { Session } from '../../cli/session.ts'
import type { CheckFlags } from './check.ts'
import type { ConvertFlags } from './convert.ts'

const CHECK_EXAMPLE = 'apogee store check /var/lib/apogee/store'
const CONVERT_EXAMPLE = 'apogee store convert -c broker.conf --to /var/lib/apogee/store'

export function addStoreCommand(program: Command, session: Session): void {
  const store = program
    .command('store')
    .description('check a stopped store, or convert an Apache DLedger store')
    .addHelpText('after', examples(CHECK_EXAMPLE, CONVERT_EXAMPLE))
  addCheck(store, session)
  addConvert(store, session)
}

function addCheck(store: Command, session: Session): void {
  const command = store
    .command('check')
    .description('check every file of a stopped Apogee or Apache store, without modifying it')
    .argument('[dir]', "the broker's storePathRootDir")
    .option('-c, --config <file>', 'take the directories and file sizes from a broker.conf')
  addOutputOptions(command)
    .addOption(new Option('--json', 'the same as -o json').implies({ output: 'json' }))
    .addHelpText('after', examples(CHECK_EXAMPLE, 'apogee store check -c broker.conf -o json'))
    .action((path: string | undefined, flags: CheckFlags) =>
      session.perform(async (signal) => {
        const { check } = await import('./check.ts')
        return await check(session.io, path, flags, signal)
      }),
    )
}

function addConvert(store: Command, session: Session): void {
  const command = store
    .command('convert')
    .description('copy a DLedger store into a new store, without modifying it')
    .requiredOption('-c, --config <file>', "this member's Apache broker.conf")
    .requiredOption('--to <dir>', 'a new or empty directory, or that of an earlier run')
    .option('--ahead', 'convert committed data while Apache runs; finish later without this flag')
    .addOption(
      new Option('--rehearsal', 'make a copy that runs only isolated, while Apache runs').conflicts(
        'ahead',
      ),
    )
    .option(
      '--rate <MiB/s>',
      'maximum read rate; 0 means unlimited (default: 50 with --ahead or --rehearsal, otherwise 0)',
      wholeNumber(),
    )
    .addOption(
      new Option('--assume-stopped', 'accept a store that was not shut down cleanly').conflicts([
        'ahead',
        'rehearsal',
      ]),
    )
  addOutputOptions(command)
    .addOption(new Option('--json', 'the same as -o json').implies({ output: 'json' }))
    .addHelpText('after', examples(`${CONVERT_EXAMPLE} --ahead`, CONVERT_EXAMPLE))
    .action((flags: ConvertFlags) =>
      session.perform(async (signal) => {
        const { convert } = await import('./convert.ts')
        return await convert(session.io, flags, signal)
      }),
    )
}

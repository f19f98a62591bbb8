import { type Command, Option } from 'commander'
import { addConnectionOptions } from '../../cli/context/connection-options.ts'
import { examples } from '../../cli/options.ts'
import type { Session } from '../../cli/session.ts'
import type { DoctorFlags } from './doctor.ts'

/** Adds `apogee doctor`. */
export function addDoctorCommand(program: Command, session: Session): void {
  const doctor = program
    .command('doctor')
    .description(
      `Check a cluster for common problems: unreachable or inconsistent NameServers,
unreachable advertised broker addresses, clock skew, full disks, brokers without a
master or write permission, disconnected or lagging slaves, and topics without
queues. Also reports damaged or lost data, the state of the scrub, saturated
disks and links, Raft members that cannot reach each other, and gaps in access
control and TLS. Changes nothing.`,
    )
    .summary('check a cluster for common problems')
    .option('--timeout <span>', 'request timeout, including connection setup', '3s')
  addConnectionOptions(doctor)
    .optionsGroup('Output:')
    .addOption(
      new Option('-o, --output <form>', 'output format').choices(['text', 'json']).default('text'),
    )
    .option('--verbose', 'list every check, including all that passed')
    .addHelpText(
      'after',
      `${examples('apogee doctor', "apogee doctor -n 'ns1:9876;ns2:9876' -o json")}
Exit code 0: no problems (there may be warnings); 1: problems were found.
`,
    )
    .action((flags: DoctorFlags) =>
      session.perform(async (signal) => {
        const { doctor: run } = await import('./doctor.ts')
        return await run(session.io, flags, signal)
      }),
    )
}

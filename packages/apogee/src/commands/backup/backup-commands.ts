import type { Command } from 'commander'
import { addConnectionOptions } from '../../cli/context/connection-options.ts'
import { examples, wholeNumber } from '../../cli/options.ts'
import { addOutputOptions, type OutputFlags } from '../../cli/output/output-options.ts'
import type { Session } from '../../cli/session.ts'
import type { BackupFlags, RestoreFlags } from './backup-actions.ts'

const RATE_MIB = 50

/** Adds `apogee backup`, `apogee verify` and `apogee restore`. */
export function addBackupCommands(program: Command, session: Session): void {
  addBackup(program, session)
  addVerify(program, session)
  addRestore(program, session)
}

function addBackup(program: Command, session: Session): void {
  const command = program
    .command('backup')
    .summary('back up a running broker to a directory')
    .description(
      `Back up the messages, topics, groups, offsets and users of a running broker over
the network. The backup includes everything acknowledged before it started. Each
backup to the same directory is incremental, adds a restore point, and removes the
expired ones. With access control, a Super user is required.

The broker may be an Apache RocketMQ master, for example to rehearse a migration.`,
    )
    .requiredOption('-b, --broker <name>', 'the broker name, or host:port of its master')
    .requiredOption('--to <dir>', 'backup directory; use one per broker name')
    .option('--keep <span>', 'how far back restore points reach; 0 keeps only the newest', '3d')
    .option('--rate <MiB/s>', 'maximum transfer rate; 0 means unlimited', wholeNumber(), RATE_MIB)
    .option(
      '--ha-address <host:port>',
      "an Apache master's replication port, or none to use only its client port (default: its haListenPort; none with TLS)",
    )
    .option('--timeout <span>', 'request timeout, including connection setup', '30s')
  addOutputOptions(addConnectionOptions(command))
    .addHelpText('after', examples('apogee backup -b broker-a --to /backups/broker-a'))
    .action((flags: BackupFlags) =>
      session.perform(async (signal) => {
        const { backup } = await import('./backup-actions.ts')
        return await backup(session.io, flags, signal)
      }),
    )
}

function addVerify(program: Command, session: Session): void {
  const command = program
    .command('verify')
    .summary('verify a backup and summarize its contents')
    .description(
      `Read an entire backup, verify all checksums, check for missing records, and
list its restore points. Changes nothing and needs no broker.`,
    )
    .argument('<dir>', 'backup directory')
  addOutputOptions(command)
    .addHelpText(
      'after',
      `${examples('apogee verify /backups/broker-a')}
Exit code 0: the backup is intact; 1: it is damaged, or cannot be read.
`,
    )
    .action((folder: string, flags: OutputFlags) =>
      session.perform(async (signal) => {
        const { verify } = await import('./backup-actions.ts')
        return await verify(session.io, folder, flags, signal)
      }),
    )
}

function addRestore(program: Command, session: Session): void {
  const command = program
    .command('restore')
    .summary('restore a broker store from a backup')
    .description(
      `Restore a broker store from a backup, verifying the data as it is read. Run it on
the broker host, as the broker's user. An existing store is never overwritten.`,
    )
    .argument('<dir>', 'backup directory')
    .requiredOption('--store <dir>', 'the new store (storePathRootDir)')
    .option('--at <time>', 'use the newest restore point at or before this time (ISO 8601, or 2h)')
    .option('--rehearsal', 'the store can run only in isolation (default for Apache backups)')
    .option('--for-production', 'the store can join a cluster (default for Apogee backups)')
  addOutputOptions(command)
    .addHelpText(
      'after',
      examples('apogee restore /backups/broker-a --store /var/lib/apogee/broker-a/store'),
    )
    .action((folder: string, flags: RestoreFlags) =>
      session.perform(async (signal) => {
        const { restore } = await import('./backup-actions.ts')
        return await restore(session.io, folder, flags, signal)
      }),
    )
}

import { ApogeeError } from '@apogee/base'

/** The stable codes of failed backups and restores, each with what the operator can do. */
const HINTS = {
  BACKUP_NOT_FOUND:
    'specify a directory in which `apogee backup` has completed at least one backup',
  BACKUP_FOLDER_NOT_EMPTY: 'specify a new or empty directory',
  BACKUP_LOCKED: 'wait until it has finished',
  BACKUP_FORMAT_UNKNOWN: 'use the Apogee version that wrote the backup, or a later one',
  BACKUP_DAMAGED:
    'use another copy of the backup; or, if the broker still has its store, remove the damaged file and back up again',
  BACKUP_CHANGED: 'run the command again when that backup has finished',
  BACKUP_OTHER_STORE:
    'use a separate directory for each broker name, and a new directory for a new store',
  BACKUP_SOURCE_DIVERGED:
    'the backup has messages that the broker lacks: keep it, and back up into a new directory',
  BACKUP_SOURCE_DAMAGED: "see the broker's log for details of the damage, and check its disk",
  BACKUP_SOURCE_NOT_MASTER: 'pass the broker name to -b, which selects its master or leader',
  BACKUP_SOURCE_REFUSED:
    'run the command again to resume; raise --rate if retention deletes files before they are copied',
  BACKUP_NOT_SUPPORTED: 'backups require Apogee 0.4, Apache RocketMQ 4.9, or a later version',
  BACKUP_SOURCE_DLEDGER:
    "for a rehearsal, run `apogee store convert -c broker.conf --to DIR --rehearsal` on the leader's machine",
  BACKUP_REPLICATION_PORT:
    "pass a reachable address of the master's haListenPort to --ha-address, or use --ha-address none for a slower copy through the client port",
  BACKUP_NO_PERMISSION:
    'a backup requires the credentials of a Super user: use --context, or set APOGEE_ACCESS_KEY and APOGEE_SECRET_KEY',
  RESTORE_POINT_NOT_FOUND: 'give --at a later time; `apogee verify` lists the restore points',
  RESTORE_STORE_NOT_EMPTY: 'specify a new directory, or move the old store elsewhere',
} as const

export type BackupErrorCode = keyof typeof HINTS

export class BackupError extends ApogeeError {
  declare readonly code: BackupErrorCode
  readonly hint: string

  constructor(code: BackupErrorCode, message: string) {
    super(code, message)
    this.hint = HINTS[code]
  }
}

// The requests of `apogee backup`, which Apache's broker does not have.

/** READ_BACKUP. */
export const ReadBackupRequestHeader = {
  snapshot: 'string',
  /** False: `offset` counts the bytes of all tables in a row. True: it is an offset of the log. */
  isLog: 'boolean',
  offset: 'long',
  /**
   * The reader has found damage at `offset`, so the broker tries to repair it. The value is the size of the record; 0 when
   * no record begins there, and −1 without damage.
   */
  damagedSize: 'int',
} as const

/** The answer to READ_BACKUP. `checksum` is the CRC-32 of its body. */
export const ReadBackupResponseHeader = { checksum: 'long' } as const

/** The facts about a broker that a backup keeps. */
export interface BackupOrigin {
  readonly clusterName: string
  readonly brokerName: string
  readonly replicaSetId: string
  /** The keys of broker.conf that decide how the log and its queues are read. */
  readonly mappedFileSizeCommitLog: number
  readonly mappedFileSizeConsumeQueue: number
  readonly messageDelayLevel: string
  /** When the snapshot began, by the broker's clock. */
  readonly takenAtMs: number
  /** The broker's first start after its latest restore, if any. */
  readonly restoredAtMs?: number | undefined
  readonly topics: number
  readonly groups: number
  /** Whether the broker has run with access control. */
  readonly hasUsers: boolean
  /** The NameServers of the standby site, if the broker has one. */
  readonly otherSite?: string | undefined
  /** The settings for a rehearsal. Absent in backups of earlier versions. */
  readonly settings?: Readonly<Record<string, string>>
  /** Present if the broker runs Apache RocketMQ. */
  readonly apache?: {
    /** The backup's topics and queue offsets reflect all records below this log offset. */
    readonly dispatched: number
    /** The settings of enabled features whose own state the backup lacks. */
    readonly omissions: readonly string[]
  }
}

/** The JSON in the answer to BEGIN_BACKUP. */
export interface BackupOffer {
  readonly snapshot: string
  /** Absent if the broker does not support END_BACKUP. */
  readonly expectsEnd?: true
  readonly origin: BackupOrigin
  /** The log of the snapshot: `min` is the start of a file, and `end` the end of a record. */
  readonly min: number
  readonly end: number
  /** The tables, in the order of their bytes. */
  readonly tables: readonly { readonly name: string; readonly bytes: number }[]
}

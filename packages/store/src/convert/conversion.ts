import type { Env } from '@apogee/env'
import type { RehearsalMark } from '../lifecycle/rehearsal-mark.ts'
import type { MessageStoreOptions } from '../options.ts'

/** The store of one member of a DLedger group. */
export interface Source {
  readonly root: string
  /** The commitlog directory, and then those of DLedger. */
  readonly logFolders: string[]
  readonly brokerName: string
  /** dLegerSelfId. */
  readonly selfId: string
  /** Each ip:port that this member may have written into records as their store host. */
  readonly addresses?: readonly string[]
}

export interface Conversion extends Pick<Env, 'clock' | 'disk'> {
  readonly source: Source
  readonly target: MessageStoreOptions
  /** Converts only committed entries of a store that may be in use, and leaves the target unfinished. */
  readonly isAhead?: boolean
  /** Completes a marked copy of a store that may be in use. */
  readonly rehearsal?: Pick<RehearsalMark, 'settings'>
  readonly bytesPerSecond?: number
  /** The share of the target's volume that may be used afterwards. */
  readonly usedRatioMax?: number
  readonly signal?: AbortSignal
  readonly progress?: (doneBytes: number, totalBytes: number) => void
  readonly onStartOver?: (reason: string) => void
}

/** See docs/reference/store-convert.md. */
export interface Converted {
  records: number
  bytes: number
  lostMessages: number
  skipped: { topic: string; records: number }[]
  complete: boolean
  convertedBytes: number
  caughtUp: boolean
  memberSpecific: boolean
}

export const OVERTAKEN = 'retention has deleted log files before they were converted'

/** Thrown when the target must be discarded and built again, with the reason as its message. */
export class StartOver extends Error {
  /** Whether the new attempt must write a member-specific log: see ConversionState. */
  readonly isMemberSpecific: boolean

  constructor(reason: string, isMemberSpecific = false) {
    super(reason)
    this.isMemberSpecific = isMemberSpecific
  }
}

/** Whether a broker may be running on the source. */
export function isLive({ isAhead, rehearsal }: Conversion): boolean {
  return isAhead === true || rehearsal !== undefined
}

// The operator's view of a cluster with two sites. Apache RocketMQ has none of this.

/** A standby registers with this number plus the brokerId that it would otherwise have as a master, slave or follower. */
export const STANDBY_ID_BASE = 1_000_000

/** The entry of GET_BROKER_RUNTIME_INFO with a SiteStatus as JSON. Absent if the broker knows no other site. */
export const SITE_STATUS_KEY = 'siteStatus'

/** The entry of GET_BROKER_RUNTIME_INFO with the log offset of a master's oldest unconsumed message, or its log's end. */
export const UNCONSUMED_FROM_KEY = 'commitLogUnconsumedFrom'

/** The data that a disaster would lose. */
export interface StandbyLag {
  /** The age of the oldest message that the standby lacks. Without contact, the time since it was last known current. */
  readonly ms: number
  /** Records, including those of system topics. Null while a standby has no contact. */
  readonly messages: number | null
  /** Whether `messages` is extrapolated from the first part of the backlog. */
  readonly isEstimate: boolean
}

export interface StandbyReport {
  readonly address: string
  readonly isConnected: boolean
  readonly lag: StandbyLag
  /** See SiteStatus. */
  readonly lacksStandbyOf?: boolean | undefined
}

export interface SiteProblem {
  readonly code: string
  /** Includes the next step. A command for the other site includes that site's NameServers. */
  readonly message: string
}

/** The reasons why a site is not ready, besides the problems of its link. */
export const NotReady = {
  /** The copy of the log, tables or settings is not current. This is transient. */
  BEHIND: 'STANDBY_BEHIND',
  NOT_PROMOTABLE: 'STANDBY_NOT_PROMOTABLE',
  /** The standby has deleted messages that are unconsumed at the primary. */
  INCOMPLETE: 'STANDBY_INCOMPLETE',
  SETTINGS: 'STANDBY_SETTINGS_DIFFER',
  READ_ONLY: 'STANDBY_READ_ONLY',
  /** Its disk is full or failing, or no NameServer of its site lists it. */
  REJECTS_SENDS: 'STANDBY_REJECTS_SENDS',
  NO_QUORUM: 'STANDBY_NO_QUORUM',
  /** A Raft member at either site does not support standby sites, so a switch would not stop it. */
  OLD_MEMBER: 'STANDBY_OLD_MEMBER',
} as const

/** Returns the reasons that remain with `--ignore-settings`. */
export function withoutSettings(reasons: readonly SiteProblem[]): SiteProblem[] {
  return reasons.filter(({ code }) => code !== NotReady.SETTINGS && code !== NotReady.READ_ONLY)
}

export interface SiteStatus {
  readonly role: 'primary' | 'standby'
  /** Wall time of the latest switch that this broker knows; 0 without one. It always rises. */
  readonly switchedAtMs: number
  /** The NameServers of each other site, in the form of namesrvAddr. A standby follows the first. */
  readonly otherSites: readonly string[]
  /** Whether this is the primary site's master or leader, even if a switch has stopped its writes. */
  readonly isMaster: boolean
  /** Whether a planned switch has stopped the writes of this primary, or this standby is performing one. */
  readonly isSwitching: boolean
  /** False on a primary, and on a standby that is configured as a slave or has never replicated. */
  readonly canBePromoted: boolean
  readonly logEnd: number
  /** Store time of the last record; 0 without one. */
  readonly lastMessageMs: number
  /** On a standby: the master or leader from which it is replicating right now. */
  readonly source: string | null
  /** A standby's own lag, or on a master that of its most current standby. Null if unknown. */
  readonly lag: StandbyLag | null
  /** On a master: the standbys that have contacted it since its start. */
  readonly standbys: readonly StandbyReport[]
  /** When this standby last discarded its log to copy it again; 0 if it never has. */
  readonly reseededAtMs: number
  /** Why a standby does not replicate, or why a master has none. The message includes the next step. */
  readonly problem: SiteProblem | null
  /**
   * Why the standby site could not take over now without data loss; empty if it is ready. A standby reports on itself, and
   * a master on its best standby. Absent on the primary's other brokers, and if the standby runs Apogee 0.9.0.
   */
  readonly notReady?: readonly SiteProblem[] | undefined
  /** Whether this standby's role is only in its store, so that it would start as a primary with an empty volume. */
  readonly lacksStandbyOf?: boolean | undefined
}

/**
 * SWITCH_SITE makes the receiver's site the primary of its broker name. It succeeds once that is durable, or if it already
 * is so; the broker then restarts in place. A refusal's remark starts with a code in brackets. After STANDBY_BEHIND and
 * STANDBY_SWITCH_FAILED, the primary continues, and the request can be repeated.
 */
export const SwitchSiteRequestHeader = {
  acceptLoss: 'boolean',
  /** One of SwitchStage. Without it, the standby prepares and commits at once. */
  stage: 'string?',
  /** The sender's ID for the stages of one switch: up to 32 letters and digits. */
  attempt: 'string?',
  ignoreSettings: 'boolean?',
  /** For `keep`: the latest switch that the sender has seen at the other site. */
  switchedAtMs: 'long?',
} as const

/** Only brokers that report `notReady` or `lacksStandbyOf` support stages. Apogee 0.9.0 ignores them and switches. */
export const SwitchStage = {
  /** The standby stops the primary's writes and copies the rest of the log. It then waits up to 25 s for `commit`. */
  PREPARE: 'prepare',
  COMMIT: 'commit',
  /** To a standby or its master: the sender will never commit this attempt, so the primary may resume. */
  ABORT: 'abort',
  /** To a master: stay the primary, even if the other site was promoted before now. */
  KEEP: 'keep',
} as const

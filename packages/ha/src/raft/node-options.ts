import type { ApogeeError, Logger } from '@apogee/base'
import type { Env } from '@apogee/env'
import type { NodeId } from '@apogee/raft'
import type { DamageReport, RaftLog } from '@apogee/store'
import type { DiskWatch } from '../disk-watch.ts'
import type { TrustOptions } from '../peer-trust.ts'
import type { AdmissionOptions } from './admission.ts'
import type { ConvertedMember } from './converted-members.ts'
import type { ReplicaSetIdentity } from './replica-set.ts'
import type { StoreRole } from './state-files.ts'
import type { TableDamage } from './table-origin.ts'

export interface RaftNodeOptions extends AdmissionOptions, TrustOptions {
  /** dLegerGroup. */
  readonly group: string
  /** preferredLeaderId: the first of these nodes that is connected and has the whole log takes over. */
  readonly preferredLeaders: readonly NodeId[]
  /** Address to listen on; `port` is the one that `peers` has for this node. */
  readonly bindAddress: string
  readonly port: number
  /** Addresses and networks that may connect besides those of the members. */
  readonly allowed: readonly string[]
  /** Folder of the files with the node's term, its vote, and the members of the group. */
  readonly folder: string
  /** How many takeovers this store has seen as a master's or a slave's, before the group. Terms begin above that. */
  readonly firstTerm: number
  readonly storeRole: StoreRole
  readonly converted?: ConvertedMember | undefined
  readonly wasStoppedCleanly?: boolean
  /** Set if a table file was damaged, or recovery has skipped records: see TableOrigin.distrust. */
  readonly tableDamage?: TableDamage | undefined
  /** minInSyncReplicas, which matters only with a witness. It may change at any time. */
  readonly copiesMin: number
  /** Returns the time that is added to the election timeout. See RaftOptions. */
  readonly graceMs?: () => number
  /** host:port where clients find this node. */
  readonly clientAddress: string
}

export interface RaftNodeDeps {
  readonly env: Env
  readonly log: Logger
  readonly raftLog: RaftLog
  readonly damage: DamageReport
  readonly diskWatch: Pick<DiskWatch, 'problem'>
  readonly identity: ReplicaSetIdentity
  /**
   * The node's public state has changed: its role, its leader, whether it hands over, the commit, the members, or the
   * peers.
   */
  readonly changed: () => void
  /**
   * The group has other records than this node from `at` on, and this node's queues hold records beyond `at` already. The
   * store must be closed, cut, and opened again.
   */
  readonly diverged: (cut: { at: number; end: number }) => void
  /**
   * The leader has deleted the part of the log that this node needs next. The store must be closed, emptied, and opened
   * again. `isApart`: the log ends with messages about which no group has decided, and which may exist nowhere else.
   */
  readonly reseed: (isApart: boolean) => void
  /** The node cannot keep its promises to the group any more: the broker must exit. */
  readonly failed: (error: ApogeeError) => void
  /** On a follower: why it declines leadership while another node leads or can be elected; otherwise null. */
  readonly defers: () => string | null
  /** On the leader: another node takes over next, and gets what is appended in this call. False postpones that. */
  readonly beforeTransfer: () => boolean
  /** On the leader: a write was committed this long after it was written. One write is measured at a time. */
  readonly committedIn: (tookMs: number) => void
}

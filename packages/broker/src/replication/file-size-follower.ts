// Replicas need commit log files of the same size. One whose log is empty, and whose size is not configured, takes the size
// of the others.
import type { Timer } from '@apogee/env'
import type { LogReplication } from '@apogee/store'
import type { BrokerConfig } from '../config/broker-config.ts'
import type { BrokerConfigValues } from '../config/config-table.ts'
import type { HaServices } from './ha-services.ts'
import { type ListedReplica, listReplicas, type SurveyDeps } from './replica-survey.ts'
import type { Shortening } from './shortening/plan-shortening.ts'

const CHECK_MS = 1000
/** Short, because a new broker waits for it when a NameServer hangs. */
const NAME_SERVER_TIMEOUT_MS = 700

type OwnValues = Pick<
  BrokerConfigValues,
  'brokerRole' | 'enableDLegerCommitLog' | 'mappedFileSizeCommitLog'
>

/**
 * Returns the size for an empty replica. A replica with messages decides, the master first. If all are empty, slaves follow
 * their master. A Raft group then follows a member that cannot change its size, or else takes the smallest size, which fits
 * every volume.
 */
export function sizeToFollow(own: OwnValues, replicas: readonly ListedReplica[]): number {
  const known = replicas
    .flatMap(({ brokerId, facts }) => (facts === null ? [] : [{ brokerId, ...facts }]))
    .filter(({ fileSize }) => Number.isSafeInteger(fileSize) && fileSize > 0)
    .sort((a, b) => a.brokerId - b.brokerId)
  const master = known.find(({ brokerId }) => brokerId === 0)
  if (!own.enableDLegerCommitLog && own.brokerRole === 'SLAVE') {
    return master?.fileSize ?? own.mappedFileSizeCommitLog
  }
  const withMessages = known.find(({ end }) => end > 0)
  if (withMessages !== undefined) return withMessages.fileSize
  if (!own.enableDLegerCommitLog) return own.mappedFileSizeCommitLog
  const fixed = known.find(({ followsFileSize }) => !followsFileSize)
  if (fixed !== undefined) return fixed.fileSize
  return Math.min(own.mappedFileSizeCommitLog, ...known.map(({ fileSize }) => fileSize))
}

/** Asks the other replicas. Resolves to the size that this empty broker must take; null if it has that size. */
export async function askFileSize(config: BrokerConfig, deps: SurveyDeps): Promise<number | null> {
  const { replicas } = await listReplicas(config, deps, NAME_SERVER_TIMEOUT_MS)
  const size = sizeToFollow(config.values, replicas)
  return size === config.values.mappedFileSizeCommitLog ? null : size
}

interface FollowerDeps extends SurveyDeps {
  ha: HaServices
  replication: Pick<LogReplication, 'appended' | 'minOffset'>
  /** Restarts the broker in place. */
  restart: (shortening: Shortening) => void
}

/** Follows replicas that start after this broker. It ends when the log has its first record. */
export class FileSizeFollower {
  private readonly config: BrokerConfig
  private readonly deps: FollowerDeps
  private timer: Timer | null = null
  private refusalsSeen = 0
  private isStopped = false

  constructor(config: BrokerConfig, deps: FollowerDeps) {
    this.config = config
    this.deps = deps
  }

  start(): void {
    if (this.isOpen()) this.timer = this.deps.clock.after(CHECK_MS, () => void this.check())
  }

  stop(): void {
    this.isStopped = true
    this.timer?.cancel()
  }

  private isOpen(): boolean {
    const isEmpty = this.deps.replication.appended === 0
    return isEmpty && !this.isStopped && !this.config.isSet('mappedFileSizeCommitLog')
  }

  private async check(): Promise<void> {
    const { restart } = this.deps
    const isAsked = this.isOpen() && this.mayDiffer()
    const fileSize = isAsked ? await askFileSize(this.config, this.deps) : null
    if (fileSize === null) this.start()
    else if (this.isOpen()) restart({ cause: 'resized', fileSize })
  }

  private mayDiffer(): boolean {
    const { ha } = this.deps
    // A member that has joined its group has a record of the leader's term.
    if (ha.raft !== null) return true
    if (ha.master === null) return ha.slave?.status.state !== 'following'
    const hasRefused = ha.master.fileSizeRefusals > this.refusalsSeen
    this.refusalsSeen = ha.master.fileSizeRefusals
    return hasRefused
  }
}

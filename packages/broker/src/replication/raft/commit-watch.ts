import type { Logger } from '@apogee/base'
import type { Clock, Timer } from '@apogee/env'
import type { RaftNode } from '@apogee/ha'
import type { MessageStore } from '@apogee/store'
import type { BrokerConfig } from '../../config/broker-config.ts'
import type { BrokerOuterApi } from '../../name-servers/broker-outer-api.ts'
import type { MasterService } from '../master-services.ts'

const CHECK_MS = 1000
/** A leader whose own disk hangs resigns after this long. */
const STALL_MS = 5000

interface CommitWatchDeps {
  clock: Clock
  log: Logger
  node: Pick<RaftNode, 'commit' | 'commitStuckMs'>
  outer: Pick<BrokerOuterApi, 'pauseWrites'>
  store: Pick<MessageStore, 'replication'>
}

/**
 * Removes a group from the producers' routes while its leader cannot commit. Followers whose disks hang still respond, so
 * the leader does not step down, and each send would wait for its timeout.
 */
export class CommitWatch implements MasterService {
  private readonly config: BrokerConfig
  private readonly deps: CommitWatchDeps
  private timer: Timer | null = null
  private isLeader = false
  private isStalled = false

  constructor(config: BrokerConfig, deps: CommitWatchDeps) {
    this.config = config
    this.deps = deps
    // An idle leader needs no timer.
    deps.store.replication.onProgress(() => {
      if (this.isLeader && deps.store.replication.written > deps.node.commit) this.checkSoon()
    })
  }

  start(): void {
    this.stop()
    this.isLeader = true
    this.check()
  }

  drain(): void {
    this.stop()
  }

  stop(): void {
    this.timer?.cancel()
    this.timer = null
    this.isLeader = false
  }

  private checkSoon(): void {
    this.timer ??= this.deps.clock.after(CHECK_MS, () => this.check())
  }

  private check(): void {
    const { log, node, outer } = this.deps
    this.timer = null
    if (node.commitStuckMs > 0) this.checkSoon()
    const isStalled = node.commitStuckMs >= Math.max(STALL_MS, this.config.values.slaveTimeout)
    if (isStalled === this.isStalled) return
    this.isStalled = isStalled
    outer.pauseWrites(isStalled)
    if (isStalled)
      log.warn(
        { event: 'raft_commit_stalled' },
        'A quorum responds but stores no records; the leader registers its topics as not writable until it commits again',
      )
    else
      log.info(
        { event: 'raft_commit_resumed' },
        'The Raft group commits again, and its topics are writable',
      )
  }
}

import type { Clock, Timer } from '@apogee/env'
import type { MessageStore } from '@apogee/store'
import type { MasterService } from '../master-services.ts'
import type { RaftMember } from './raft-member.ts'

/** Interval of the checks. The first one comes late enough for the followers to have told whether they can lead. */
const CHECK_MS = 1000
/** Pause after a handover that has failed, because the leader appends nothing during an attempt. */
const FAILED_MS = 10_000

interface FullDiskTransferDeps {
  clock: Clock
  store: Pick<MessageStore, 'commitLog' | 'replication'>
  member: Pick<RaftMember, 'transferLeadership'>
}

/**
 * Hands the leadership over while the leader's disk refuses producers. A follower whose own disk is short of room says that
 * it cannot lead (see LeaderFitness), so the leader stays when all disks are nearly full.
 */
export class FullDiskTransfer implements MasterService {
  private readonly deps: FullDiskTransferDeps
  private timer: Timer | null = null
  /** Whether the last check of this term found room, so that a full disk need not wait for the next one. */
  private hadRoom = false

  constructor(deps: FullDiskTransferDeps) {
    this.deps = deps
    deps.store.replication.onProgress(() => {
      if (!this.hadRoom || !deps.store.commitLog.refusing) return
      this.hadRoom = false
      this.checkIn(0)
    })
  }

  start(): void {
    this.checkIn(CHECK_MS)
  }

  drain(): void {
    this.stop()
  }

  stop(): void {
    this.timer?.cancel()
    this.timer = null
    this.hadRoom = false
  }

  private checkIn(delayMs: number): void {
    this.timer?.cancel()
    this.timer = this.deps.clock.after(delayMs, () => void this.check())
  }

  private async check(): Promise<void> {
    const { clock, member, store } = this.deps
    const { timer } = this
    const beganMs = clock.monotonicMs()
    this.hadRoom = !store.commitLog.refusing
    if (store.commitLog.refusing) await member.transferLeadership()
    const hasTried = clock.monotonicMs() - beganMs >= CHECK_MS / 2
    if (this.timer === timer) this.checkIn(hasTried ? FAILED_MS : CHECK_MS)
  }
}

import { assert } from '@apogee/base'
import type { RaftAction, RaftCore } from '@apogee/raft'
import type { LogReplication } from '@apogee/store'
import type { FollowerLog } from './follower-log.ts'
import type { RaftRecords } from './raft-records.ts'

/** Further messages are dropped while the node waits for its disk. Their senders repeat them. */
const WAITING_INPUTS_MAX = 256

interface ActionLoopDeps {
  readonly core: RaftCore
  readonly copy: FollowerLog
  readonly records: RaftRecords
  readonly replication: Pick<LogReplication, 'appended'>
  readonly perform: (action: RaftAction) => void
  /** Called when the loop has no more work, or has to wait for the disk. */
  readonly paused: () => void
}

/** Gives the core one input at a time, and performs its actions in order. Both wait for truncations and saves. */
export class ActionLoop {
  isStopped = false
  private readonly deps: ActionLoopDeps
  /** Actions of the core that are still to be performed, and inputs that wait until they are. */
  private actions: RaftAction[] = []
  private readonly inputs: (() => void)[] = []
  private isActing = false

  constructor(deps: ActionLoopDeps) {
    this.deps = deps
  }

  /** Whether the loop waits for the disk. */
  get isWaiting(): boolean {
    return this.deps.copy.isTruncating || this.deps.records.isSaving
  }

  /** Whether `run` would queue its input. */
  get isBusy(): boolean {
    return this.isWaiting || this.isActing
  }

  get isFull(): boolean {
    return this.inputs.length >= WAITING_INPUTS_MAX
  }

  run(input: () => void): void {
    if (this.isStopped) return
    if (this.isBusy) {
      this.inputs.push(input)
      return
    }
    this.step(input)
    this.resume()
  }

  /** Performs the core's actions in order. Inputs that arrive in the meantime are handled by this loop, not recursively. */
  resume(): void {
    if (this.isActing || this.isStopped) return
    const { copy, core, paused, perform, records } = this.deps
    this.isActing = true
    while (!copy.isTruncating && !this.isStopped) {
      if (!records.prepare(this.actions[0])) {
        copy.keepBytes()
        break
      }
      const action = this.actions.shift()
      if (action !== undefined) {
        assert(action.kind !== 'send' || !this.isWaiting, 'a message overtakes a write of the disk')
        perform(action)
        continue
      }
      this.actions = core.takeActions()
      if (this.actions.length > 0) continue
      const input = this.inputs.shift()
      if (input === undefined) break
      this.step(input)
    }
    this.isActing = false
    paused()
  }

  private step(input: () => void): void {
    const { core, replication } = this.deps
    const { term } = core
    assert(!this.isWaiting, 'an input overtakes a write of the disk')
    core.setAcceptedEnd(replication.appended)
    input()
    assert(core.term >= term, 'the term has decreased', core.term, term)
  }
}

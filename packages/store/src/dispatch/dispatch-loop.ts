import type { Clock } from '@apogee/env'
import type { CommitLog } from '../commit-log/commit-log.ts'
import type { ConsumeQueues } from '../consume-queue/consume-queues.ts'
import type { MessageStoreOptions } from '../options.ts'
import type { StoreLogger } from '../store-logger.ts'
import type { IndexCatchUp } from './index-catch-up.ts'
import type { TailDispatcher } from './tail-dispatcher.ts'

const RETRY_MS = 500

interface DispatchLoopDeps {
  options: MessageStoreOptions
  clock: Clock
  log: StoreLogger
  commitLog: CommitLog
  queues: ConsumeQueues
  tailDispatcher: TailDispatcher
  catchUp: IndexCatchUp
  /** Called when replication may continue. */
  progress: () => void
}

/** Decides when confirmed records are dispatched, and tells the parts that wait for it. */
export class DispatchLoop {
  private readonly deps: DispatchLoopDeps
  private isScheduled = false
  private isStopped = false

  constructor(deps: DispatchLoopDeps) {
    this.deps = deps
  }

  /**
   * Schedules the dispatch of confirmed records for the end of the current event. The acknowledgements were scheduled
   * earlier, so the records become visible while the clients read them.
   */
  readonly schedule = (): void => {
    if (this.isScheduled) return
    this.isScheduled = true
    this.deps.clock.endOfEvent(this.run)
  }

  /** Dispatches all confirmed records now. */
  readonly run = (): void => {
    const { catchUp, commitLog, options, progress, queues, tailDispatcher } = this.deps
    this.isScheduled = false
    try {
      tailDispatcher.run(commitLog.confirmed, catchUp.live)
    } catch (error) {
      this.runLater(error as Error)
    }
    commitLog.dispatched = tailDispatcher.dispatched
    queues.dispatched(tailDispatcher.dispatched)
    if (catchUp.live) catchUp.followed(tailDispatcher.dispatched)
    // Dispatched records have left the queue of pending bytes: a ReplicaWriter that was full has room again.
    if (options.replica) progress()
  }

  /** The store is closing: no failed dispatch is tried again. */
  stop(): void {
    this.isStopped = true
  }

  /**
   * Dispatches again after a pause. On a slave a queue is loaded from disk only when one of its records is dispatched (on
   * a master `append` loads it), and the disk may fail then. Until it succeeds, no later record becomes visible, and the
   * ReplicaWriter reports that it is full once too many bytes wait.
   */
  private runLater(error: Error): void {
    const { clock, log, progress } = this.deps
    const { code } = error as { code?: unknown }
    // Disk errors have a code. Errors without one, and those with a code of Node itself (ERR_…), are bugs.
    if (typeof code !== 'string' || code.startsWith('ERR_')) throw error
    log.error(
      { event: 'dispatch_failed', err: error },
      'A record could not be dispatched to its consume queue; later messages stay invisible until a retry succeeds',
    )
    this.isScheduled = true
    clock.after(RETRY_MS, () => {
      if (this.isStopped) return
      this.run()
      progress()
    })
  }
}

import { assert } from '@apogee/base'
import { inspectRecord, RECORD_BLANK, RECORD_OK, RecordView } from '@apogee/protocol'
import type { Tail } from '../commit-log/tail.ts'
import type { RecordDispatcher } from './record-dispatcher.ts'

/** Reads the confirmed records from the tail in log order and dispatches each one (ReputMessageService). */
export class TailDispatcher {
  /** Records below this offset are dispatched. */
  dispatched: number
  /** Store time of the last dispatched record, ms. */
  lastStoreTimestamp: number
  listener: ((buffer: Buffer, view: RecordView) => void) | null = null
  private readonly tail: Tail
  private readonly dispatcher: RecordDispatcher
  private readonly view = new RecordView()

  /** `dispatched` and `lastStoreTimestamp` tell where the recovery of the log has ended. */
  constructor(
    tail: Tail,
    dispatcher: RecordDispatcher,
    dispatched: number,
    lastStoreTimestamp: number,
  ) {
    this.tail = tail
    this.dispatcher = dispatcher
    this.dispatched = dispatched
    this.lastStoreTimestamp = lastStoreTimestamp
  }

  /**
   * Dispatches all records up to `confirmed`. `withIndex` tells whether to feed the key index too. Throws when a queue
   * cannot be loaded: all records before that one are dispatched.
   */
  run(confirmed: number, withIndex: boolean): void {
    const { view } = this
    let at = this.dispatched
    while (at < confirmed) {
      const chunk = this.tail.holding(at)
      assert(chunk !== null, 'confirmed records left the tail', at, confirmed)
      const end = Math.min(chunk.end, confirmed)
      while (at < end) {
        // Log offsets are doubles. `| 0` lets V8 keep the positions within the record as integers.
        const status = inspectRecord(chunk.buffer, (at - chunk.start) | 0, chunk.used, view)
        assert(
          status === RECORD_OK || status === RECORD_BLANK,
          'bad record in the tail',
          at,
          status,
        )
        // A slave that runs Apache's broker may acknowledge a part of a record: dispatch it when all of it is confirmed.
        if (at + view.totalSize > confirmed) return
        if (status === RECORD_OK) {
          this.dispatcher.dispatch(chunk.buffer, view, withIndex)
          this.listener?.(chunk.buffer, view)
          this.lastStoreTimestamp = view.storeTimestamp
        }
        at += view.totalSize
        this.dispatched = at
      }
    }
  }
}

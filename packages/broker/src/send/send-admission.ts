import { APPEND_BUSY, type MessageStore } from '@apogee/store'
import type { CurrentSend, Deduplicator } from './dedup/deduplicator.ts'
import type { HeldSend } from './dedup/duplicate-checks.ts'
import { admitSend } from './send-limit.ts'

/** After `refuse`, the request holds the response code and the remark. */
export type Admission = 'proceed' | 'hold' | 'refuse'

/** Decides whether a valid send is appended now. The rate limit comes last, so that only appended messages are charged. */
export class SendAdmission {
  private readonly store: MessageStore
  private readonly current: CurrentSend
  private readonly dedup: Deduplicator

  constructor(store: MessageStore, current: CurrentSend, dedup: Deduplicator) {
    this.store = store
    this.current = current
    this.dedup = dedup
  }

  /**
   * `batchBytes` is the space that a batch needs in the log, and 0 for a single message. `held` is set if the send has
   * already been checked for duplicates.
   */
  decide(count: number, batchBytes: number, held: HeldSend | null): Admission {
    const { request, rules, time } = this.current
    const topic = request.topic!
    if (held === null && topic.dedup !== null && this.dedup.mustHold()) return 'hold'
    if (batchBytes > 0 && this.store.isBusy(batchBytes)) {
      rules.refuseAppend(APPEND_BUSY)
      return 'refuse'
    }
    return !topic.hasSendRules || admitSend(request, count, time) ? 'proceed' : 'refuse'
  }
}

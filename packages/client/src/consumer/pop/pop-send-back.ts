import type { PulledMessage } from '../../core/pulled-message.ts'
import {
  hiddenAfterFailure,
  isLastFailure,
  maxReconsumeTimes,
  type RetryDelay,
  TO_DEAD_LETTERS,
} from '../../core/retry-policy.ts'
import type { ConsumerContext } from '../consumer-context.ts'
import { SendBack } from '../send-back.ts'
import type { HeldMessage } from './held-message.ts'
import type { PopCalls } from './pop-calls.ts'

/**
 * Hands back messages that were popped and could not be handled: they become visible again after the delay of the retry.
 * Apache's brokers do not move them to the dead letters, so this member does, after the last failure.
 */
export class PopSendBack<T> extends SendBack<T> {
  private readonly calls: PopCalls

  constructor(context: ConsumerContext<T>, calls: PopCalls) {
    super(context)
    this.calls = calls
  }

  /**
   * Rejects when a message could not be sent to the dead letters. Once it is there, the caller acknowledges it. A message
   * whose invisible time could not be changed comes again when that time is over.
   */
  protected override async sendUntraced(
    message: PulledMessage<T>,
    delay: RetryDelay,
    failure?: unknown,
  ): Promise<void> {
    const { client, group, settings } = this.context
    const popped = message as HeldMessage<T>
    const { messageId, queue, reconsumeTimes } = popped
    const maxTimes = maxReconsumeTimes(settings.maxRetries, settings.isOrdered)
    if (isLastFailure(delay, reconsumeTimes, maxTimes)) {
      await super.sendUntraced(popped, TO_DEAD_LETTERS, failure)
      return
    }
    // Hiding an entry would redeliver its whole batch. It is retried as a copy, and the caller acknowledges it.
    if (popped.isBatchEntry) {
      await super.sendUntraced(popped, delay)
      return
    }
    await popped.change
    popped.state = 'returned'
    try {
      await this.calls.changeInvisibleTime(popped, hiddenAfterFailure(delay, reconsumeTimes), {
        failed: true,
      })
    } catch (error) {
      client.log.warn({ event: 'send_back_failed', group, messageId, queue, err: error })
    }
  }
}

import { batchEntrySize } from '@apogee/protocol'
import type { RocketMQError } from '../api/errors.ts'
import type { SendResult } from '../api/message.ts'
import { batchProblem, type PreparedMessage } from './prepare-message.ts'
import type { BatchSender } from './send-batch.ts'
import type { Sender } from './sender.ts'

/** Largest size of a batch. Larger ones would spread the messages less evenly over the queues. */
const BATCH_BYTES_MAX = 64 * 1024

class Batch {
  readonly messages: PreparedMessage[] = []
  readonly resolves: ((result: SendResult) => void)[] = []
  readonly rejects: ((error: RocketMQError) => void)[] = []
  bytes = 0
}

/**
 * Collects the messages that a program sends in one turn of the event loop into a batch for each topic (the option
 * `autoBatch`). No message waits for a timer, so a lone message leaves in the turn in which it was sent.
 */
export class AutoBatch {
  private readonly sender: Sender
  private readonly batchSender: BatchSender
  private readonly bytesMax: number
  private readonly batches = new Map<string, Batch>()
  /** Ends the hold that makes a closing producer wait for the batches; null when no flush is scheduled. */
  private release: (() => void) | null = null

  constructor(sender: Sender, batchSender: BatchSender) {
    this.sender = sender
    this.batchSender = batchSender
    this.bytesMax = Math.min(BATCH_BYTES_MAX, sender.settings.maxBatchSize)
  }

  /** Whether the message can be part of a batch without a change in how it is stored or acknowledged. */
  accepts(prepared: PreparedMessage): boolean {
    const { message, sysFlag } = prepared
    const isPlain = sysFlag === 0 && message.waitStoreOk !== false && batchProblem(message) === null
    return isPlain && batchEntrySize(prepared) <= this.bytesMax && !this.sender.isClosed
  }

  add(prepared: PreparedMessage): Promise<SendResult> {
    if (this.release === null) {
      this.release = this.sender.hold()
      this.sender.client.env.clock.soon(this.endTurn)
    }
    const size = batchEntrySize(prepared)
    const batch = this.batchWithRoom(prepared.message.topic, size)
    batch.messages.push(prepared)
    batch.bytes += size
    return new Promise((resolve, reject) => {
      batch.resolves.push(resolve)
      batch.rejects.push(reject)
    })
  }

  /** Sends all batches now. A send that cannot join them calls this first, so that it does not overtake their messages. */
  flush(): void {
    for (const [topic, batch] of this.batches) this.sendBatch(topic, batch)
  }

  private readonly endTurn = (): void => {
    const release = this.release!
    this.release = null
    this.flush()
    release()
  }

  private batchWithRoom(topic: string, size: number): Batch {
    const open = this.batches.get(topic)
    if (open !== undefined && open.bytes + size <= this.bytesMax) return open
    if (open !== undefined) this.sendBatch(topic, open)
    const batch = new Batch()
    this.batches.set(topic, batch)
    return batch
  }

  private sendBatch(topic: string, { messages, rejects, resolves }: Batch): void {
    this.batches.delete(topic)
    this.batchSender.sendFrame(
      { topicName: topic, waitStoreOk: true, messages },
      null,
      (outcome) => {
        if (Array.isArray(outcome))
          for (const [i, result] of outcome.entries()) resolves[i]!(result)
        else for (const reject of rejects) reject(outcome)
      },
    )
  }
}

import type { Logger } from '@apogee/base'
import type { Clock, Timer } from '@apogee/env'
import { type MessageStore, ROOM_FLOOR } from '@apogee/store'
import type { BrokerConfig } from '../config/broker-config.ts'
import { RetryPause } from '../redelivery/retry-pauses.ts'
import { appendDraft } from '../redelivery/stored-appends.ts'
import { takeOpBody } from './core/op-body.ts'
import { draftOp } from './transaction-drafts.ts'

/** Offsets that may wait to be written. Above that, END_TRANSACTION is refused with SYSTEM_BUSY. */
const WAITING_MAX = 200_000

export interface OpWriterDeps {
  config: BrokerConfig
  store: Pick<MessageStore, 'append' | 'draft'>
  clock: Clock
  log: Logger
  /** This broker's address, as records hold it. */
  host: { address: Uint8Array; port: number }
  /** Called with the size in bytes of each op message that is stored. */
  written: (size: number) => void
}

/**
 * Writes decisions as op messages. It collects them, and writes them together after transactionOpBatchInterval or as soon
 * as they fill transactionOpMsgMaxSize. When a crash loses collected decisions, the producers are asked again. Java:
 * TransactionalOpBatchService.
 */
export class OpWriter {
  private readonly deps: OpWriterDeps
  private waiting: number[] = []
  private bytes = 0
  private timer: Timer | null = null
  private readonly inFlight = new Set<Promise<void>>()
  private isStopped = false
  /** The store has refused op messages, and no more are tried before the timer. */
  private isRefused = false

  constructor(deps: OpWriterDeps) {
    this.deps = deps
  }

  get hasRoom(): boolean {
    return this.waiting.length < WAITING_MAX
  }

  /** Adds the decisions about the half messages at these offsets. */
  add(offsets: readonly number[]): void {
    const { transactionOpBatchInterval, transactionOpMsgMaxSize } = this.deps.config.values
    for (const offset of offsets) {
      this.waiting.push(offset)
      this.bytes += String(offset).length + 1
    }
    if (this.bytes >= transactionOpMsgMaxSize && !this.isRefused) this.flush()
    else this.flushAfter(transactionOpBatchInterval)
  }

  /**
   * Writes the decisions that wait, and resolves when they are stored. Those that the store refuses are dropped; after the
   * next start, their producers are asked again.
   */
  async stop(): Promise<void> {
    this.isStopped = true
    this.timer?.cancel()
    this.timer = null
    this.flush()
    await Promise.all(this.inFlight)
  }

  private flushAfter(delayMs: number): void {
    if (this.timer !== null || this.isStopped) return
    this.timer = this.deps.clock.after(delayMs, () => {
      this.timer = null
      this.flush()
    })
  }

  /** Appends the decisions that wait. */
  flush(): void {
    this.isRefused = false
    const { transactionOpBatchInterval, transactionOpMsgMaxSize } = this.deps.config.values
    // RocketMQ 4 reads only a single offset without a separator, and checks back on all other transactions again.
    const ops =
      transactionOpBatchInterval === 0
        ? this.waiting.splice(0).map((offset) => ({ body: String(offset), taken: [offset] }))
        : []
    while (this.waiting.length > 0) ops.push(takeOpBody(this.waiting, transactionOpMsgMaxSize))
    this.bytes = 0
    for (const { body, taken } of ops) {
      const write = this.write(body, taken)
      this.inFlight.add(write)
      void write.finally(() => this.inFlight.delete(write))
    }
  }

  private async write(body: string, offsets: number[]): Promise<void> {
    const { clock, host, log, store, written } = this.deps
    draftOp(store.draft, body, host, clock.wallMs())
    const { isStored, size, status } = await appendDraft(store, ROOM_FLOOR)
    if (isStored) {
      written(size)
      return
    }
    // All op messages of a flush are refused together: one line tells it.
    if (!this.isRefused)
      log.warn(
        { event: 'transaction_ops_refused', status },
        'The store rejected the op messages that mark transactions as ended; the broker retries',
      )
    this.isRefused = true
    for (const offset of offsets) this.waiting.push(offset)
    this.bytes += body.length
    this.flushAfter(RetryPause.APPEND_FAILED_MS)
  }
}

// Generates steady traffic through a given send function, and records the outcome of every send.
import { setTimeout as sleep } from 'node:timers/promises'
import { until } from './until.ts'

interface LoopOptions {
  /** The number of loops, each with one send in flight. The default is 1. */
  readonly inFlight?: number
  /** The pause after each send. Without it, the next send follows an acknowledgement immediately. */
  readonly pauseMs?: number
  /** The pause after a failed send, if it differs. */
  readonly failurePauseMs?: number
  /** Ends the loops before `stop`, when their client is closed. */
  readonly isClosed?: () => boolean
}

export interface Failure {
  readonly id: number
  readonly reason: string
  readonly at: Date
}

export class Traffic<Receipt = void> {
  readonly acknowledged: Receipt[] = []
  readonly failures: Failure[] = []
  /** The latency of every finished send, acknowledged or failed. */
  readonly latenciesMs: number[] = []
  /** The number of sends that have begun, which is also the next id. */
  attempts = 0
  /** The longest time before an acknowledgement, since the previous one or the start. */
  longestGapMs = 0
  private readonly loops: Promise<void>[] = []
  private gapStartedMs = 0
  private isStopped = false

  /** Adds send loops. `send` gets a unique id, and must reject unless its message is acknowledged. */
  start(send: (id: number) => Promise<Receipt>, options: LoopOptions): this {
    if (this.loops.length === 0) this.gapStartedMs = performance.now()
    for (let i = 0; i < (options.inFlight ?? 1); i++) this.loops.push(this.loop(send, options))
    return this
  }

  /** Waits for `count` more acknowledgements, and returns the time that it took in ms. `what` names them in the error. */
  waitForAcknowledged(count: number, timeoutMs: number, what = 'sends'): Promise<number> {
    const wanted = this.acknowledged.length + count
    const options = { pollMs: 10, state: () => this.summary() }
    return until(`${count} ${what}`, timeoutMs, () => this.acknowledged.length >= wanted, options)
  }

  /** Describes the number of acknowledgements, and the number of failures for each reason. */
  summary(): string {
    const byReason = Map.groupBy(this.failures, ({ reason }) => reason)
    const failures = [...byReason].map(([reason, { length }]) => `${length} x ${reason}`)
    return [`${this.acknowledged.length} acknowledged`, ...failures].join(', ')
  }

  /** Stops sending, and waits for the sends in flight. */
  async stop(): Promise<void> {
    this.isStopped = true
    await Promise.all(this.loops)
  }

  private async loop(send: (id: number) => Promise<Receipt>, options: LoopOptions): Promise<void> {
    while (!this.isStopped && !options.isClosed?.()) {
      const id = this.attempts++
      const startedMs = performance.now()
      let { pauseMs } = options
      try {
        this.acknowledged.push(await send(id))
        this.longestGapMs = Math.max(this.longestGapMs, performance.now() - this.gapStartedMs)
        this.gapStartedMs = performance.now()
      } catch (error) {
        this.failures.push({ id, reason: String(error), at: new Date() })
        // Always yield, because a send that fails without I/O would starve the event loop.
        pauseMs = options.failurePauseMs ?? pauseMs ?? 0
      }
      this.latenciesMs.push(performance.now() - startedMs)
      if (pauseMs !== undefined) await sleep(pauseMs)
    }
  }
}

/** Returns the result of a send if its status is SEND_OK, and throws otherwise. */
export function requireSendOk<T extends { status: string }>(result: T | undefined): T {
  if (result?.status !== 'SEND_OK') throw new Error(`status ${result?.status}`)
  return result
}

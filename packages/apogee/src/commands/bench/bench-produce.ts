import { randomBytes } from 'node:crypto'
import type { Message, Producer } from '@apogee/client'
import { openClient } from '../../cli/context/open-client.ts'
import { ExitCode } from '../../cli/exit-codes.ts'
import type { CliIo } from '../../cli/io.ts'
import { longTimeout } from '../../cli/long-timeout.ts'
import { sleep } from '../../cli/sleep.ts'
import { readSpan } from '../../cli/time-expression.ts'
import type { ProduceFlags } from './bench-flags.ts'
import { prepareCleaning } from './clean.ts'
import { DEFAULT_TOPIC } from './default-names.ts'
import { Measurement } from './measurement.ts'
import { Pace } from './pace.ts'
import { showProgress, tellResult } from './report.ts'

const DEFAULT_DURATION = '10s'
/** The run ends after this many failures in a row, because there is nothing to measure. */
const FAILURES_MAX = 100

/** Runs `apogee bench produce`. Returns 0, or 5 when some sends failed. Rejects with the last error when all failed. */
export async function benchProduce(
  io: CliIo,
  flags: ProduceFlags,
  signal: AbortSignal,
): Promise<number> {
  const run = new ProduceRun(flags, signal)
  const made = { kind: 'topic', name: flags.topic, isOurs: flags.topic === DEFAULT_TOPIC } as const
  const clean = flags.clean ? await prepareCleaning(io, flags, made) : null
  const clients = await Promise.all(
    Array.from({ length: flags.producers }, () => openClient(flags, io.environment)),
  )
  const hideProgress = showProgress(io, run.measured, run.limits)
  try {
    const producers = await Promise.all(
      clients.map((mq) =>
        mq.producer({
          timeoutMs: readSpan('--timeout', flags.timeout),
          retries: 0,
          compress: flags.compress ? {} : false,
          maxInFlight: flags.inFlight,
        }),
      ),
    )
    // Send a first message that is not measured, so that the measurement does not include the route and the connection.
    await producers[0]!.send(run.message())
    run.stored(1)
    await run.all(producers)
  } finally {
    hideProgress()
    run.end()
    await Promise.all(clients.map((mq) => mq.close()))
    await clean?.()
  }
  return await outcomeOf(io, flags, run, signal)
}

async function outcomeOf(
  io: CliIo,
  flags: ProduceFlags,
  run: ProduceRun,
  signal: AbortSignal,
): Promise<number> {
  const { measured } = run
  if (measured.messages === 0 && run.lastError !== null) throw run.lastError
  const { batch, compress, inFlight, producers, rate, size } = flags
  const settings = {
    size,
    rate: rate ?? null,
    inFlight,
    producers,
    batch,
    compress: compress === true,
  }
  const what = {
    kind: 'produce',
    topic: flags.topic,
    settings,
    isInterrupted: signal.aborted,
    leftBehind: flags.clean ? null : run.leftBehind,
  } as const
  const lastFailure = run.lastError instanceof Error ? run.lastError.message : null
  await tellResult(io, flags.output, what, measured, lastFailure)
  return measured.failed === 0 ? ExitCode.OK : ExitCode.PARTIAL
}

class ProduceRun {
  readonly measured = new Measurement()
  readonly limits: string
  lastError: unknown = null
  /** All messages that were stored, including those that were not measured. */
  readonly leftBehind = { messages: 0, bytes: 0 }
  private readonly flags: ProduceFlags
  private readonly body: Buffer
  private readonly warmupMs: number
  private readonly durationMs: number | null
  private readonly stop = new AbortController()
  private readonly signal: AbortSignal
  private readonly quit = (): void => this.stop.abort()
  private begun = 0
  private taken = 0
  private failuresInRow = 0

  constructor(flags: ProduceFlags, signal: AbortSignal) {
    this.flags = flags
    this.warmupMs = readSpan('--warmup', flags.warmup)
    const duration = flags.duration ?? (flags.count === undefined ? DEFAULT_DURATION : undefined)
    this.durationMs = duration === undefined ? null : readSpan('--duration', duration)
    this.limits = duration === undefined ? ` of ${flags.count}` : ` (${duration})`
    // Random bytes cannot be compressed. A disk or broker that compresses would otherwise look faster than it is.
    this.body = randomBytes(flags.size)
    this.signal = signal
    signal.addEventListener('abort', this.quit)
    if (signal.aborted) this.quit()
  }

  async all(producers: readonly Producer[]): Promise<void> {
    const startMs = performance.now()
    const { rate, batch, inFlight } = this.flags
    const pace = rate === undefined ? null : new Pace(rate / batch, startMs)
    const timers = [
      longTimeout(() => this.measured.start(performance.now()), this.warmupMs),
      this.durationMs === null
        ? undefined
        : longTimeout(this.quit, this.warmupMs + this.durationMs),
    ]
    if (this.warmupMs === 0) this.measured.start(startMs)
    try {
      const lanes = producers.flatMap((producer) =>
        Array.from({ length: inFlight }, () => this.lane(producer, pace)),
      )
      await Promise.all(lanes)
    } finally {
      for (const timer of timers) timer?.cancel()
    }
  }

  end(): void {
    this.signal.removeEventListener('abort', this.quit)
  }

  stored(messages: number): void {
    this.leftBehind.messages += messages
    this.leftBehind.bytes += messages * this.flags.size
  }

  message(): Message {
    const { flags } = this
    const number = this.begun++
    const tag = flags.tag[number % Math.max(1, flags.tag.length)]
    return {
      topic: flags.topic,
      body: this.body,
      ...(tag === undefined ? {} : { tag }),
      ...(flags.keys ? { keys: `key-${number}` } : {}),
    }
  }

  /** Sends one message or batch after the other. Each producer has `--in-flight` lanes, which run at the same time. */
  private async lane(producer: Producer, pace: Pace | null): Promise<void> {
    const { batch, size } = this.flags
    let sentSinceTurn = 0
    while (!this.stop.signal.aborted) {
      const length = this.take(batch)
      if (length === 0) return
      const messages = Array.from({ length }, () => this.message())
      let fromMs = performance.now()
      if (pace !== null) {
        fromMs = pace.next()
        const waitMs = fromMs - performance.now()
        if (waitMs > 0) await sleep(waitMs, this.stop.signal)
        if (this.stop.signal.aborted) return
      }
      try {
        await (length === 1 ? producer.send(messages[0]!) : producer.send(messages))
        const nowMs = performance.now()
        this.failuresInRow = 0
        this.stored(length)
        if (this.measured.isStarted)
          this.measured.record(length, length * size, nowMs - fromMs, nowMs)
      } catch (error) {
        this.failed(error, length)
      }
      // Give timers a turn: fast answers could otherwise keep them from running.
      if (++sentSinceTurn % 64 === 0) await new Promise((resolve) => setImmediate(resolve))
    }
  }

  /**
   * Returns the number of messages for the next send. The last one has fewer when `--count` is not a multiple of
   * `--batch`.
   */
  private take(batch: number): number {
    const { count = Number.POSITIVE_INFINITY } = this.flags
    const length = Math.min(batch, count - this.taken)
    this.taken += length
    return length
  }

  private failed(error: unknown, messages: number): void {
    this.lastError = error
    this.failuresInRow += 1
    const code = error instanceof Error && 'code' in error ? String(error.code) : 'INTERNAL'
    if (this.measured.isStarted) this.measured.fail(messages, code)
    if (this.failuresInRow >= FAILURES_MAX) this.stop.abort()
  }
}

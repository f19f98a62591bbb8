import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { shellWord } from '@apogee/base'
import {
  type ClientLogger,
  type ConsumerOptions,
  type ReceivedMessage,
  RetryLater,
  type RocketMQ,
  type Subscription,
} from '@apogee/client'
import type { Timer } from '@apogee/env'
import { CliError, CliErrorCode, usageError } from '../../../cli/cli-error.ts'
import type { ConnectionFlags } from '../../../cli/context/connection.ts'
import { openClient } from '../../../cli/context/open-client.ts'
import { ExitCode } from '../../../cli/exit-codes.ts'
import type { CliIo } from '../../../cli/io.ts'
import { longTimeout } from '../../../cli/long-timeout.ts'
import { printableLine } from '../../../cli/output/printable.ts'
import { refusalHint } from '../../../cli/refusal-hint.ts'
import { runnable } from '../../../cli/runnable.ts'
import { readSpan, readStartPoint } from '../../../cli/time-expression.ts'
import type { MessageOutputFlags } from '../message-options.ts'
import { MessageWriter } from '../message-writer.ts'

export interface ConsumeFlags extends ConnectionFlags, MessageOutputFlags {
  readonly group: string
  readonly from: string
  readonly tag?: string
  readonly sql?: string
  readonly ordered?: boolean
  readonly broadcast?: boolean
  readonly max?: number
  readonly timeout?: string
}

/**
 * How many messages to fetch ahead. They are shown one after the other, so few are enough, and the other members of the
 * group get the rest.
 */
const PREFETCH_MESSAGES = 128

/**
 * Runs `apogee consume`. Returns 0, also after a signal. Rejects with CLI_TIMED_OUT when `--max` was not reached in time.
 */
export async function consume(
  io: CliIo,
  topics: readonly string[],
  flags: ConsumeFlags,
  signal: AbortSignal,
): Promise<number> {
  const options = consumerOptions(topics, flags, io.now())
  const idleMs = flags.timeout === undefined ? null : readSpan('--timeout', flags.timeout)
  const run = new ConsumeRun(io, new MessageWriter(io, flags), flags.max ?? null, idleMs, signal)
  const mq = await openClient(flags, io.environment, undefined, terminalLogger(io))
  // Keep the offsets of a broadcasting consumer in a new folder, so that each run begins at `--from`. The usual folder
  // may contain offsets of the last run, or of a service of the same group.
  const offsetStore = flags.broadcast ? mkdtempSync(join(tmpdir(), 'apogee-offsets-')) : undefined
  try {
    const place = offsetStore === undefined ? {} : { offsetStore }
    await run.consume(mq, { ...options, ...place }, flags.ordered === true)
  } finally {
    run.stop()
    await mq.close()
    if (offsetStore !== undefined) rmSync(offsetStore, { recursive: true, force: true })
  }
  run.checkCount()
  return ExitCode.OK
}

function consumerOptions(
  topics: readonly string[],
  flags: ConsumeFlags,
  nowMs: number,
): ConsumerOptions {
  const wanted: string | Subscription =
    flags.sql === undefined ? (flags.tag ?? '*') : { type: 'SQL92', expression: flags.sql }
  return {
    group: flags.group,
    subscriptions: Object.fromEntries(topics.map((topic) => [topic, wanted])),
    model: flags.broadcast ? 'broadcasting' : 'clustering',
    from: readFrom(flags.from, nowMs),
    prefetch: { messages: PREFETCH_MESSAGES },
  }
}

function readFrom(text: string, nowMs: number): NonNullable<ConsumerOptions['from']> {
  const start = readStartPoint('--from', text, nowMs)
  switch (start.kind) {
    case 'first':
    case 'last':
      return start.kind
    case 'time':
      return { timestamp: start.timeMs }
    default:
      throw usageError(
        '--from must be first, last or a time',
        'use `apogee tail` to start at an offset',
      )
  }
}

class ConsumeRun {
  private readonly io: CliIo
  private readonly writer: MessageWriter
  private readonly max: number | null
  private readonly idleMs: number | null
  private readonly end = new AbortController()
  private readonly quit: () => void
  private readonly signal: AbortSignal
  private idleTimer: Timer | undefined
  private shown = 0
  private isLate = false

  constructor(
    io: CliIo,
    writer: MessageWriter,
    max: number | null,
    idleMs: number | null,
    signal: AbortSignal,
  ) {
    this.io = io
    this.writer = writer
    this.max = max
    this.idleMs = idleMs
    this.signal = signal
    this.quit = () => this.end.abort()
    signal.addEventListener('abort', this.quit)
    if (signal.aborted) this.quit()
  }

  /**
   * Consumes until there are enough messages or a signal ends the run. Messages that were shown are acknowledged; the
   * others go back to the group.
   */
  async consume(mq: RocketMQ, options: ConsumerOptions, isOrdered: boolean): Promise<void> {
    const consumer = await mq.consumer(options)
    this.waitAgain()
    try {
      if (isOrdered) {
        await consumer.runOrdered((message) => this.showOrdered(message))
        await aborted(this.end.signal)
        return
      }
      for await (const message of consumer.messages({ signal: this.end.signal })) {
        if (!(await this.show(message))) break
        await message.ack()
        if (this.isEnough()) break
      }
    } finally {
      await consumer.close()
    }
  }

  stop(): void {
    this.writer.close()
    this.idleTimer?.cancel()
    this.signal.removeEventListener('abort', this.quit)
  }

  /** Throws CLI_TIMED_OUT when the run ended before it had `--max` messages, because none came for `--timeout`. */
  checkCount(): void {
    if (!this.isLate || this.max === null || this.shown >= this.max) return
    const text = `received ${this.shown} of ${this.max} messages, then none for ${this.idleMs} ms`
    throw new CliError(CliErrorCode.TIMED_OUT, text)
  }

  private async showOrdered(message: ReceivedMessage): Promise<void> {
    // RetryLater leaves the message in its place, and the queue pauses.
    if (this.end.signal.aborted || !(await this.show(message))) throw new RetryLater()
    if (this.isEnough()) this.end.abort()
  }

  /** Shows a message. Returns false when it was not shown, and so must not be acknowledged. */
  private async show(message: ReceivedMessage): Promise<boolean> {
    if (this.isEnough()) return false
    this.shown += 1
    await this.writer.write(message)
    if (this.io.out.closed.aborted) return false
    this.waitAgain()
    return true
  }

  private isEnough(): boolean {
    return this.max !== null && this.shown >= this.max
  }

  private waitAgain(): void {
    this.idleTimer?.cancel()
    if (this.idleMs === null) return
    this.idleTimer = longTimeout(() => {
      this.isLate = true
      this.end.abort()
    }, this.idleMs)
  }
}

function aborted(signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    if (signal.aborted) resolve()
    else signal.addEventListener('abort', () => resolve(), { once: true })
  })
}

/**
 * A logger that shows only why no message comes: a topic does not exist, no broker has the group, or a broker refuses to
 * give messages. Each reason is shown once.
 */
function terminalLogger(io: CliIo): ClientLogger {
  const told = new Set<string>()
  const silent = (): void => {}
  const tell = (text: string, hint = ''): void => {
    if (told.has(text)) return
    told.add(text)
    const more = hint === '' ? '' : `  hint: ${runnable(hint, io)}\n`
    void io.err.write(`apogee: ${text}\n${more}`)
  }
  const warn = (fields: object): void => {
    const field = (name: string): string =>
      printableLine(String((fields as Readonly<Record<string, unknown>>)[name]))
    switch (field('event')) {
      case 'topic_not_found':
        return tell(`topic ${field('topic')} does not exist yet; waiting for it`)
      case 'group_not_registered': {
        const hint = `\`apogee group create ${shellWord(field('group'))}\` creates it`
        return tell(`no broker has the group ${field('group')}; waiting for it`, hint)
      }
      case 'pull_refused':
        return tell(`cannot consume from ${field('address')}: ${field('remark')}; retrying`)
      case 'consumer_refused': {
        const message = printableLine((fields as { err: Error }).err.message)
        return tell(`${message} Retrying.`, refusalHint(message, io) ?? '')
      }
      default:
    }
  }
  return { debug: silent, info: silent, warn, error: warn }
}

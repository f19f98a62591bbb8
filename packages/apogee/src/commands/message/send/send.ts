import type { Producer, SendResult } from '@apogee/client'
import { CliError, CliErrorCode } from '../../../cli/cli-error.ts'
import { openClient } from '../../../cli/context/open-client.ts'
import { ExitCode } from '../../../cli/exit-codes.ts'
import type { CliIo } from '../../../cli/io.ts'
import { grouped, MessageProgress } from '../../../cli/output/message-progress.ts'
import { printableLine } from '../../../cli/output/printable.ts'
import { ReaderGone, throwIfInterrupted } from '../../../cli/session.ts'
import { readSpan } from '../../../cli/time-expression.ts'
import { MessageSource, type NumberedMessage } from './message-source.ts'
import type { SendFlags } from './send-flags.ts'
import { type Rest, SendLedger } from './send-ledger.ts'
import { sendOptionsOf } from './send-options.ts'
import { atLabel, fateOf, reportUnfinished } from './send-report.ts'

/** Returns the command as it was called, with some options changed. */
export type SameCommand = (changes: Readonly<Record<string, string | null>>) => string

/** One line of `-o json`: see docs/cli/send.schema.json. */
interface SentJson {
  /** Place among the stored messages, from 0. */
  readonly index: number
  /** Line in the input, from 1, or place in a JSON array; null when the whole input is one message. */
  readonly line: number | null
  readonly status: SendResult['status']
  readonly messageId: string
  readonly offsetMessageId: string
  readonly topic: string
  readonly brokerName: string
  readonly queueId: number
  readonly queueOffset: number
  readonly recallHandle: string | null
}

/** Time limit for counting the messages that were not sent. */
const COUNT_REST_MS = 1_000

/**
 * Runs `apogee send`. Writes results in the order of the messages. Sending ends with the first failure: the results of
 * sends that are under way are still written, and then the commands that send the rest.
 *
 * Returns 0 when all messages are stored, 5 when some were stored before a failure, else the exit code of the error.
 * Rejects when nothing can be sent at all, and when the only message of the run fails.
 */
export async function send(
  io: CliIo,
  topic: string,
  body: string | null,
  flags: SendFlags,
  sameCommand: SameCommand,
  signal: AbortSignal,
): Promise<number> {
  const timeoutMs = readSpan('--timeout', flags.timeout)
  const source = new MessageSource(io, body, flags, signal)
  try {
    // Read the first message before connecting, so that wrong options and wrong input are reported at once.
    const first = await source.next()
    throwIfInterrupted(signal)
    if (first === null) {
      await io.err.write('apogee: there are no messages in the input\n')
      return ExitCode.OK
    }
    const mq = await openClient(flags, io.environment)
    try {
      const producer = await mq.producer({
        timeoutMs,
        trace: flags.trace === true,
        ...(flags.group === undefined ? {} : { group: flags.group }),
      })
      const run = new SendRun(io, topic, flags, producer, source, signal)
      return await run.all(first, sameCommand)
    } finally {
      await mq.close()
    }
  } finally {
    source.close()
  }
}

type Outcome = { readonly result: SendResult } | { readonly error: unknown }

interface UnderWay {
  readonly from: NumberedMessage
  readonly outcome: Promise<Outcome>
}

class SendRun {
  private readonly io: CliIo
  private readonly topic: string
  private readonly flags: SendFlags
  private readonly producer: Producer
  private readonly source: MessageSource
  private readonly signal: AbortSignal
  private readonly isJson: boolean
  private readonly ledger: SendLedger
  private readonly progress: MessageProgress
  /** Sends under way, oldest first. */
  private readonly underWay: UnderWay[] = []
  private failure: { readonly error: unknown } | null = null
  private primaryHint: Promise<string | null> | null = null
  private isInputWrong = false
  private isAtEnd = false
  /** Number of the message whose sending has begun last. */
  private lastBegun: number | null = null

  constructor(
    io: CliIo,
    topic: string,
    flags: SendFlags,
    producer: Producer,
    source: MessageSource,
    signal: AbortSignal,
  ) {
    this.io = io
    this.topic = topic
    this.flags = flags
    this.producer = producer
    this.source = source
    this.signal = signal
    this.isJson = (flags.output ?? (io.out.isTerminal ? 'text' : 'json')) === 'json'
    this.ledger = new SendLedger(flags.count)
    this.progress = new MessageProgress(io, (count, perSecond) => {
      const part = source.bytes?.part() ?? null
      const percent = part === null ? '' : `, ${Math.floor(part * 100)}% of the input`
      return `${grouped(count)} sent, ${grouped(perSecond)}/s${percent}`
    })
  }

  async all(first: NumberedMessage, sameCommand: SameCommand): Promise<number> {
    try {
      let message: NumberedMessage | null = first
      while (message !== null) {
        await this.beginCopies(message)
        if (this.isOver) break
        message = await this.read()
      }
      while (this.underWay.length > 0) await this.settleOldest()
    } finally {
      this.progress.stop()
    }
    await this.tellBlankLines()
    return this.isAtEnd && this.failure === null ? ExitCode.OK : await this.unfinished(sameCommand)
  }

  private get isOver(): boolean {
    return this.failure !== null || this.signal.aborted
  }

  /** Reads the next message. Null at the end of the input, and when the next message is invalid. */
  private async read(): Promise<NumberedMessage | null> {
    try {
      const message = await this.source.next()
      // After a signal the input is cut off, and this is not its real end.
      this.isAtEnd = message === null && !this.signal.aborted
      return message
    } catch (error) {
      this.isInputWrong = true
      this.failure ??= { error }
      return null
    }
  }

  private async beginCopies(from: NumberedMessage): Promise<void> {
    // Messages that may be ordered are sent one after the other, so that none can overtake another that is being retried.
    const { original, shardingKey } = from.message
    const limit = shardingKey === undefined ? this.flags.inFlight : 1
    const isAhead = (other: UnderWay): boolean =>
      original !== undefined && other.from.message.original?.queueId === original.queueId
    for (let copy = 0; copy < this.flags.count; copy++) {
      while (this.underWay.length >= limit || this.underWay.some(isAhead)) await this.settleOldest()
      if (this.isOver) return
      this.underWay.push({ from, outcome: this.sendOne(from) })
      this.lastBegun = from.number
    }
  }

  private async sendOne({ message }: NumberedMessage): Promise<Outcome> {
    const { original: _original, shardingKey: _key, ...content } = message
    try {
      const options = sendOptionsOf(message, this.topic)
      return { result: await this.producer.send({ topic: this.topic, ...content }, options) }
    } catch (error) {
      if (error instanceof Error && error.message.endsWith('no writable queue')) {
        // The error of the send is reported in any case.
        this.primaryHint ??= primaryHintOf(this.io, this.flags).catch(() => null)
        const hint = await this.primaryHint
        if (hint !== null) error.message += `: this is a standby site; ${hint}`
      }
      return { error }
    }
  }

  private async settleOldest(): Promise<void> {
    const oldest = this.underWay.shift()
    if (oldest === undefined) return
    const { number, label } = oldest.from
    const outcome = await oldest.outcome
    if ('error' in outcome) {
      this.failure ??= { error: atLabel(label, outcome.error) }
      this.ledger.settled(number, fateOf(outcome.error))
      return
    }
    const index = this.ledger.stored
    this.ledger.settled(number, 'stored')
    await this.progress.countAndWrite(() => this.tell(index, number, outcome.result))
  }

  private async tell(index: number, line: number | null, result: SendResult): Promise<void> {
    const { queue, messageId, offsetMessageId, queueOffset, recallHandle, status } = result
    if (this.isJson) {
      const json: SentJson = {
        index,
        line,
        status,
        messageId,
        offsetMessageId,
        topic: queue.topic,
        brokerName: queue.brokerName,
        queueId: queue.queueId,
        queueOffset,
        recallHandle,
      }
      await this.io.out.write(`${JSON.stringify(json)}\n`)
      return
    }
    const { out } = this.io
    const color = status === 'SEND_OK' ? 'green' : 'yellow'
    const place = `${printableLine(queue.brokerName)}/${queue.queueId}:${queueOffset}`
    await out.write(`${out.style(color, status)} ${out.style('cyan', place)} ${messageId}\n`)
  }

  private async tellBlankLines(): Promise<void> {
    const { count, numbers } = this.source.blank
    if (count === 0 || this.flags.output === 'json') return
    const more = count > numbers.length ? `, and ${count - numbers.length} more` : ''
    const [subject, verb] = count === 1 ? ['line', 'is'] : ['lines', 'are']
    const list = `${numbers.join(', ')}${more}`
    await this.io.err.write(`apogee: ${subject} ${list} ${verb} blank and not sent\n`)
  }

  private async unfinished(sameCommand: SameCommand): Promise<number> {
    const { flags, ledger, source } = this
    const isOneMessage = source.lastNumber === null && flags.count === 1
    if (isOneMessage && ledger.stored === 1) return ExitCode.OK
    const error = this.failure?.error ?? interruption(this.signal)
    if (isOneMessage) throw error
    const rest = await this.unsentParts()
    const missing = ledger.missingCopies + rest.count * flags.count
    const hasStored = ledger.stored + ledger.unclear > 0
    const commands = (parts: readonly Rest[]): string[] =>
      parts.map(({ count, lines }) =>
        sameCommand({ count: count === 1 ? null : String(count), onlyLines: lines }),
      )
    const code = await reportUnfinished(this.io, error, flags.output === 'json', {
      stored: ledger.stored,
      unclear: ledger.unclear,
      notSent: rest.isAll ? missing : null,
      notSentMin: missing,
      // When nothing is stored, the user can repeat the original command.
      goOn: hasStored ? commands(ledger.missing(source.chosen, rest.next)) : [],
      repeatUnclear: commands(ledger.unclearParts(source.chosen)),
      isInputWrong: this.isInputWrong,
      isInputNeeded: source.bytes?.isInput === true,
    })
    return this.failure !== null && ledger.stored > 0 ? ExitCode.PARTIAL : code
  }

  /**
   * Counts the messages that were not begun, as far as the input can be read in time. `next` is the number of the first
   * one.
   */
  private async unsentParts(): Promise<{ count: number; isAll: boolean; next: number | null }> {
    const { lastBegun, source } = this
    const { lastNumber } = source
    if (this.isAtEnd || lastNumber === null) return { count: 0, isAll: true, next: null }
    const isPartRead = lastNumber !== lastBegun
    const later = this.signal.aborted
      ? { count: 0, isAll: false }
      : await source.countRest(COUNT_REST_MS)
    const count = later.count + (isPartRead ? 1 : 0)
    if (count === 0 && later.isAll) return { count, isAll: true, next: null }
    return { count, isAll: later.isAll, next: isPartRead ? lastNumber : lastNumber + 1 }
  }
}

/** Loads the admin module only after a failure, because loading it is slow. */
async function primaryHintOf(io: CliIo, flags: SendFlags): Promise<string | null> {
  const { openAdmin } = await import('../../../cli/context/open-admin.ts')
  const { primarySiteHint } = await import('@apogee/admin')
  await using admin = await openAdmin(flags, io.environment)
  return await primarySiteHint(admin.transport)
}

function interruption(signal: AbortSignal): unknown {
  if (!(signal.reason instanceof ReaderGone)) return signal.reason
  return new CliError(CliErrorCode.INTERRUPTED, 'standard output was closed', {
    exitCode: ExitCode.PARTIAL,
  })
}

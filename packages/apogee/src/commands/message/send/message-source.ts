// Reads the messages to send from an argument, a file or standard input.
import { decodeText } from '@apogee/base'
import { CliError, CliErrorCode } from '../../../cli/cli-error.ts'
import type { CliIo } from '../../../cli/io.ts'
import { printableLine } from '../../../cli/output/printable.ts'
import { CsvMessages } from './input/csv-messages.ts'
import { readCsv } from './input/csv-rows.ts'
import { JsonMessages } from './input/json-messages.ts'
import { jsonValues } from './input/json-values.ts'
import { LineRanges } from './input/line-ranges.ts'
import { inputError, type Outgoing, type SharedParts, wordsOf } from './input/message-members.ts'
import { BlankLines, type InputPart, textLines, withoutBlankLines } from './input/text-lines.ts'
import { ByteSource, decoded, encodingError } from './input/text-source.ts'
import { checkSendFlags, type SendFlags, sharedParts } from './send-flags.ts'

export interface NumberedMessage {
  /**
   * Number of the message for `--only-lines`: its line, or its place in a JSON array. Null when the whole input is one
   * message.
   */
  readonly number: number | null
  /** Name of the message in errors, such as `line 7`. Null when the whole input is one message. */
  readonly label: string | null
  readonly message: Outgoing
}

/**
 * Largest body that is read. It is above the default limit of all brokers (4 MiB), so that people see the broker's
 * error and not one of this program.
 */
const BODY_MAX_BYTES = 64 * 1024 * 1024

type Read = () => Outgoing

/** Reads the messages for one run of `apogee send`, one with each call of `next`. */
export class MessageSource {
  readonly blank: BlankLines = new BlankLines()
  /** Parts of the input that are to be sent. */
  readonly chosen: LineRanges
  /** Number of the part that was read last. */
  lastNumber: number | null = null
  readonly bytes: ByteSource | null
  private readonly body: string | null
  private readonly flags: SendFlags
  private readonly shared: SharedParts
  private readonly parts: AsyncGenerator<InputPart<Read>> | null
  private readonly warn: (text: string) => void
  private isWholeRead = false
  /** Whether reading has failed, after which the rest of the input is unknown. */
  private isBroken = false

  /** Checks the flags. Throws CLI_USAGE. */
  constructor(io: CliIo, body: string | null, flags: SendFlags, signal: AbortSignal) {
    checkSendFlags(io, body, flags)
    this.warn = (text) => void io.err.write(`apogee: ${printableLine(text)}\n`)
    this.body = body
    this.flags = flags
    this.shared = sharedParts(flags)
    this.chosen =
      flags.onlyLines === undefined
        ? LineRanges.ALL
        : LineRanges.parse('--only-lines', flags.onlyLines)
    this.bytes = body === null ? new ByteSource(io, flags.file, signal) : null
    this.parts = this.inParts()
  }

  /**
   * Reads the next message; null at the end. Throws CLI_FILE, CLI_USAGE, CLI_INPUT_INVALID with the number of the line.
   */
  async next(): Promise<NumberedMessage | null> {
    if (this.parts === null) return await this.whole()
    const part = await this.nextPart()
    if (part === null) return null
    return { number: part.number, label: part.label, message: part.value() }
  }

  /**
   * Counts the parts that were not read yet, for up to `timeoutMs`. `isAll` tells whether the end of the input was
   * reached.
   */
  async countRest(timeoutMs: number): Promise<{ count: number; isAll: boolean }> {
    let count = 0
    let isLate = false
    // Close the input after the time limit, since it may wait for more data forever.
    const timer = setTimeout(() => {
      isLate = true
      this.close()
    }, timeoutMs)
    try {
      while (this.parts !== null && !isLate && (await this.nextPart()) !== null) count += 1
      return { count, isAll: !isLate && !this.isBroken }
    } catch {
      // Do not report this error: the user needs the one that has ended sending.
      return { count, isAll: false }
    } finally {
      clearTimeout(timer)
    }
  }

  close(): void {
    this.bytes?.close()
  }

  private async nextPart(): Promise<InputPart<Read> | null> {
    for (;;) {
      const { done, value: part } = await this.partOrBroken()
      if (done === true || this.chosen.endsBefore(part.number)) return null
      if (!this.chosen.includes(part.number)) continue
      this.lastNumber = part.number
      return part
    }
  }

  private async partOrBroken(): Promise<IteratorResult<InputPart<Read>>> {
    try {
      return await this.parts!.next()
    } catch (error) {
      this.isBroken = true
      throw error
    }
  }

  private async whole(): Promise<NumberedMessage | null> {
    if (this.isWholeRead) return null
    this.isWholeRead = true
    const { bytes, flags, shared } = this
    const body = bytes === null ? Buffer.from(this.body!) : await wholeInput(bytes, flags.encoding)
    return { number: null, label: null, message: { ...shared, body } }
  }

  /** Splits the input into messages. Null when the whole input is one message. */
  private inParts(): AsyncGenerator<InputPart<Read>> | null {
    const { body, bytes, blank, flags, shared } = this
    if (!flags.lines && !flags.jsonLines && !flags.csv) return null
    const texts = bytes === null ? textOfWord(body!) : decoded(bytes.chunks(), flags.encoding)
    if (flags.csv) return this.csvParts(texts)
    const lines = textLines(texts)
    if (flags.jsonLines) {
      const messages = new JsonMessages(this.warn)
      return readBy(jsonValues(lines, blank), ({ label, value }) =>
        messages.message(label, value, shared),
      )
    }
    const separator = flags.keySeparator?.replace(/\\t/g, '\t')
    return readBy(withoutBlankLines(lines, blank), (line) => plainMessage(line, separator, shared))
  }

  private async *csvParts(texts: AsyncGenerator<string>): AsyncGenerator<InputPart<Read>> {
    const { blank, flags, shared } = this
    const isHeader = (columns: readonly string[]): boolean => CsvMessages.isHeader(columns, flags)
    const table = await readCsv(texts, flags.csvSeparator, isHeader, blank, this.warn)
    if (table === null) return
    const messages = new CsvMessages(table.columns, flags)
    for (const warning of messages.warnings()) this.warn(warning)
    yield* readBy(table.rows, ({ label, value }) => messages.message(label, value(), shared))
  }
}

async function* textOfWord(body: string): AsyncGenerator<string> {
  yield body
}

/**
 * Attaches the function that makes a message of a part. It is called only for parts that are sent, so that counting the
 * others cannot fail.
 */
async function* readBy<T>(
  parts: AsyncIterable<InputPart<T>>,
  read: (part: InputPart<T>) => Outgoing,
): AsyncGenerator<InputPart<Read>> {
  for await (const part of parts) yield { ...part, value: () => read(part) }
}

function plainMessage(
  { label, value }: InputPart<string>,
  keySeparator: string | undefined,
  shared: SharedParts,
): Outgoing {
  if (keySeparator === undefined) return { ...shared, body: Buffer.from(value) }
  const at = value.indexOf(keySeparator)
  const mark = JSON.stringify(keySeparator)
  if (at < 0) {
    throw inputError(
      label,
      `the key separator ${mark} is missing`,
      `to send a message without a key, start the line with ${mark}`,
    )
  }
  const body = value.slice(at + keySeparator.length)
  if (body === '') throw inputError(label, `no body after ${mark}`)
  const keys = wordsOf(value.slice(0, at))
  return { ...shared, body: Buffer.from(body), keys: keys.length === 0 ? shared.keys : keys }
}

async function wholeInput(bytes: ByteSource, encoding: string | undefined): Promise<Buffer> {
  const parts: Buffer[] = []
  for await (const chunk of bytes.chunks()) {
    if (bytes.readBytes > BODY_MAX_BYTES) {
      const text = `the body is longer than ${BODY_MAX_BYTES} bytes`
      throw new CliError(CliErrorCode.INPUT_INVALID, text)
    }
    parts.push(chunk)
  }
  const whole = Buffer.concat(parts)
  if (encoding === undefined) return whole
  try {
    return Buffer.from(decodeText(whole, { encoding }))
  } catch (error) {
    throw encodingError(error, encoding)
  }
}

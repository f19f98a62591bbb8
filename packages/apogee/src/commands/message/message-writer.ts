import type { BodyDecoder, DecodedBody } from '@apogee/console/decoding'
import type { CliIo } from '../../cli/io.ts'
import { grouped, MessageProgress } from '../../cli/output/message-progress.ts'
import { printableLine, printableText } from '../../cli/output/printable.ts'
import type { MessageOutputFlags } from './message-options.ts'
import { bodyLine, messageJson, type ShownMessage, shortTime } from './message-view.ts'
import { compileTemplate } from './template.ts'

/**
 * Writes messages one after the other, in the requested form. The constructor throws CLI_USAGE for a template with errors.
 */
export class MessageWriter {
  readonly isJson: boolean
  private readonly io: CliIo
  private readonly toText: (message: ShownMessage) => string
  /** Progress line; null when the messages go to a terminal, where they show the progress themselves. */
  private readonly progress: MessageProgress | null

  constructor(io: CliIo, flags: MessageOutputFlags, decoder: BodyDecoder | null = null) {
    this.io = io
    const { format, output } = flags
    this.isJson =
      format === undefined && (output ?? (io.out.isTerminal ? 'text' : 'json')) === 'json'
    if (format !== undefined) {
      const template = compileTemplate(format)
      this.toText = (message) => {
        const text = template(message)
        return io.out.isTerminal ? printableText(text) : text
      }
    } else if (this.isJson)
      this.toText = (message) => jsonLine(message, decoder?.decode(message.rawBody))
    else this.toText = (message) => this.line(message, decoder?.decode(message.rawBody))
    this.progress = io.out.isTerminal
      ? null
      : new MessageProgress(io, (count, perSecond) => {
          return `${grouped(count)} messages, ${grouped(perSecond)}/s`
        })
  }

  /** Writes a message. Waits while the reader is slow. */
  async write(message: ShownMessage): Promise<void> {
    const write = (): Promise<void> => this.io.out.write(`${this.toText(message)}\n`)
    await (this.progress === null ? write() : this.progress.countAndWrite(write))
  }

  /** Removes the progress line after the last message. */
  close(): void {
    this.progress?.stop()
  }

  private line(message: ShownMessage, decoded: DecodedBody | undefined): string {
    const { out } = this.io
    const { queue, queueOffset, tag, keys, storeTimestamp } = message
    const place = `${queue.brokerName}/${queue.queueId}:${queueOffset}`
    const parts = [
      out.style('dim', shortTime(storeTimestamp, this.io.now())),
      out.style('cyan', printableLine(place)),
      tag === null ? '' : out.style('green', `#${printableLine(tag)}`),
      keys.length === 0 ? '' : out.style('yellow', printableLine(keys.join(','))),
      decoded === undefined ? bodyLine(message.rawBody) : decodedLine(message.rawBody, decoded),
    ]
    return parts.filter((part) => part !== '').join(' ')
  }
}

function jsonLine(message: ShownMessage, body: DecodedBody | undefined): string {
  if (body === undefined) return JSON.stringify(messageJson(message))
  const decoded = { ...body, fields: Object.fromEntries(body.fields) }
  return JSON.stringify({ ...messageJson(message), decoded })
}

function decodedLine(body: Buffer, { error, fields, protobuf }: DecodedBody): string {
  if (error !== undefined)
    return `${bodyLine(body)} (${printableLine(error.message)} [${error.code}])`
  if (fields.length > 0)
    return printableLine(
      fields.map(([path, value]) => `${path}=${JSON.stringify(value) ?? ''}`).join(' '),
    )
  return protobuf === undefined ? bodyLine(body) : printableLine(JSON.stringify(protobuf))
}

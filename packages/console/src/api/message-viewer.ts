import type { FoundMessage } from '@apogee/admin'
import type { Clock } from '@apogee/env'
import { MessageConst } from '@apogee/protocol'
import { BodyDecoder } from '../decoding/body-decoder.ts'
import {
  type DecodedView,
  type DecodeInput,
  type MessageView,
  messageView,
  PREVIEW_BYTES,
} from './views.ts'

/** The decoding time of one call, after which its remaining bodies are skipped. */
export const DECODE_TIME_MAX_MS = 1000

/** Converts the messages of one call to views, and decodes their bodies if the call asks for it. */
export class MessageViewer {
  private readonly clock: Pick<Clock, 'monotonicMs'>
  private readonly decoder: BodyDecoder | undefined
  private spentMs = 0

  /** Throws ADMIN_USAGE. */
  constructor(clock: Pick<Clock, 'monotonicMs'>, input: DecodeInput | undefined) {
    const descriptorSet =
      input?.descriptorSet === undefined ? undefined : Buffer.from(input.descriptorSet, 'base64')
    this.clock = clock
    this.decoder = input && new BodyDecoder({ ...input, descriptorSet })
  }

  view<M extends FoundMessage>(
    message: M,
    bodyMax: number = PREVIEW_BYTES,
  ): ReturnType<typeof messageView<M>> & Pick<MessageView, 'deadLetterReason' | 'decoded'> {
    const deadLetterReason = message.properties.get(MessageConst.DEAD_LETTER_REASON)
    const view = { ...messageView(message, bodyMax), deadLetterReason }
    return this.decoder ? { ...view, decoded: this.decode(this.decoder, message, bodyMax) } : view
  }

  async page<Page extends { readonly results: readonly FoundMessage[] }>(
    page: Promise<Page>,
  ): Promise<Omit<Page, 'results'> & { results: MessageView[] }> {
    const { results, ...rest } = await page
    return { ...rest, results: results.map((message) => this.view(message)) }
  }

  private decode(decoder: BodyDecoder, message: FoundMessage, lengthMax: number): DecodedView {
    const startMs = this.clock.monotonicMs()
    const { error, fields, protobuf } =
      this.spentMs < DECODE_TIME_MAX_MS
        ? decoder.decode(message.body)
        : decoder.failure(
            'BODY_TIME_LIMIT',
            'decoding this page took too long; open the message or narrow the search',
          )
    const view = {
      protobuf: textOf(protobuf, lengthMax),
      fields: fields.map(([path, value]) => ({ path, text: textOf(value, lengthMax) })),
      error: error ?? null,
    }
    this.spentMs += this.clock.monotonicMs() - startMs
    return view
  }
}

function textOf(value: unknown, lengthMax: number): string | null {
  if (value === undefined) return null
  const text = typeof value === 'string' ? value : JSON.stringify(value)
  // A slice would keep the whole string in memory, so it is copied.
  return text.length > lengthMax ? `${Buffer.from(text.slice(0, lengthMax)).toString()}…` : text
}

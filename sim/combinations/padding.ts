// Makes the message objects of a case, and finds the largest size that a send accepts.
import { createHash } from 'node:crypto'
import { crc32 } from 'node:zlib'
import { Breach } from '@apogee/base/testing/breach'
import type { MessageObject } from './client-process.ts'
import type { Size } from './dimensions.ts'
import type { Content, Message } from './model.ts'

/** A record has 15 bits for the length of its properties. */
export const PROPERTIES_MAX = 32_767
const TEXT_BYTES_MAX = 100

export function objectOf(message: Message, topic: string): MessageObject {
  const { body, keys, properties, queueId, tag } = message
  const all = Object.entries({ TAGS: tag, KEYS: keys.join(' '), ...properties })
  return { topic, queueId, body: Buffer.from(body), properties: new Map(all) }
}

/** Returns a copy whose body has `size` bytes, or that has a property of this size. */
export function pad(message: MessageObject, part: Size['padded'], size: number): MessageObject {
  const properties = new Map(message.properties)
  if (part === 'properties')
    return { ...message, properties: properties.set('padding', 'x'.repeat(size)) }
  const noise = createHash('shake128', { outputLength: size }).digest()
  return { ...message, properties, body: noise }
}

export function contentOf({ body, properties }: MessageObject): Content {
  const { KEYS: keys = '', TAGS: tag = '', ...others } = Object.fromEntries(properties)
  const text = body.length > TEXT_BYTES_MAX ? `${body.length} bytes, ${crc32(body)}` : String(body)
  return { body: text, tag, keys: keys.split(' '), properties: others }
}

/** Searches downward from `max`, because the result is usually near it and a refused send is cheap. */
export async function largestAccepted(
  max: number,
  isAccepted: (size: number) => Promise<boolean>,
): Promise<number> {
  let refused = max + 1
  let accepted = max
  for (let step = 16; !(await isAccepted(accepted)); step *= 4) {
    if (accepted === 1) throw new Breach('refused: a send of any size')
    refused = accepted
    accepted = Math.max(1, accepted - step)
  }
  while (refused - accepted > 1) {
    const middle = (accepted + refused) >> 1
    if (await isAccepted(middle)) accepted = middle
    else refused = middle
  }
  return accepted
}

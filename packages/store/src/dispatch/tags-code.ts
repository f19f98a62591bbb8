import { javaHash, javaHashAscii } from '@apogee/base'
import { PropertySlot, type PropertySpans } from '@apogee/protocol'

/** Returns the hash of a record's tag, as its queue entry has it; 0 without a tag. */
export function tagsCodeOf(buffer: Buffer, spans: PropertySpans): number {
  if (!spans.has(PropertySlot.TAGS)) return 0
  const start = spans.start(PropertySlot.TAGS)
  const end = spans.end(PropertySlot.TAGS)
  return javaHashAscii(buffer, start, end) ?? javaHash(buffer.toString('utf8', start, end))
}

import { isMalformed } from '@apogee/base'
import { parseFastjson } from '@apogee/protocol'

/** A request body may have 50,000 JSON values, and a group can have 90. */
const BATCH_MAX = 500

/** Encodes a list of changes as one request body if a broker accepts that, and otherwise in batches. */
export function listBodies<T>(items: readonly T[], encode: (batch: T[]) => Buffer): Buffer[] {
  const whole = encode([...items])
  if (!isMalformed(parseFastjson(whole))) return [whole]
  return Array.from({ length: Math.ceil(items.length / BATCH_MAX) }, (_, index) =>
    encode(items.slice(index * BATCH_MAX, (index + 1) * BATCH_MAX)),
  )
}

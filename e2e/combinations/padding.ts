// Pads messages to the largest size that a send accepts, which it finds by sending to a topic that nobody reads.
import { ok } from 'node:assert/strict'
import { type Case, rowsOf } from '../../sim/combinations/dimensions.ts'
import type { Application, Outgoing, PublishOptions } from './application.ts'
import { MAX_MESSAGE_SIZE } from './bodies.ts'

const PROPERTIES_SIZE_MAX = 32_767
/** Compression and the headers of a batch add less than this to a body. */
const BODY_OVERHEAD_MAX = 2048

/** A search for a body is expensive, so the cases share it. */
const bodySizes = new Map<string, Promise<number>>()

/** The name of `probeTopic` must be as long as that of the real topic, because some properties contain it. */
export async function pad(
  names: Case,
  subjects: readonly Outgoing[],
  producer: Application,
  probeTopic: string,
): Promise<readonly Outgoing[]> {
  const { kind, size } = rowsOf(names)
  if (size.padded === undefined) return subjects
  const isBatch = kind.isBatch === true
  const isAccepted = async (all: readonly Outgoing[], options: PublishOptions): Promise<boolean> =>
    (await producer.publish(probeTopic, isBatch ? all : all.slice(-1), options)) === undefined
  if (size.padded === 'properties') {
    const padded = (bytes: number): Outgoing[] =>
      subjects.map((one) => ({
        ...one,
        properties: { ...one.properties, padding: 'x'.repeat(bytes) },
      }))
    return padded(await largest(0, PROPERTIES_SIZE_MAX, (bytes) => isAccepted(padded(bytes), kind)))
  }
  const padded = (body: number): Outgoing[] => subjects.map((one) => ({ ...one, body }))
  // The limit of a batch includes the properties of its entries.
  const key = isBatch ? `${names.producer} ${names.text}` : names.producer
  const refused = MAX_MESSAGE_SIZE / (isBatch ? subjects.length : 1) + 2
  const search =
    bodySizes.get(key) ??
    largest(refused - BODY_OVERHEAD_MAX, refused, (bytes) => isAccepted(padded(bytes), {}))
  bodySizes.set(key, search)
  return padded(await search)
}

/** Returns the largest accepted size between two bounds, having seen it accepted and the next one refused. */
async function largest(
  low: number,
  high: number,
  isAccepted: (bytes: number) => Promise<boolean>,
): Promise<number> {
  let [accepted, refused] = [low, high]
  while (refused - accepted > 1) {
    const middle = (accepted + refused) >> 1
    if (await isAccepted(middle)) accepted = middle
    else refused = middle
  }
  ok(accepted > low && refused < high, `the size limit is not between ${low} and ${high} bytes`)
  return accepted
}

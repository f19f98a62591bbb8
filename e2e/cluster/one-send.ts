// Sends a single message to one broker and returns the answer.
import { codes, type Keys, RawClient } from '../harness/raw-client.ts'

let number = 0

/**
 * Sends a message to queue 0 and returns the response code. `wait` is the property WAIT, which tells the broker whether
 * to wait for the disk and the slave.
 */
export async function sendOnce(address: string, topic: string, wait = true): Promise<number> {
  return (await sendWhole(address, topic, `single-${number++}`, wait)).code
}

export async function sendWhole(
  address: string,
  topic: string,
  body: string,
  wait = true,
  keys: Keys | null = null,
): Promise<{ code: number; remark: string; queueOffset: number }> {
  const client = await RawClient.connect(address)
  client.keys = keys
  const properties = `WAIT\u0001${wait}\u0002`
  const names = { a: 'single_producer', b: topic, c: 'TBW102', d: 4, e: 0, f: 0 }
  const rest = { g: Date.now(), h: 0, i: properties, j: 0, k: false, l: 0, m: false }
  try {
    const answer = await client.request(
      codes.sendMessageV2,
      { ...names, ...rest },
      Buffer.from(body),
    )
    const queueOffset = Number(answer.fields['queueOffset'] ?? -1)
    return { code: answer.code, remark: answer.remark ?? '', queueOffset }
  } finally {
    client.close()
  }
}

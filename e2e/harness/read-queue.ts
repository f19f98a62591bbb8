// Reads the messages of one broker over a plain socket. Unlike a client, this can read from a slave while the master runs.
import { codes, type Fields, type RawClient } from './raw-client.ts'
import { parseRecords, type StoredRecord } from './records.ts'

const PULL_SUSPEND = 2
const PULL_SUBSCRIPTION = 4
export const FOUND = 0
const NOT_FOUND = 19
const RETRY_AT_ONCE = 20
const REPEATS_MAX = 3

interface GroupQueue {
  group: string
  topic: string
  queueId: number
}

/** Returns the fields of a pull. With `suspendMs`, the broker waits so long for a message before it answers. */
export function pullFields(queue: GroupQueue, queueOffset: number, suspendMs = 0): Fields {
  const { group: consumerGroup, queueId, topic } = queue
  const names = { consumerGroup, topic, queueId, queueOffset, maxMsgNums: 32, commitOffset: 0 }
  const subscription = { subscription: '*', subVersion: 0, expressionType: 'TAG' }
  const sysFlag = suspendMs > 0 ? PULL_SUBSCRIPTION | PULL_SUSPEND : PULL_SUBSCRIPTION
  return { ...names, ...subscription, sysFlag, suspendTimeoutMillis: suspendMs }
}

/** Reads all messages of a queue, from offset 0 to the end that it has at the beginning of the call. */
export async function readQueue(client: RawClient, queue: GroupQueue): Promise<StoredRecord[]> {
  const { queueId, topic } = queue
  const name = `queue ${queueId} of ${topic}`
  const limit = await client.request(codes.maxOffset, { topic, queueId })
  if (limit.code !== 0) throw new Error(`maxOffset of ${name}: ${limit.code} ${limit.remark}`)
  const end = Number(limit.fields['offset'])
  const records: StoredRecord[] = []
  let repeats = 0
  for (let offset = 0; offset < end; ) {
    const { body, code, fields, remark } = await client.request(
      codes.pullMessage,
      pullFields(queue, offset),
    )
    const next = Number(fields['nextBeginOffset'])
    // A pull that has waited 3 s for its turn at the disk must be repeated, as clients do (ADR 25).
    if (code === RETRY_AT_ONCE && next === offset && repeats++ < REPEATS_MAX) continue
    const isExpected = code === FOUND || code === NOT_FOUND || code === RETRY_AT_ONCE
    if (!isExpected || !(next > offset)) {
      throw new Error(`pull of ${name} at ${offset} of ${end}: ${code} ${remark}`)
    }
    if (code === FOUND) records.push(...parseRecords(body))
    offset = next
  }
  return records
}

import { type Decoded, isMalformed } from '@apogee/base'
import { type BodyCodec, decodeBody, type MessageQueue, ResponseCode } from '@apogee/protocol'
import { type Answer, refuse } from '@apogee/remoting'
import type { TableFile } from '../persist/table-file.ts'

/** Decodes a body. Returns its value, or the answer that refuses it. */
export function bodyOf<T>(codec: BodyCodec<T>, body: Buffer): { value: T } | { refusal: Answer } {
  const value: Decoded<T> = decodeBody(codec, body)
  if (!isMalformed(value)) return { value }
  return { refusal: refuse(ResponseCode.SYSTEM_ERROR, `${value.code}: ${value.detail}`) }
}

/**
 * Resolves to `answer` once the changed tables are on disk. If one cannot be written, refuses with code 1: the change is in
 * force in memory, and the table will be written again later. In a Raft group, the next master may lack the change.
 */
export async function whenSaved(
  tables: readonly Pick<TableFile, 'name' | 'saveSoon'>[],
  answer: Answer,
): Promise<Answer> {
  const errors = await Promise.all(tables.map((table) => table.saveSoon()))
  const at = errors.findIndex((error) => error !== null)
  if (at === -1) return answer
  if (errors[at]!.code === 'LOG_NOT_DURABLE') {
    const remark = 'the change may not have reached the commit log and could be lost: repeat it'
    return refuse(ResponseCode.SYSTEM_ERROR, remark)
  }
  const remark = `the change took effect, but config/${tables[at]!.name}.json could not be written (the broker retries): ${errors[at]!.message}`
  return refuse(ResponseCode.SYSTEM_ERROR, remark)
}

/** A queue of this broker, in the form in which answers name it. */
export function messageQueue(topic: string, brokerName: string, queueId: number): MessageQueue {
  return { topic, brokerName, queueId }
}

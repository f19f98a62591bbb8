import {
  type BodyEntry,
  encodeBody,
  encodeHeader,
  GetConsumerStatusBody,
  GetConsumerStatusRequestHeader,
  type MessageQueue,
  RequestCode,
  ResponseCode,
} from '@apogee/protocol'
import { type Answer, refuse, success } from '@apogee/remoting'
import type { ClientChannel } from '../clients/client-channel.ts'
import type { ConsumerManager } from '../clients/consumer-manager.ts'
import { bodyOf } from '../peers/queries.ts'

const TIMEOUT_MS = 5000

/** Asks each client of a group, or a single one, for its offsets in its queues (GET_CONSUMER_STATUS_FROM_CLIENT, 221). */
export async function consumerStatus(
  consumers: ConsumerManager,
  header: GetConsumerStatusRequestHeader,
): Promise<Answer> {
  const { topic, group, clientAddr } = header
  const channels = consumers.get(group)?.directChannels() ?? []
  if (channels.length === 0) {
    const remark = `No Any Consumer online in the consumer group: [${group}]`
    return refuse(ResponseCode.SYSTEM_ERROR, remark)
  }
  const asked = channels.filter(({ clientId }) => !clientAddr?.trim() || clientId === clientAddr)
  const answers = await Promise.all(asked.map((channel) => ask(channel, topic, group)))
  const consumerTable = new Map<string, BodyEntry<MessageQueue, number>[]>()
  for (const [i, table] of answers.entries()) {
    if (table !== null) consumerTable.set(asked[i]!.clientId, table)
  }
  return success(encodeBody(GetConsumerStatusBody, { messageQueueTable: [], consumerTable }))
}

/** Resolves to `null` when the client does not answer, or when its answer cannot be read: the other clients still count. */
function ask(
  channel: ClientChannel,
  topic: string,
  group: string,
): Promise<BodyEntry<MessageQueue, number>[] | null> {
  const fields = encodeHeader(GetConsumerStatusRequestHeader, { topic, group })
  const code = RequestCode.GET_CONSUMER_STATUS_FROM_CLIENT
  return new Promise((resolve) => {
    channel.connection.request(code, fields, null, TIMEOUT_MS, (error, response) => {
      const body = error === null ? bodyOf(response!, GetConsumerStatusBody) : null
      resolve(body?.messageQueueTable ?? null)
    })
  })
}

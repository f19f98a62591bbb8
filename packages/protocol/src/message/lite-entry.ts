import { isLiteTopicName, liteQueueOf } from './lite-queue.ts'
import { MessageConst } from './message-const.ts'
import { parseProperties } from './properties.ts'
import type { RecordView } from './record.ts'

const PERCENT_SIGN = 0x25

/**
 * Returns the lite queue and the offset in it of a record that an Apache broker wrote; null for any other record. Apache
 * stores a lite message under its parent topic and lists it in both queues. Apogee stores it under the lite queue's name.
 */
export function apacheLiteEntry(
  buffer: Buffer,
  view: RecordView,
): { queueName: string; queueOffset: number } | null {
  if (buffer[view.topicStart] === PERCENT_SIGN) return null
  const properties = parseProperties(
    buffer.toString('utf8', view.propertiesStart, view.propertiesEnd),
  )
  const name = properties.get(MessageConst.LITE_TOPIC) ?? ''
  const offset = properties.get(MessageConst.INNER_MULTI_QUEUE_OFFSET) ?? ''
  const queueName = liteQueueOf(buffer.toString('utf8', view.topicStart, view.topicEnd), name)
  const isEntry =
    isLiteTopicName(name) &&
    /^\d{1,15}$/.test(offset) &&
    properties.get(MessageConst.INNER_MULTI_DISPATCH) === queueName
  return isEntry ? { queueName, queueOffset: Number(offset) } : null
}

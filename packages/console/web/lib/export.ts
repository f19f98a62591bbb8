import { call, type Message } from './api.ts'
import { bytesOf, textOf } from './body.ts'
import { csvOf } from './csv.ts'

/** Returns the body of a message, and reads it again when the message has only its beginning. */
export async function wholeBody(message: Message): Promise<string> {
  const { body, bodyBytes, brokerName, offsetMsgId } = message
  if (atob(body).length === bodyBytes) return body
  return (await call('search.at', { brokerName, offsetMsgId, bodyMax: bodyBytes })).body
}

export function download(name: string, parts: BlobPart[]): void {
  const link = document.createElement('a')
  link.href = URL.createObjectURL(new Blob(parts, { type: 'application/octet-stream' }))
  link.download = name
  link.click()
  setTimeout(() => URL.revokeObjectURL(link.href), 60_000)
}

/** Saves messages with their whole bodies. JSON lines have every text exactly as it is. */
export async function exportMessages(
  messages: readonly Message[],
  format: 'csv' | 'jsonl',
): Promise<void> {
  const records = []
  for (const message of messages) {
    const { brokerName, keys, msgId, properties, queueId, queueOffset, storeMs, tags, topic } =
      message
    const base64 = await wholeBody(message)
    const text = textOf(bytesOf(base64))
    const place = {
      storedAt: new Date(storeMs).toISOString(),
      topic,
      brokerName,
      queueId,
      queueOffset,
    }
    const body = { encoding: text === null ? 'base64' : 'utf-8', body: text ?? base64 }
    records.push({ ...place, messageId: msgId, tag: tags, keys, properties, ...body })
  }
  if (format === 'jsonl')
    return download(
      'messages.jsonl',
      records.map((one) => `${JSON.stringify(one)}\n`),
    )
  const rows = records.map((one) =>
    Object.values({ ...one, keys: one.keys.join(' '), properties: JSON.stringify(one.properties) }),
  )
  download('messages.csv', [csvOf([Object.keys(records[0] ?? {}), ...rows])])
}

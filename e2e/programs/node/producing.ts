// Programs for the changes in Apogee's own client.
import type { App } from './app.ts'

const SEND = { timeoutMs: 30_000 }

export async function unknownOptions(app: App): Promise<void> {
  const topic = await app.operator('topic', `${app.id}_orders`, 'last')
  const producer = await app.connect().producer({ group: app.id })
  const message = { topic, body: 'a', customer: 17 }
  await app.attempt(
    'an unknown field of a message',
    async () => (await producer.send(message, SEND)).status,
  )
  for (const option of [{ keepAlive: true }, { crl: 'revoked certificates' }]) {
    await app.attempt(`tls.${Object.keys(option)[0]}`, async () => {
      await app.connect({ tls: { servername: 'broker', ...option } }).close()
      return 'accepted'
    })
  }
}

/** The two keys map to different masters. A producer starts after one of them has stopped. */
export async function orderedSendToStoppedMaster(app: App): Promise<void> {
  const topic = await app.operator('topic', `${app.id}_orders`, 'all')
  const sendBoth = async (when: string): Promise<void> => {
    const producer = await app.connect().producer({ group: app.id })
    for (const shardingKey of ['a', 'b']) {
      await app.attempt(`key ${shardingKey} ${when}`, async () => {
        return (await producer.send({ topic, body: 'step' }, { ...SEND, shardingKey })).queue
          .brokerName
      })
    }
  }
  await sendBoth('before')
  await app.operator('stopMaster')
  await sendBoth('afterward')
}

// A raw consumer that reads new messages and commits its position, in either protocol.
import { RawClient } from '../../e2e/harness/raw-client.ts'
import { BENCH_PASSWORD } from './frames.ts'
import { jetStreamRequest, NATS_STREAM, NatsSocket } from './nats-socket.ts'
import type { LoadOptions } from './options.ts'
import { PullConnection } from './pull-connection.ts'

const PULL_BATCH_MAX = 32
/** One NATS acknowledgement covers this many messages, as a committed offset does. */
const MESSAGES_PER_ACK = 1000

/** Starts the consumer of `options.group`, which runs until the process exits. */
export function consumeAsGroup(options: LoadOptions, onMessage: () => void): Promise<void> {
  return (options.protocol === 'nats' ? consumeNats : consumeRemoting)(options, onMessage)
}

async function consumeRemoting(options: LoadOptions, onMessage: () => void): Promise<void> {
  const { host, port, topic, user } = options
  const client = await RawClient.connect(`${host}:${port}`)
  if (user !== '') client.keys = { accessKey: user, secretKey: BENCH_PASSWORD }
  const queues: { queueId: number; offset: number }[] = []
  for (let queueId = 0; queueId < options.queues; queueId++) {
    queues.push({ queueId, offset: await client.maxOffset(topic, queueId) })
  }
  client.close()
  const connection = new PullConnection(
    { ...options, queues, batchMax: PULL_BATCH_MAX, commits: true },
    { record: onMessage, wantsMore: () => true },
  )
  await connection.start()
}

async function consumeNats(options: LoadOptions, onMessage: () => void): Promise<void> {
  let seen = 0
  const socket = new NatsSocket({
    message: (buffer, at) => {
      onMessage()
      if (++seen % MESSAGES_PER_ACK !== 0) return
      const replyAt = buffer.lastIndexOf('$JS.ACK.', at)
      const reply = buffer.toString('latin1', replyAt, buffer.indexOf(' ', replyAt))
      socket.write(`PUB ${reply} 0\r\n\r\n`)
    },
    closed: (error) => {
      throw error ?? new Error('the server closed the connection of the consumer')
    },
  })
  await socket.open(options)
  const name = `${options.group}_${process.pid}`
  await jetStreamRequest(options, `CONSUMER.CREATE.${NATS_STREAM}.${name}`, {
    stream_name: NATS_STREAM,
    config: {
      durable_name: name,
      deliver_subject: socket.inbox,
      deliver_policy: 'new',
      ack_policy: 'all',
      max_ack_pending: -1,
      // Removes the consumer of a load that was restarted (nanoseconds).
      inactive_threshold: 5e9,
      // The position is replicated in memory, so that NATS does not sync for each delivery.
      mem_storage: true,
    },
  })
}

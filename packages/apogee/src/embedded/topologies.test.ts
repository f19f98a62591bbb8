import { deepEqual } from 'node:assert/strict'
import { test } from 'node:test'
import { RocketMQ } from '@apogee/client'
import { startCluster } from './start-cluster.ts'

for (const mode of ['single', 'multi-master', 'async-replica', 'sync-replica', 'raft'] as const) {
  test(`a consumer receives every message that was sent in the mode ${mode}`, async () => {
    await using cluster = await startCluster({ mode, topics: { orders: 2 } })
    await using mq = new RocketMQ({ nameservers: cluster.nameservers })
    const producer = await mq.producer()
    const sent = Array.from({ length: 8 }, (_, number) => `order ${number}`)
    for (const body of sent) await producer.send({ topic: 'orders', body })

    const subscriptions = { orders: '*' }
    const consumer = await mq.consumer({ group: 'billing', subscriptions, from: 'first' })
    const received: string[] = []
    void consumer.run((message) => void received.push(message.body.toString()))
    await cluster.waitFor(() => received.length >= sent.length, { timeoutMs: 60_000 })
    deepEqual(received.toSorted(), sent)
  })
}

import { ok } from 'node:assert/strict'
import { test } from 'node:test'
import { sleep } from '@apogee/env'
import type { SimDisk } from '@apogee/env/sim'
import { startClient } from './clients.ts'
import { Cluster, consumerHost } from './cluster.ts'

const SERVERS = {
  shape: 'dledger',
  brokers: 3,
  fileSize: 1 << 20,
  messageMax: 100_000,
  hasNames: false,
} as const

/** `gapMs`: the time to notice the fault and to change the leader. A full disk must not cost an election timeout. */
const FAULTS = {
  fills: { gapMs: 600, begin: (disk: SimDisk) => disk.setCapacity(disk.used) },
  hangs: {
    gapMs: 7500,
    begin: (disk: SimDisk) =>
      disk.faults.failWhen(({ kind }) => kind !== 'read', { stallMs: 60_000 }),
  },
}
/** How long a new leader waits for a follower before it commits with the witness. */
const WITNESS_WAIT_MS = 1000

for (const [name, { begin, gapMs }] of Object.entries(FAULTS)) {
  for (const hasWitness of [false, true]) {
    test(`a pull consumer leaves a leader whose disk ${name}${hasWitness ? ', with a witness' : ''}`, async (t) => {
      const cluster = new Cluster({ ...SERVERS, faults: [], seed: 1, hasWitness })
      const { clock } = cluster.world
      cluster.start()
      await cluster.until(() => cluster.masters.length > 0)
      await cluster.pass(1000)
      await cluster.settle(cluster.admin.topics.create('orders', { queues: 2 }))
      const sender = startClient(cluster, '10.0.2.1').mq
      const { mq } = startClient(cluster, consumerHost(0))
      t.after(() => cluster.settle(Promise.all([sender.close(), mq.close()]), 60_000))
      const producer = await cluster.settle(sender.producer())
      const options = { group: 'g', subscriptions: { orders: '*' }, mode: 'pull' } as const
      const consumer = await cluster.settle(mq.consumer(options))
      const receivedMs: number[] = []
      void consumer.run(() => void receivedMs.push(clock.monotonicMs()))
      const endMs = clock.monotonicMs() + 15_000
      const produce = async (): Promise<void> => {
        while (clock.monotonicMs() < endMs) {
          await Promise.allSettled([producer.send({ topic: 'orders', body: 'x'.repeat(1000) })])
          await sleep(clock, 100)
        }
      }
      const produced = produce()
      await cluster.pass(2000)
      begin(cluster.masters[0]!.host.disk)
      await cluster.settle(produced, 30_000)
      const gaps = receivedMs.map((atMs, i) => (receivedMs[i + 1] ?? endMs) - atMs)
      const longestMs = Math.round(Math.max(...gaps))
      t.diagnostic(`longest pause: ${longestMs} ms`)
      const limitMs = gapMs + (hasWitness ? WITNESS_WAIT_MS : 0)
      ok(receivedMs.length > 20 && longestMs < limitMs, `no message for ${longestMs} ms`)
    })
  }
}

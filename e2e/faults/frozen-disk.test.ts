// Freezes the file system of a broker. Writes wait, and all other requests are served.
import { deepEqual, equal } from 'node:assert/strict'
import { describe, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { codes, createTopic, RawClient } from '../harness/raw-client.ts'
import { History } from '../kill/history.ts'
import { queues, readAll, topic } from '../kill/load.ts'
import { FaultBroker } from './fault-broker.ts'
import { SteadySender } from './steady-sender.ts'
import { fileSystems, LoopVolume } from './volume.ts'

/** Longer than the intervals of checkpoints and of saving offsets. */
const FROZEN_SECONDS = 7
const DELETE_TOPIC_IN_BROKER = 215
const SHAPE = {
  connections: 2,
  inFlightPerConnection: 8,
  bodySize: 1000,
  pauseMs: 1,
  refusedPauseMs: 100,
}

describe('a frozen disk', { concurrency: true }, () => {
  for (const fileSystem of fileSystems) {
    test(`${fileSystem}: a backlog is served while the file system is frozen`, async (t) => {
      const volume = await LoopVolume.create(fileSystem, 320)
      const broker = await FaultBroker.prepare(volume.path, {})
      t.after(() => broker.dispose().then(() => volume.dispose()))
      const { running } = await broker.start()
      await createTopic(broker.brokerAddr, topic, queues)
      const history = new History()
      const send = async (firstId: number, during: () => Promise<void>): Promise<void> => {
        const sender = new SteadySender({ history, firstId, ...SHAPE })
        await sender.start(broker.brokerAddr)
        try {
          await sender.waitForAcknowledged(200, 30_000)
          await during()
          await sender.waitForAcknowledged(200, 30_000)
        } finally {
          await sender.stop()
        }
      }
      await send(0, async () => {})
      // After a restart the backlog is not in memory, so its reads need a thread of the pool.
      await running.stop()
      await broker.start()
      const client = await RawClient.connect(broker.brokerAddr)
      await client.createTopic('deleted', 1)
      await client.request(codes.createGroup, {}, Buffer.from('{"groupName":"g"}'))
      const reads = async (): Promise<void> => {
        client.send(DELETE_TOPIC_IN_BROKER, { topic: 'deleted' }, Buffer.alloc(0), () => {})
        for (let second = 0; second < FROZEN_SECONDS; second++) {
          const offset = { consumerGroup: 'g', topic, queueId: 0, commitOffset: second }
          equal((await client.request(codes.updateConsumerOffset, offset)).code, 0)
          await sleep(1000)
        }
        deepEqual(history.judge(await readAll(broker.brokerAddr)), [])
      }
      await send(1_000_000, () => volume.whileFrozen(reads))
      deepEqual(history.judge(await readAll(broker.brokerAddr)), [])
    })
  }
})

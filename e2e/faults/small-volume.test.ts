import { equal, match, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { createTopic, RawClient } from '../harness/raw-client.ts'
import { History } from '../kill/history.ts'
import { queues, topic } from '../kill/load.ts'
import { FaultBroker } from './fault-broker.ts'
import { SteadySender } from './steady-sender.ts'
import { MemoryVolume } from './volume.ts'

const VOLUME_MIB = 100
const BODY_SIZE = 128 * 1024
const WAIT_MS = 120_000
const DELETE_EXPIRED_COMMITLOG = 329
const SIZES = [
  'mappedFileSizeCommitLog',
  'mappedFileSizeConsumeQueue',
  'maxHashSlotNum',
  'maxIndexNum',
]

test('without configured file sizes, retention frees a small volume, also after a restart', async (t) => {
  const volume = await MemoryVolume.create(VOLUME_MIB)
  const broker = await FaultBroker.prepare(volume.path, { cleanFileForciblyEnable: true })
  t.after(async () => {
    await broker.dispose()
    await volume.dispose()
  })
  for (const key of SIZES) Reflect.deleteProperty(broker.conf, key)

  let firstId = 0
  for (const attempt of ['first start', 'restart']) {
    const { running } = await broker.start()
    await createTopic(broker.brokerAddr, topic, queues)
    const load = { connections: 1, inFlightPerConnection: 2, bodySize: BODY_SIZE }
    const pauses = { pauseMs: 0, refusedPauseMs: 20 }
    const sender = new SteadySender({ history: new History(), firstId, ...load, ...pauses })
    await sender.start(broker.brokerAddr)
    await sender.waitForRefused(1, WAIT_MS)
    // The first periodic retention pass is a minute away.
    const operator = await RawClient.connect(broker.brokerAddr)
    equal((await operator.request(DELETE_EXPIRED_COMMITLOG, {})).code, 0)
    operator.close()
    await sender.waitForAcknowledged(10, WAIT_MS)
    await sender.stop()
    firstId = sender.nextId
    equal((await running.stop()).code, 0, attempt)
  }
  match(broker.logText(), /file_sizes_chosen/)
  ok(!broker.logText().includes('volume_too_small'))
})

// With forceVerifyPropCRC, Apache's recovery ends the log at the first record whose trailer is missing or wrong.
import { test } from 'node:test'
import { startApache } from '../harness/apache.ts'
import { startApogee } from '../harness/apogee.ts'
import { freePorts, temporaryFolder } from '../harness/processes.ts'
import { createGroup, createTopic, RawClient } from '../harness/raw-client.ts'
import { delayedTopic, Estate, group, Owner, queues, topic } from './phase.ts'

const sizes = { mappedFileSizeCommitLog: 4 << 20, maxHashSlotNum: 5000, maxIndexNum: 20_000 }
const verifying = { ...sizes, enabledAppendPropCRC: true, forceVerifyPropCRC: true }

test('Apache and Apogee verify the trailers of each other', { timeout: 600_000 }, async () => {
  const dir = temporaryFolder('trailers')
  const ports = { namesrv: await freePorts(1), broker: (await freePorts(4)) + 2 }
  const estate = new Estate()
  for (const start of [startApogee, startApache, startApogee]) {
    const target = await start({
      dir,
      ports,
      brokerConf: start === startApache ? verifying : sizes,
    })
    try {
      if (estate.phase === 0) {
        await createTopic(target.brokerAddr, topic, queues)
        await createTopic(target.brokerAddr, delayedTopic, 1)
        await createGroup(target.brokerAddr, group)
      }
      const client = await RawClient.connect(target.brokerAddr)
      const owner = new Owner(client, estate)
      await owner.checkAll()
      await owner.write()
      await owner.checkAll()
      client.close()
    } finally {
      await target.stop()
    }
  }
})

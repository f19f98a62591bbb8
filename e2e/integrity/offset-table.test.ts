// Valid committed offsets survive a repair or an edit of the offset table.
import { equal } from 'node:assert/strict'
import { readFileSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import type { BrokerNode } from '../harness/broker-node.ts'
import { createGroup } from '../harness/raw-client.ts'
import { until } from '../harness/until.ts'
import {
  commit,
  committed,
  deleteTopic,
  eventually,
  GROUP,
  labels,
  Site,
  TOPIC,
  WAIT_MS,
} from './site.ts'

const tableOf = ({ storeDir }: BrokerNode): string => join(storeDir, 'config/consumerOffset.json')

async function withRecreatedTopic(
  t: TestContext,
  topology: 'masters' | 'async-replica',
): Promise<Site> {
  const site = await Site.start(t, topology, { flushConsumerOffsetInterval: 100 })
  await site.send(labels('deleted', 2))
  await deleteTopic(site.cluster.master)
  await site.cluster.createTopic(TOPIC, 1)
  await site.send(labels('order', 80))
  return site
}

test('a new group keeps its offset on a recreated topic when the table is repaired from a slave that was down', async (t) => {
  const site = await withRecreatedTopic(t, 'async-replica')
  const { master, slave } = site.cluster
  await commit(master, 10)
  await eventually(async () => equal(await committed(slave), 10))
  await slave.stop()
  await createGroup(master.address, 'audit')
  await commit(master, 40, 'audit')
  const table = tableOf(master)
  await until('the offset is saved', WAIT_MS, () => readFileSync(table).includes('@audit'))
  await commit(master, 11)
  await master.stop()
  writeFileSync(table, Buffer.alloc(statSync(table).size))

  await slave.start()
  await master.start()
  equal(await committed(master, 'audit'), 40)
})

test('a hand-written offset table applies to a recreated topic', async (t) => {
  const site = await withRecreatedTopic(t, 'masters')
  const { master } = site.cluster
  await commit(master, 20)
  await master.stop()
  writeFileSync(tableOf(master), `{"offsetTable":{"${TOPIC}@${GROUP}":{"0":75}}}`)

  for (let starts = 0; starts < 2; starts++) {
    await master.start()
    equal(await committed(master), 75)
    await master.stop()
  }
})

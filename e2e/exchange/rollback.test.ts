// Apache's broker runs on Apogee's stores for a while, and stores no message.
import { deepEqual, equal } from 'node:assert/strict'
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { describe, test } from 'node:test'
import { RequestCode } from '@apogee/protocol'
import type { BrokerNode } from '../harness/broker-node.ts'
import { createGroup, createTopic } from '../harness/raw-client.ts'
import {
  commit,
  committed,
  deleteTopic,
  eventually,
  findings,
  GROUP,
  labels,
  remove,
  request,
  Site,
  served,
  TOPIC,
} from '../integrity/site.ts'

const TOPICS = RequestCode.GET_ALL_TOPIC_CONFIG
const GROUPS = RequestCode.GET_ALL_SUBSCRIPTIONGROUP_CONFIG
/** Apache's slave learns of its master at a registration, every 30 s, and copies the topics up to a minute later. */
const SLAVE_WAIT_MS = 150_000
const KEPT = labels('kept', 3)

async function runOn(site: Site, product: 'apogee' | '4.9' | '5.5'): Promise<void> {
  for (const node of site.cluster.nodes) {
    node.kind = product === 'apogee' ? 'apogee' : 'apache'
    if (product !== 'apogee') node.apacheVersion = product
  }
  await (product === 'apogee' ? site.start() : site.cluster.startNodes())
}

async function lists(node: BrokerNode, code: number, name: string): Promise<boolean> {
  return (await request(node, code, {})).body.includes(`"${name}"`)
}

async function assertNothingReported({ cluster }: Site): Promise<void> {
  for (const node of cluster.nodes) {
    deepEqual(await findings(node), { repaired: [], unrepaired: [] })
    const files = readdirSync(join(node.storeDir, 'config'))
    deepEqual(
      files.filter((name) => /rejected|damaged/.test(name)),
      [],
    )
  }
}

describe('after a rollback', { concurrency: 2 }, () => {
  for (const version of ['4.9', '5.5'] as const) {
    for (const topology of ['masters', 'async-replica'] as const) {
      test(`the topics and groups that Apache ${version} has deleted stay deleted (${topology})`, async (t) => {
        const site = await Site.start(t, topology)
        const { cluster } = site
        const { master, nodes } = cluster
        for (const topic of ['deleted', 'kept']) await cluster.createTopic(topic, 1)
        await site.send(KEPT, 'kept')
        for (const topic of ['deleted', TOPIC]) await site.send(labels('old', 20), topic)
        await createGroup(master.address, 'retired')
        await commit(master, 15)
        for (const node of nodes) await eventually(async () => equal(await committed(node), 15))
        await site.stop()

        await runOn(site, version)
        for (const topic of ['deleted', TOPIC]) await deleteTopic(master, topic)
        await createTopic(master.address, TOPIC, 1)
        const group = { groupName: 'retired', cleanOffset: true }
        equal((await request(master, RequestCode.DELETE_SUBSCRIPTIONGROUP, group)).code, 0)
        // The slave of RocketMQ 5 copies the tables only once a minute, so it keeps the topic in its table.
        for (const node of version === '4.9' ? nodes : [])
          await eventually(async () => equal(await lists(node, TOPICS, 'deleted'), false))
        await site.stop()

        // The second start rebuilds the queues from the log, which still has the deleted messages.
        for (const isFirst of [true, false]) {
          await runOn(site, 'apogee')
          for (const node of nodes) {
            await eventually(async () => {
              equal(await lists(node, TOPICS, 'deleted'), false)
              deepEqual([await served(node), await served(node, 'kept')], [[], KEPT])
              equal((await committed(node, GROUP)) <= 0, true)
            })
          }
          equal(await lists(master, GROUPS, 'retired'), false)
          if (!isFirst) break
          await assertNothingReported(site)
          await site.stop()
          for (const node of nodes) remove(node, 'consumequeue')
        }
        deepEqual(await site.send(['new']), [0])
        for (const node of nodes)
          await eventually(async () => deepEqual(await served(node), ['new']))
      })
    }

    test(`the intact tables of an Apache ${version} pair are not reported at its second migration`, async (t) => {
      const site = await Site.prepare(t, 'async-replica', { flushDelayOffsetInterval: 100 })
      const { master, slave } = site.cluster
      const sent: string[] = []
      for (const product of [version, 'apogee', version, 'apogee'] as const) {
        await runOn(site, product)
        if (sent.length === 0) {
          await site.cluster.createTopic(TOPIC, 1)
          await createGroup(master.address, GROUP)
        }
        sent.push(`order-${sent.length}`)
        await site.send(sent.slice(-1))
        await commit(master, sent.length)
        await eventually(async () => deepEqual(await served(slave), sent), 100, SLAVE_WAIT_MS)
        if (product !== '5.5')
          await eventually(async () => equal(await committed(slave), sent.length))
        if (product === 'apogee') await assertNothingReported(site)
        await site.stop()
      }
    })
  }
})

import { deepEqual, equal, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { removeTree } from '@apogee/store'
import type { BrokerNode } from '../replication/slave/testing/cluster-world.ts'
import { ReplicaPair } from '../replication/testing/replica-pair.ts'
import { ROOT, read, write } from '../replication/testing/table-damage.ts'

const QUEUES = `${ROOT}/consumequeue`
const OLD = ['old0', 'old1']

/** Returns a stopped pair with two messages in each topic. */
async function stoppedPair(): Promise<ReplicaPair> {
  const pair = await new ReplicaPair(99).start()
  const { cluster, master } = pair
  for (const topic of ['deleted', 'kept', 'orders']) {
    await cluster.createTopic(master, topic)
    await cluster.fill(master, topic, OLD.length)
  }
  await cluster.commit(master, 'g', 'orders', 1)
  await cluster.pass(12_000)
  await pair.stop()
  return pair
}

function save(node: BrokerNode, table: string, change: (text: string) => string): void {
  const path = `${ROOT}/config/${table}.json`
  const before = read(node, path)
  write(node, `${path}.bak`, before)
  write(node, path, Buffer.from(`${change(before.toString())} `))
}

/** Changes the files as a run of Apache's broker does. Only RocketMQ 5 changes the checkpoint without storing a message. */
function runApache(node: BrokerNode, major: 4 | 5, without = ''): void {
  write(node, `${ROOT}/lock`, Buffer.from('lock by Apogee\n'))
  if (major === 5) node.simHost.disk.remove(`${ROOT}/apogee.checkpoint`)
  const row = new RegExp(`"${without}":\\s*\\{.*?"writeQueueNums".*?\\},`, 's')
  save(node, 'topics', (text) => text.replace(row, ''))
}

function removeQueues(
  { simHost: { disk } }: BrokerNode,
  topic: string,
  leavesFolder: boolean,
): void {
  removeTree(disk, `${QUEUES}/${topic}`)
  if (leavesFolder) disk.makeFolder(`${QUEUES}/${topic}`)
}

const removeOffsets = (node: BrokerNode): void =>
  save(node, 'consumerOffset', () => '{"offsetTable":{}}')

for (const major of [4, 5] as const) {
  test(`topics that RocketMQ ${major} has deleted or recreated stay empty on both brokers, also after a rebuild`, async () => {
    const pair = await stoppedPair()
    const { cluster, master, slave } = pair
    for (const node of [master, slave]) runApache(node, major, 'deleted')
    for (const topic of ['deleted', 'orders']) removeQueues(master, topic, major === 4)
    if (major === 5) removeOffsets(master)
    for (let starts = 0; starts < 2; starts++) {
      for (const node of [master, slave]) await node.start()
      await cluster.pass(12_000)
      for (const node of [master, slave]) {
        const { offsets, store, topics } = node.services
        equal(topics.select('deleted'), undefined)
        equal(store.maxOffset('orders', 0), 0)
        ok(offsets.queryOffset('g', 'orders', 0) <= 0)
        deepEqual(await cluster.allTexts(node, 'kept'), OLD)
        deepEqual(store.damageReport.open, [])
      }
      await pair.stop()
      for (const { simHost } of [master, slave]) removeTree(simHost.disk, QUEUES)
    }
  })
}

const NO_DELETIONS: Readonly<Record<string, (master: BrokerNode) => void>> = {
  'has run without the log': (master) => {
    removeOffsets(master)
    for (const topic of ['deleted', 'kept', 'orders']) removeQueues(master, topic, true)
  },
  'has stored messages without the log': (master) => {
    removeOffsets(master)
    removeQueues(master, 'orders', true)
  },
  'has run without the queues of a consumed topic': (master) =>
    removeQueues(master, 'orders', false),
  'has crashed before it wrote a queue': (master) => {
    removeOffsets(master)
    removeQueues(master, 'orders', false)
    write(master, `${ROOT}/abort`, Buffer.alloc(0))
  },
  'has run without the tables and the queues': (master) => {
    runApache(master, 5, 'orders')
    removeTree(master.simHost.disk, QUEUES)
    for (const name of ['identity.json', 'identity.json.bak'])
      master.simHost.disk.remove(`${ROOT}/config/${name}`)
  },
}

for (const [what, change] of Object.entries(NO_DELETIONS)) {
  test(`a topic keeps its messages after Apache's broker ${what}`, async () => {
    const { cluster, master } = await stoppedPair()
    runApache(master, 5)
    change(master)
    await master.start()
    deepEqual(await cluster.allTexts(master, 'orders'), OLD)
    await master.stop()
  })
}

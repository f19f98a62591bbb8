import { deepEqual, equal, ok, rejects } from 'node:assert/strict'
import { test } from 'node:test'
import { DeleteSubscriptionGroupRequestHeader, RequestCode } from '@apogee/protocol'
import { Stores } from '../replication/raft/testing/stores.ts'
import type { BrokerNode, ClusterWorld } from '../replication/slave/testing/cluster-world.ts'
import { ReplicaPair } from '../replication/testing/replica-pair.ts'
import {
  edit,
  type Files,
  ROOT,
  read,
  storedTables,
  write,
} from '../replication/testing/table-damage.ts'
import { properties, sendRequest } from '../testing/requests.ts'

const TOPICS = `${ROOT}/config/topics.json`
const PERM = /("orders":\s*\{.*?"perm": ?)6/s
const SMALL = { mappedFileSizeCommitLog: 1 << 20, mappedFileSizeTimerLog: 1 << 20 }

interface Site {
  cluster: ClusterWorld
  nodes: readonly BrokerNode[]
  /** Resolves to the master. */
  start(): Promise<BrokerNode>
}

async function siteOf(topology: 'single' | 'pair' | 'raft'): Promise<Site> {
  const group = topology === 'raft' ? new Stores(86, 3, SMALL) : null
  const pair = new ReplicaPair(86, SMALL, SMALL)
  const { cluster } = group ?? pair
  const nodes = group?.nodes ?? (topology === 'pair' ? [pair.slave, pair.master] : [pair.master])
  await cluster.startNameServers()
  const start = async (): Promise<BrokerNode> => {
    for (const node of nodes) await node.start()
    return (await group?.leader()) ?? pair.master
  }
  return { cluster, nodes, start }
}

async function stop({ cluster, nodes }: Site): Promise<void> {
  await cluster.pass(7000)
  for (const node of nodes) await node.stop()
}

/** The folders of a store and Apache's checkpoint, without Apogee's files beside them. */
function foldersOf(node: BrokerNode): Files {
  const paths = [...node.simHost.disk.contents().keys()].filter(
    (path) => path.split('/').length > 3 || path === `${ROOT}/checkpoint`,
  )
  return new Map(paths.map((path) => [path, read(node, path)]))
}

function rejectedOf(node: BrokerNode): string[] {
  return node.services.store.configChecksums.kept.rejected
}

for (const topology of ['single', 'pair', 'raft'] as const) {
  for (const method of ['replaces', 'overwrites'] as const) {
    for (const isDeleted of [true, false]) {
      test(`a restore that ${method} the folders brings back timers${isDeleted ? ' and a deleted topic' : ''}: ${topology}`, async () => {
        const site = await siteOf(topology)
        const { cluster, nodes } = site
        let master = await site.start()
        for (const topic of ['orders', 'timed']) await cluster.createTopic(master, topic)
        await cluster.fill(master, 'orders', 2)
        const timer = {
          topic: 'timed',
          queueId: 0,
          properties: properties(['TIMER_DELAY_SEC', '25']),
        }
        await cluster.ask(master.address, sendRequest(timer, 'due'))
        await stop(site)
        const backups = nodes.map(foldersOf)
        master = await site.start()
        if (isDeleted) await cluster.deleteTopic(master, 'orders')
        await cluster.pass(25_000)
        if (method === 'overwrites') await cluster.createTopic(master, 'later')
        await stop(site)
        for (const [at, node] of nodes.entries()) {
          const { disk } = node.simHost
          for (const path of foldersOf(node).keys())
            if (method === 'replaces' || !path.includes('/config/')) disk.remove(path)
          for (const [path, bytes] of backups[at]!) {
            disk.makeFolder(path.slice(0, path.lastIndexOf('/')))
            if (!path.includes('timerProgress')) write(node, path, bytes)
          }
          equal(storedTables(node).deleted.size, 0)
        }
        for (let starts = 0; starts < 2; starts++) {
          master = await site.start()
          await cluster.pass(5000)
          deepEqual(await cluster.allTexts(master, 'orders'), ['old0', 'old1'])
          deepEqual(await cluster.allTexts(master, 'timed'), ['due'])
          for (const { services } of nodes) equal(services.store.maxOffset('orders', 0), 2)
          await stop(site)
        }
      })
    }
  }

  for (const moment of ['before', 'after'] as const) {
    test(`a one-bit edit ${moment} the stop is used by a master, and kept by a follower: ${topology}`, async () => {
      const site = await siteOf(topology)
      const { cluster, nodes } = site
      await cluster.createTopic(await site.start(), 'orders')
      await cluster.pass(12_000)
      if (moment === 'after') await stop(site)
      await cluster.pass(1)
      for (const node of nodes) edit(node, TOPICS, PERM, '$14')
      const edits = nodes.map((node) => read(node, TOPICS))
      if (moment === 'before') await stop(site)
      const master = await site.start()
      await cluster.pass(12_000)
      for (const [at, node] of nodes.entries()) {
        equal(node.services.topics.select('orders')?.perm, topology === 'raft' ? 6 : 4)
        const isUsed = node === master && topology !== 'raft'
        deepEqual(
          rejectedOf(node).map((path) => read(node, path)),
          isUsed ? [] : [edits[at]],
        )
      }
    })
  }
}

test('a deletion stays when topics.json is restored without the log', async () => {
  const site = await siteOf('single')
  const master = await site.start()
  await site.cluster.createTopic(master, 'orders')
  await site.cluster.fill(master, 'orders', 2)
  const before = read(master, TOPICS)
  await site.cluster.deleteTopic(master, 'orders')
  await stop(site)
  write(master, TOPICS, before)
  await site.start()
  ok(master.services.deleted.endOf('orders') !== undefined)
  deepEqual(rejectedOf(master), [])
})

const OFFSETS = `${ROOT}/config/consumerOffset.json`
const EARLIER_OFFSETS: Readonly<Record<string, (node: BrokerNode, before: Buffer) => void>> = {
  restored: (node, before) => write(node, OFFSETS, before),
  reverted: (node, before) => node.simHost.disk.overwrite(OFFSETS, before),
  'replaced by its .bak file': (node, before) => {
    node.simHost.disk.overwrite(`${OFFSETS}.bak`, before)
    write(node, OFFSETS, Buffer.alloc(100))
  },
}

for (const [how, putBack] of Object.entries(EARLIER_OFFSETS)) {
  test(`offsets of a deleted topic skip no message of its successor when the table is ${how}`, async () => {
    const site = await siteOf('single')
    const { cluster } = site
    const master = await site.start()
    const topics = ['recreated', 'deleted', 'untouched']
    master.services.groups.find('g')
    for (const topic of topics) {
      await cluster.createTopic(master, topic)
      await cluster.fill(master, topic, 5)
      await cluster.commit(master, 'g', topic, 4)
    }
    await cluster.pass(7000)
    const before = read(master, OFFSETS)
    for (const topic of ['recreated', 'deleted']) await cluster.deleteTopic(master, topic)
    await cluster.createTopic(master, 'recreated')
    await cluster.fill(master, 'recreated', 5)
    await cluster.commit(master, 'g', 'recreated', 1)
    await stop(site)
    const offsets = (): number[] =>
      topics.map((topic) => master.services.offsets.queryOffset('g', topic, 0))

    putBack(master, before)
    const rewound: unknown[] = []
    const warn = (line: { event?: string; group?: string; before?: unknown }): void => {
      if (line.event === 'offsets_of_deleted_topic') rewound.push([line.group, line.before])
    }
    cluster.log = { ...cluster.log, warn }
    await site.start()
    deepEqual(offsets(), [0, -1, 4])
    deepEqual(rewound, [['g', { 0: 4 }]])

    // The next start must not rewind the group again.
    await cluster.commit(master, 'g', 'recreated', 3)
    await stop(site)
    await site.start()
    deepEqual(offsets(), [3, -1, 4])
  })
}

const WITHOUT_COUNT = /,?\s*"rmq_sys_group_fence@\w+":\s*\{[^}]*\},?/
const HAND_WRITTEN = Buffer.from('{"offsetTable":{"orders@g":{"0":4}}}')
const EDITS: Readonly<Record<string, [change: (node: BrokerNode) => void, offset: number]>> = {
  'that is written by hand applies': [(node) => write(node, OFFSETS, HAND_WRITTEN), 4],
  'that is written by hand, without checksums, applies': [
    (node) => {
      write(node, OFFSETS, HAND_WRITTEN)
      node.simHost.disk.remove(`${ROOT}/apogee.tables`)
    },
    4,
  ],
  'that is edited applies': [
    (node) => {
      edit(node, OFFSETS, WITHOUT_COUNT, '')
      edit(node, OFFSETS, /\b0: ?2\b/, '0:4')
    },
    4,
  ],
  'that has an earlier data version is discarded': [
    (node) => {
      edit(node, OFFSETS, WITHOUT_COUNT, '')
      edit(node, OFFSETS, /"counter": ?\d+/, '"counter":0')
    },
    -1,
  ],
}

for (const [title, [change, offset]] of Object.entries(EDITS)) {
  test(`after deletions, an offset table without the count of fences ${title}`, async () => {
    const site = await siteOf('single')
    const { cluster } = site
    site.nodes[0]!.values.consumerOffsetUpdateVersionStep = 1
    const master = await site.start()
    await cluster.createTopic(master, 'orders')
    await cluster.fill(master, 'orders', 1)
    master.services.groups.find('g')
    const code = RequestCode.DELETE_SUBSCRIPTIONGROUP
    const header = { groupName: 'g', cleanOffset: true }
    await cluster.call(master.address, code, DeleteSubscriptionGroupRequestHeader, header)
    await cluster.deleteTopic(master, 'orders')
    await cluster.createTopic(master, 'orders')
    await cluster.fill(master, 'orders', 5)
    master.services.groups.find('g')
    await cluster.commit(master, 'g', 'orders', 2)
    await stop(site)
    await cluster.pass(1)
    change(master)
    for (let starts = 0; starts < 2; starts++) {
      await site.start()
      equal(master.services.offsets.queryOffset('g', 'orders', 0), offset)
      await cluster.pass(200)
      master.kill()
    }
  })
}

test("a master keeps a restored table that its slave's newer one overrides", async () => {
  const { cluster, master } = await new ReplicaPair(86).start()
  const before = read(master, TOPICS)
  for (const queues of [6, 8]) await cluster.createTopic(master, 'orders', queues)
  await cluster.pass(12_000)
  await master.stop()
  write(master, TOPICS, before)
  await master.start()
  await cluster.pass(1000)
  equal(master.services.topics.select('orders')?.writeQueueNums, 8)
  deepEqual(
    rejectedOf(master).map((path) => read(master, path)),
    [before],
  )
})

for (const topology of ['single', 'pair'] as const) {
  for (const remedy of ['restore', 'move'] as const) {
    test(`the remedy "${remedy}" of a refusal works: ${topology}`, async () => {
      const site = await siteOf(topology)
      const master = await site.start()
      await site.cluster.createTopic(master, 'orders')
      await stop(site)
      const backup = read(master, TOPICS)
      const paths = [TOPICS, `${TOPICS}.bak`]
      for (const path of paths) write(master, path, Buffer.alloc(100))
      deepEqual(
        storedTables(master).damage.map(({ file, repair }) => [file, repair]),
        [[TOPICS, 'replica']],
      )
      const message = new RegExp(`${TOPICS}.*${remedy}`)
      for (let starts = 0; starts < 2; starts++)
        await rejects(master.start(), { code: 'CONFIG_FILE_DAMAGED', message })
      if (remedy === 'restore') write(master, TOPICS, backup)
      else for (const path of paths) master.simHost.disk.remove(path)
      await master.start()
      equal(master.services.topics.select('orders') !== undefined, remedy === 'restore')
    })
  }
}

import { deepEqual, equal, ok } from 'node:assert/strict'
import { test } from 'node:test'
import type { SetMessageRequestModeRequestBody as Mode } from '@apogee/protocol'
import type { BrokerNode } from '../slave/testing/cluster-world.ts'
import { RaftBrokers } from './testing/raft-brokers.ts'

const SEED = 83_100
const SMALL = { mappedFileSizeCommitLog: 65_536, maxMessageSize: 1024 } as const
/** With names this long, even the smallest table is larger than a file of the log. */
const ROWS = 600

const nameOf = (i: number): string => `GID_${'a_service_with_a_long_name_'.repeat(4)}${i}`
const modeOf = (i: number): Mode => {
  return { topic: 'orders', consumerGroup: nameOf(i), mode: 'POP', popShareQueueNum: -1 }
}

function addRows({ services: { groups, modes, offsets } }: BrokerNode, from: number, to: number) {
  for (let i = from; i < to; i++) {
    groups.find(nameOf(i))
    groups.setForbidden(nameOf(i), 'orders', 2, true)
    modes.set(modeOf(i))
    offsets.commitOffset(nameOf(i), 'orders', 0, 0)
  }
}

function sizesOf({ services: { groups, modes, offsets } }: BrokerNode): number[] {
  return [groups.size, [...groups.forbiddenRows()].length, [...modes.all()].length, offsets.size]
}

test('tables that are many times larger than a file of the log reach a new store, and a change writes only itself [full]', async () => {
  const group = await new RaftBrokers(SEED, 3, SMALL).start()
  const { cluster, nodes } = group
  const leader = await group.leader()
  const { store } = leader.services
  await cluster.createTopic(leader, 'orders', 1)
  addRows(leader, 0, ROWS)
  ok(sizesOf(leader).every((rows) => rows * nameOf(0).length > SMALL.mappedFileSizeCommitLog))
  await cluster.pass(3000)
  const before = store.maxPhysicalOffset
  await cluster.pass(3000)
  equal(store.maxPhysicalOffset, before, 'a snapshot does not cause the next one')
  addRows(leader, ROWS, ROWS + 1)
  ok(store.maxPhysicalOffset - before < 4096)

  const fresh = nodes.find((node) => node !== leader)!
  await fresh.stop()
  fresh.simHost.replaceDisk()
  await fresh.start()
  await group.until(() => sizesOf(fresh).join() === sizesOf(leader).join())
  await group.stop()
})

test('modes and forbidden bits that were never committed disappear with the next snapshot', async () => {
  const group = await new RaftBrokers(SEED + 1).start()
  const { cluster, nodes } = group
  const old = await group.leader()
  await cluster.createTopic(old, 'orders', 1)
  addRows(old, 0, 1)
  await group.untilSame()
  const others = nodes.filter((node) => node !== old)
  cluster.world.network.partition(
    [old.host],
    others.map(({ host }) => host),
  )
  old.services.modes.set(modeOf(1))
  old.services.groups.setForbidden(nameOf(0), 'other', 2, true)
  const next = await group.leader(others)
  cluster.world.network.heal()
  await group.until(() => sizesOf(old).slice(0, 3).join() === sizesOf(next).slice(0, 3).join())
  deepEqual([...old.services.groups.forbiddenRows()], [[nameOf(0), 'orders', 4]])
  deepEqual([...old.services.modes.all()], [modeOf(0)])
  await group.stop()
})

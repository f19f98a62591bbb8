// When a whole Raft group restarts, its stores may have been restored from older volume snapshots. But most restarts lose
// nothing, and must not rewind any consumer.
import { deepEqual, equal } from 'node:assert/strict'
import { test } from 'node:test'
import { PullSysFlag, ResponseCode } from '@apogee/protocol'
import { heartbeatRequest, pullRequest } from '../../testing/requests.ts'
import type { BrokerNode } from '../slave/testing/cluster-world.ts'
import { Stores } from './testing/stores.ts'

const PUSH = { sysFlag: PullSysFlag.COMMIT_OFFSET | PullSysFlag.SUBSCRIPTION, commitOffset: 0 }

/** Returns a group that had the message `a` at its restart, and has received `b` and `c` since. */
async function restarted(seed: number) {
  const stores = await Stores.withMessages(seed, 3, 'a')
  stores.end()
  await stores.join(...stores.nodes)
  const leader = await stores.leader()
  await stores.send(leader, 'b', 'c')
  return { leader, stores }
}

async function pull(stores: Stores, node: BrokerNode, header: Parameters<typeof pullRequest>[0]) {
  const { code, fields } = await stores.cluster.ask(node.address, pullRequest(header))
  return [code, Number(fields.get('nextBeginOffset'))]
}

test('a push consumer is rewound if its offset is beyond where the log ended at the restart', async () => {
  const { leader, stores } = await restarted(1)
  const pulled = await pull(stores, leader, { ...PUSH, queueOffset: 2, commitOffset: 2 })
  deepEqual(pulled, [ResponseCode.PULL_OFFSET_MOVED, 1])
})

test('a lite pull consumer is also rewound if it returns to a follower', async () => {
  const { leader, stores } = await restarted(5)
  await stores.untilSame()
  const follower = stores.nodes.find((node) => node !== leader)!
  const beat = {
    clientId: 'c',
    group: 'g',
    topic: 'orders',
    consumeType: 'CONSUME_ACTIVELY',
  } as const
  for (const node of [leader, follower])
    await stores.cluster.ask(node.address, heartbeatRequest(beat))
  const sysFlag = PullSysFlag.LITE_PULL | PullSysFlag.SUBSCRIPTION
  const pulled = await pull(stores, follower, { sysFlag, subVersion: 1, queueOffset: 2 })
  deepEqual(pulled, [ResponseCode.PULL_OFFSET_MOVED, 1])
})

test('a pull consumer can seek beyond where the log ended at the restart', async () => {
  const { leader, stores } = await restarted(2)
  deepEqual(await pull(stores, leader, { queueOffset: 2 }), [ResponseCode.SUCCESS, 3])
})

test('the next leader does not rewind a consumer that has read since the restart', async () => {
  const { leader, stores } = await restarted(3)
  deepEqual(await pull(stores, leader, { ...PUSH, queueOffset: 1 }), [ResponseCode.SUCCESS, 3])
  await stores.pass(2000)
  leader.kill()
  const next = await stores.leader(stores.nodes.filter((node) => node !== leader))
  await stores.send(next, 'd')
  deepEqual(await pull(stores, next, { ...PUSH, queueOffset: 3 }), [ResponseCode.SUCCESS, 4])
})

test('only the latest full restart is kept as a log break, and a rolling restart adds none', async () => {
  const { stores } = await restarted(4)
  stores.end()
  await stores.join(...stores.nodes)
  const { all } = (await stores.leader()).services.logBreaks
  equal(all.length, 1)
  for (const node of stores.nodes) {
    await node.stop()
    await stores.join(node)
    await stores.leader()
    await stores.untilSame()
  }
  for (const { services } of stores.nodes) deepEqual(services.logBreaks.all, all)
})

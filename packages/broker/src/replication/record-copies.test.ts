import { deepEqual, equal } from 'node:assert/strict'
import { test } from 'node:test'
import { testSeed } from '@apogee/base/testing'
import { SimClock } from '@apogee/env/sim'
import { ResponseCode } from '@apogee/protocol'
import type { Response } from '@apogee/remoting'
import { BrokerConfig } from '../config/broker-config.ts'
import type { BrokerOuterApi } from '../name-servers/broker-outer-api.ts'
import { textsOf } from '../testing/requests.ts'
import type { RaftMember } from './raft/raft-member.ts'
import { isLeader, RaftBrokers } from './raft/testing/raft-brokers.ts'
import { RecordCopies } from './record-copies.ts'
import type { BrokerNode, ClusterWorld } from './slave/testing/cluster-world.ts'
import { NO_SITE } from './standby/site-state.ts'
import { ReplicaPair } from './testing/replica-pair.ts'

/** From the magic number of a record to its body. */
const MAGIC_BEFORE = 84

const SEED = testSeed(71_000)

/** Changes a byte of the record with the body `text`, `before` its body, in the log of a broker that is down. */
function damage({ world }: ClusterWorld, node: BrokerNode, text: string, before = 0): void {
  const { disk } = world.host(node.host)
  const folder = '/store/commitlog'
  for (const name of disk.list(folder)) {
    const file = disk.open(`${folder}/${name}`)
    const bytes = Buffer.alloc(file.size())
    file.readNow(bytes, 0, bytes.length, 0)
    const at = bytes.indexOf(text)
    if (at >= 0) file.writeNow(Buffer.from('X'), at - before)
    file.close()
    if (at >= 0) return
  }
  throw new Error(`${text} is in no file`)
}

for (const which of ['master', 'slave'] as const) {
  test(`a damaged record of the ${which} is taken from the other one`, async () => {
    const pair = await new ReplicaPair(SEED, { flushDiskType: 'SYNC_FLUSH' }).start()
    const { cluster, slave } = pair
    const node = pair[which]
    let restarts = 0
    slave.broker!.onRestartNeeded(() => restarts++)
    for (const text of ['before', 'in the middle', 'behind']) await pair.send(text)
    await pair.untilSame()
    await node.stop()
    damage(cluster, node, 'in the middle')
    const broker = await node.start()
    if (node === slave) broker.onRestartNeeded(() => restarts++)
    // The logs differ, and the slave looks why before it cuts anything off its own.
    await pair.untilInSync()
    equal(restarts, 0)
    const texts = textsOf(await pair.pull(node, 0))
    deepEqual(texts, ['before', 'in the middle', 'behind'])
    equal(cluster.world.host(slave.host).disk.exists('/store/diverged'), false)
    await pair.stop()
  })
}

for (const haDivergedTailMax of [0, 1 << 20]) {
  test(`a slave with haDivergedTailMax=${haDivergedTailMax} keeps its log when a record is damaged on its master`, async () => {
    const pair = await new ReplicaPair(
      SEED + 1,
      { flushDiskType: 'SYNC_FLUSH' },
      { haDivergedTailMax },
    ).start()
    const { cluster, master, slave } = pair
    let restarts = 0
    slave.broker!.onRestartNeeded(() => restarts++)
    for (const text of ['before', 'in the middle', 'behind']) await pair.send(text)
    await pair.untilSame()
    await master.stop()
    damage(cluster, master, 'in the middle', MAGIC_BEFORE)
    await master.start()
    await pair.untilInSync()
    equal(restarts, 0)
    deepEqual(textsOf(await pair.pull(master, 0)), ['before', 'in the middle', 'behind'])
    equal(cluster.world.host(slave.host).disk.exists('/store/diverged'), false)
    await pair.stop()
  })
}

/** Every broker of the group has three messages. */
async function filledGroup(
  seed: number,
): Promise<{ group: RaftBrokers; leader: BrokerNode; texts: string[] }> {
  const group = await new RaftBrokers(seed).start()
  const leader = await group.leader()
  await group.cluster.createTopic(leader, 'orders')
  const texts = ['before', 'in the middle', 'behind']
  for (const text of texts) await group.cluster.send(leader, 'orders', text)
  await group.untilSame()
  return { group, leader, texts }
}

test('a record that was damaged when a broker of a group started comes back into its queue', async () => {
  const { group, leader, texts } = await filledGroup(SEED + 2)
  const { cluster, nodes } = group
  const other = nodes.find((node) => node !== leader)!
  other.kill()
  damage(cluster, other, 'in the middle', MAGIC_BEFORE)
  await other.start()
  await cluster.until(() => !other.services.store.lacksRecords)
  await group.untilSame()
  await cluster.pass(500)
  deepEqual(await cluster.texts(other, 'orders'), texts)
  await group.stop()
})

test('a copy with the same damage does not end the search for a whole one', async () => {
  const answers = new Map([
    ['a:1', 'damaged'],
    ['b:1', 'whole'],
  ])
  const invoke = (address: string): Promise<Response> => {
    const body = Buffer.from(answers.get(address)!)
    return Promise.resolve({ code: ResponseCode.SUCCESS, remark: null, fields: new Map(), body })
  }
  const peers = [...answers.keys()].map((address) => ({ id: address, address }))
  const group = { node: { leader: 'a:1', peers } } as unknown as RaftMember
  const outer = { master: { addresses: null } } as unknown as BrokerOuterApi
  const client = { invoke }
  const copies = new RecordCopies(BrokerConfig.of({}), {
    clock: new SimClock(),
    replicaState: { holdersOf: () => [], origin: 'copied' },
    siteFile: { state: NO_SITE },
    client,
    replicas: client,
    outer,
    raft: group,
  })
  const fetched = (text: string): Promise<unknown> =>
    copies.fetch(0, 5, (record) => Buffer.from(record).toString() === text)
  deepEqual(await fetched('whole'), Buffer.from('whole'))
  deepEqual(await fetched('other'), { from: Infinity, isFinal: true })
})

test('a broker of a group that alone can lead has its damaged record back before it serves anybody', async () => {
  const { group, leader, texts } = await filledGroup(SEED + 3)
  const { cluster, nodes } = group
  const [other, gone] = nodes.filter((node) => node !== leader)
  other!.kill()
  gone!.kill()
  // No majority has it, so that only this broker's log is long enough to lead the two that are left.
  await cluster.send(leader, 'orders', 'doubtful')
  leader.kill()
  damage(cluster, leader, 'in the middle', MAGIC_BEFORE)
  await Promise.all([leader.start(), other!.start()])
  await cluster.until(() => isLeader(leader), 40_000)
  deepEqual((await cluster.texts(leader, 'orders')).slice(0, 3), texts)
  await leader.stop()
})

// An operator lets another broker of a Raft group take over: it knows at once how far the last master was.
import { deepEqual, equal } from 'node:assert/strict'
import { test } from 'node:test'
import {
  AckMessageRequestHeader,
  encodeHeader,
  formatProperties,
  RequestCode,
  ResponseCode,
} from '@apogee/protocol'
import { ackHeader, popFields, poppedFrom } from '../../testing/pop.ts'
import { heartbeatRequest, sendRequest } from '../../testing/requests.ts'
import type { BrokerNode } from '../slave/testing/cluster-world.ts'
import { peersOf, RaftBrokers } from './testing/raft-brokers.ts'

const SEED = 20_000

/** Sends 50 delayed messages to the master, and waits until it has just delivered the last. Returns their texts. */
async function deliverDelayed({ cluster }: RaftBrokers, master: BrokerNode): Promise<string[]> {
  await cluster.createTopic(master, 'orders')
  const properties = formatProperties([['DELAY', '1']])
  const texts = Array.from({ length: 50 }, (_, i) => `m${i}`)
  for (const text of texts) {
    const request = sendRequest({ topic: 'orders', properties }, text)
    equal((await cluster.ask(master.address, request)).code, ResponseCode.SUCCESS)
    await cluster.pass(10)
  }
  const { store } = master.services
  await cluster.until(() => store.maxOffset('orders', 0) === texts.length)
  await cluster.pass(50)
  return texts
}

test('delayed messages that were just delivered do not come again from the next master', async () => {
  const group = await new RaftBrokers(SEED).start()
  const { cluster, nodes } = group
  const first = await group.leader()
  const texts = await deliverDelayed(group, first)
  const next = nodes.find((node) => node !== first)!
  await group.lead(next)
  await cluster.pass(3000)
  deepEqual(await cluster.allTexts(next, 'orders'), texts)
  await group.stop()
})

test('they do not come again either when the master is removed from the group', async () => {
  const group = await new RaftBrokers(SEED + 3).start()
  const { cluster, nodes } = group
  const first = await group.leader()
  const texts = await deliverDelayed(group, first)
  const others = nodes.filter((node) => node !== first)
  const ids = others.map(({ services }) => services.config.values.dLegerSelfId)
  const answer = await group.setPeers(first, peersOf(others, ids))
  equal(answer.code, ResponseCode.SUCCESS, answer.remark ?? '')
  const next = await group.leader(others)
  await cluster.pass(3000)
  deepEqual(await cluster.allTexts(next, 'orders'), texts)
  await group.stop()
})

test('messages that were just acknowledged after a POP do not come again from the next master', async () => {
  const group = await new RaftBrokers(SEED + 1).start()
  const { cluster, nodes } = group
  const first = await group.leader()
  await cluster.createTopic(first, 'orders', 1)
  await cluster.fill(first, 'orders', 9)
  const beat = heartbeatRequest({ clientId: 'c', group: 'g', topic: 'orders' })
  const pop = async (node: BrokerNode): Promise<ReturnType<typeof poppedFrom>> => {
    const fields = popFields({ maxMsgNums: 32, invisibleTime: 10_000 })
    return poppedFrom(await cluster.ask(node.address, { code: RequestCode.POP_MESSAGE, fields }))
  }
  for (const node of nodes) await cluster.ask(node.address, beat)
  const received = await pop(first)
  equal(received.length, 9)
  for (const one of received) {
    const fields = encodeHeader(AckMessageRequestHeader, ackHeader(one))
    const { code } = await cluster.ask(first.address, { code: RequestCode.ACK_MESSAGE, fields })
    equal(code, ResponseCode.SUCCESS)
  }
  const next = nodes.find((node) => node !== first)!
  await group.lead(next)
  await cluster.ask(next.address, beat)
  for (let seconds = 0; seconds < 15; seconds++) {
    deepEqual(await pop(next), [])
    await cluster.pass(1000)
  }
  await group.stop()
})

test('the preferred master does not get the lead back while it stops', async () => {
  const group = await new RaftBrokers(SEED + 2).start()
  const { cluster, nodes } = group
  await cluster.createTopic(await group.leader(), 'orders')
  const preferred = nodes[1]!
  await group.lead(preferred)
  const id = preferred.services.config.values.dLegerSelfId
  const body = Buffer.from(`preferredLeaderId=${id}`)
  const others = nodes.filter((node) => node !== preferred)
  for (const { address } of others) {
    await cluster.call(address, RequestCode.UPDATE_BROKER_CONFIG, {}, {}, body)
  }
  const changes = (): number[] => others.map(({ services }) => services.ha.raft!.node.leaderChanges)
  const before = changes()
  // A client keeps the broker from stopping at once.
  await cluster.fill(preferred, 'orders', 1)
  await preferred.stop()
  await cluster.pass(1000)
  deepEqual(
    changes(),
    before.map((count) => count + 1),
  )
  await group.stop()
})

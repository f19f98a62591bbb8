import { equal } from 'node:assert/strict'
import { test } from 'node:test'
import { sendRequest } from '../../testing/requests.ts'
import { RaftBrokers } from './testing/raft-brokers.ts'

const SEED = 29_000
/** Longer than the longest timer of a broker, so that those of killed brokers are over. */
const ALL_TIMERS_MS = 900_000

test('a master that loses its group while it stops leaves no timer behind', async () => {
  const group = new RaftBrokers(SEED)
  const { cluster, nodes } = group
  const { clock } = cluster.world
  await cluster.startNameServers()
  await cluster.pass(1000)
  const before = clock.pendingCount
  for (const node of nodes) await node.start()
  const master = await group.leader()
  await cluster.createTopic(master, 'orders')
  for (const node of nodes) if (node !== master) node.kill()
  // The broker waits for clients that still send, and unregisters before that.
  let isSending = true
  const send = (): void => {
    if (!isSending) return
    void cluster.client
      .oneway(master.address, sendRequest({ topic: 'orders' }, 'a'))
      .catch(() => {})
    clock.after(20, send)
  }
  send()
  await master.stop()
  isSending = false
  await cluster.pass(ALL_TIMERS_MS)
  equal(clock.pendingCount, before)
})

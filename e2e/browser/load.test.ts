import { after, test } from 'node:test'
import type { Broker } from '@apogee/broker'
import { startCluster } from 'apogee'
import { startApogeeProcess } from '../harness/apogee.ts'
import { endAllProcesses, temporaryFolder } from '../harness/processes.ts'
import { startChromium, Visitor } from './visitor.ts'

const MIB = 1024 * 1024
const GROUP = 'nightly_reconciliation_of_orders_and_payments_for_all_regions'

after(endAllProcesses)

test('the console names saturated disks and links, their readers, and cuts, in both languages', async (t) => {
  await using cluster = await startCluster({ mode: 'raft' })
  const all = cluster.brokers.map((broker) => (broker as unknown as Broker).services!)
  const leader = all.find(({ ha }) => ha.master !== null)!
  const follower = all.find((one) => one !== leader)!
  for (const { store } of [leader, follower]) {
    const status = store.diskLoad.status()
    const bytesPerSecond = { ...status.bytesPerSecond, consume: 90 * MIB, scrub: 8 * MIB }
    const slow = { slowsWrites: true, syncMs: 84, usualSyncMs: 1.2, limitBytesPerSecond: 98 * MIB }
    const load = { ...status, bytesPerSecond, isSaturated: true, slowsWrites: false }
    t.mock.method(store.diskLoad, 'status', () => ({
      ...load,
      ...(store === leader.store && slow),
    }))
    t.mock.method(store.diskLoad, 'topGroups', () => [{ group: GROUP, bytesPerSecond: 88 * MIB }])
  }
  const { node } = leader.ha.raft!
  const [from, to] = node.peers.map(({ id }) => id)
  const link = { roundTripMs: 2, delayMs: 140, bytesPerSecond: 2 * MIB, backlogBytes: 30 * MIB }
  t.mock.method(node, 'loadOf', (id: string) => ({ ...link, isSaturated: id === to }))
  t.mock.getter(node.admission.problems.cuts, 'lasting', () => [{ from: from!, to: to! }])
  const words = ['-n', cluster.nameservers.join(';'), '--port', '0']
  const { ports } = await startApogeeProcess('console', words, temporaryFolder('browser'))
  const url = `http://127.0.0.1:${ports.http}/console/#/cluster`
  await using browser = await startChromium()

  const visitor = await Visitor.arrive(browser, url, { viewport: { width: 1280, height: 900 } })
  for (const text of [
    'If the leader fails, the group cannot elect another one.',
    'A sync takes 84 ms (without background reads: 1.2 ms).',
    'Sends are not affected.',
    /^delays sends$/,
    /^saturated$/,
    'Consumers · 90 MiB/s',
    `${GROUP} · 88 MiB/s`,
    'Sends do not wait for this replica.',
  ])
    await visitor.sees(text)
  await visitor.checkWidths('load-cluster')
  await visitor.follow('Overview')
  await visitor.sees(/cannot connect to .* the group cannot elect another one/)
  await visitor.sees(/Its disk is saturated and delays sends/)
  await visitor.sees(/has a saturated link to/)
  await visitor.checkWidths('load-overview')

  const viewport = { width: 390, height: 844 }
  const phone = await Visitor.arrive(browser, url, { locale: 'zh-CN', viewport })
  await phone.sees('成员之间无法互相连接')
  await phone.sees('读取最多的消费组：')
  await phone.check()
})

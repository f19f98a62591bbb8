import { deepEqual, doesNotMatch, equal, match, rejects } from 'node:assert/strict'
import { test } from 'node:test'
import { credentialsFor, SECURED } from '@apogee/broker/testing'
import { applyNow } from '@apogee/env'
import { DAMAGE_SUMMARY_KEY } from '@apogee/protocol'
import { AdminWorld, BROKER_1, NAMESRV } from '../../testing/admin-world.ts'
import type { Check } from './check.ts'
import { examine } from './examine.ts'
import { checkDamage, checkScrub } from './integrity-checks.ts'

const LOG = `/store/commitlog/${'0'.repeat(20)}`
const BROKER = { clusterName: 'c', brokerName: 'a', brokerId: 0, address: BROKER_1 }

async function checksOf(world: AdminWorld, id: Check['id'], admin = world.admin): Promise<Check[]> {
  const now = (): number => admin.transport.clock.wallMs()
  const deps = { admin, nameservers: [NAMESRV], timeoutMs: 3000, now, ownHosts: [] }
  return (await world.settle(examine(deps))).filter((one) => one.id === id)
}

function linesOf(checks: readonly Check[]): string[] {
  return checks.map(({ message, status }) => `${status}: ${message}`)
}

test("doctor names a slave's lost, unrepaired and repaired data while its master is down", async () => {
  const world = new AdminWorld(1)
  await world.startNameServer()
  const master = world.node('10.0.0.1', { brokerName: 'broker-1' })
  await master.start()
  const slave = await world.startBroker(2, {
    brokerName: 'broker-1',
    brokerId: 1,
    brokerRole: 'SLAVE',
  })
  await world.pass(5000)
  const report = slave.services!.store.damageReport
  const queue = { kind: 'queue', file: '/store/consumequeue/orders/0', from: 0, to: 10 } as const
  const record = { kind: 'record', file: LOG, from: 100, to: 400 } as const
  const messages = [
    { topic: 'orders', queueId: 0, from: 4, to: 6 },
    { topic: 'bills', queueId: 3, from: 9, to: 10 },
  ]
  report.found({ kind: 'table', file: '/store/config/topics.json' })
  report.found({ kind: 'index', file: '/store/index/1' })
  report.found(queue)
  report.repaired(queue)
  report.lost(record, messages)
  master.kill()
  const checks = await checksOf(world, 'damage')
  deepEqual(linesOf(checks), [
    `problem: has no intact copy of commit log ${LOG} (log offsets 100 to 399); 3 messages lost: orders queue 0 offsets 4 to 5, bills queue 3 offset 9`,
    'warning: has found a checksum mismatch in table /store/config/topics.json',
    'warning: has not yet repaired key index /store/index/1',
    'warning: has repaired 1 damaged place since its start: consume queue /store/consumequeue/orders/0 (queue offsets 0 to 9)',
  ])
  equal(checks[0]!.target, 'broker-1/1 10.0.0.2:10911')
  deepEqual(checks[0]!.damage, { ...record, isLost: true, lostMessages: 3, messages })
})

test('doctor names a record that the scrub of a single master finds damaged, until it is acknowledged', async () => {
  const world = new AdminWorld(6)
  await world.startNameServer()
  const master = world.node('10.0.0.1', { brokerName: 'broker-1' })
  await master.start()
  await world.topic('orders', 1)
  await world.send('orders', 3)
  const [from, to] = [1, 2].map((at) => master.services.store.positionOf('orders', 0, at))
  await world.pass(2000)
  const { disk } = master.simHost
  disk.corrupt(LOG, Buffer.from(disk.contents().get(LOG)!).indexOf('m-1', from), 1)
  deepEqual(await checksOf(world, 'damage'), [])
  await world.pass(30_000)
  const checks = await checksOf(world, 'damage')
  deepEqual(
    checks.map(({ damage, status }) => [status, damage?.file, damage?.from, damage?.to]),
    [['problem', LOG, from, to]],
  )
  deepEqual(checks[0]!.damage?.messages, [{ topic: 'orders', queueId: 0, from: 1, to: 2 }])

  const acknowledge = (ranges: string): Promise<unknown> =>
    world.settle(
      world.admin.brokers.setConfig(
        { brokerAddr: BROKER_1 },
        new Map([['acknowledgedLosses', ranges]]),
      ),
    )
  await rejects(acknowledge('all'), /commit log ranges/)
  await acknowledge(`0-${from}`)
  equal((await checksOf(world, 'damage')).length, 1)
  await acknowledge(/acknowledgedLosses (\S+)/.exec(checks[0]!.hint!)![1]!)
  deepEqual(await checksOf(world, 'damage'), [])
})

test('long lists of places are truncated, but their lost messages are named', async () => {
  const world = new AdminWorld(2)
  await world.startNameServer()
  const report = (await world.startBroker(1)).services!.store.damageReport
  const at = (from: number) => ({ kind: 'record', file: LOG, from, to: from + 1 }) as const
  const messages = Array.from({ length: 25 }, (_, queueId) => ({
    topic: 't',
    queueId,
    from: 0,
    to: 2,
  }))
  for (let from = 0; from < 1012; from++) report.found(at(from))
  for (let from = 0; from < 12; from++) report.repaired(at(from))
  for (let from = 500; from < 522; from++) {
    const first = 2 * (from - 500)
    report.lost(
      at(from),
      messages.map((one) => ({ ...one, from: first, to: first + 2 })),
    )
  }
  const lines = linesOf(await checksOf(world, 'damage'))
  equal(lines.length, 23)
  match(lines[0]!, /offset 500\); 50 messages lost: .* t queue 19 offsets 0 to 1 and 10 more$/)
  equal(
    lines[20],
    'problem: has found 980 more damaged places, 2 without an intact copy; 1100 messages lost in total',
  )
  equal(new Set(lines.join().match(/t queue \d+ offsets \d+/g)).size, 22 * 25)
  match(lines[22]!, /repaired 12 damaged places .*offset 11\), .*offset 2\) and 2 more$/)
})

test('doctor names only the topics that the user may view', async () => {
  const keys = credentialsFor('admin')
  const world = new AdminWorld(3, SECURED, undefined, { keys, namesrv: SECURED })
  await world.startNameServer()
  const report = (await world.startBroker(1)).services!.store.damageReport
  const viewer = credentialsFor('viewer')
  const password = viewer.secretKey
  await world.settle(world.admin.access.grant('viewer', { observes: true }, { password }))
  const denial = { user: 'viewer', resources: 'Topic:secret', actions: 'All', decision: 'Deny' }
  await world.run('acl set', denial)
  const ranges = ['secret', '%LMQ%$secret$one', 'orders'].map((topic) => ({
    topic,
    queueId: 0,
    from: 0,
    to: 1,
  }))
  report.lost({ kind: 'log_file', file: LOG }, ranges)
  report.lost({ kind: 'record', file: LOG, from: 7, to: 9 }, ranges.slice(0, 1))
  const queue = { kind: 'queue', file: '/store/consumequeue/secret/0' } as const
  report.found(queue)
  report.repaired(queue)
  report.found(queue)
  const checks = await checksOf(world, 'damage', world.adminWith(viewer))
  doesNotMatch(JSON.stringify(checks), /secret/)
  match(checks[0]!.message, /3 messages lost: orders queue 0 offset 0 and 2 more$/)
  match(checks[1]!.message, /1 message lost, in topics that you may not view$/)
  match(checks[2]!.message, /\/store\/consumequeue\/\*\/0$/)
  match((await checksOf(world, 'damage'))[0]!.message, /: secret queue 0 offset 0, /)
})

test('doctor reports a scrub that is healthy, overdue or turned off', async (t) => {
  const world = new AdminWorld(4)
  await world.startNameServer()
  const { config, services } = await world.startBroker(1)
  const line = async (): Promise<string> => linesOf(await checksOf(world, 'scrub')).join()
  equal(await line(), 'ok: the scrub is idle; no pass has completed yet')
  await world.pass(15_000)
  match(await line(), /^ok: the scrub is idle; the last pass completed at \d{4}-.+:\d\dZ$/)
  const status = { state: 'running', progress: 0.257, checkedBytes: 1, passes: 0, lastPassMs: 0 }
  const stalled = t.mock.getter(services!.store.scrub, 'status', () => status)
  Object.assign(services!.stats, { startedMs: services!.stats.startedMs - 31 * 3_600_000 })
  equal(await line(), 'warning: the scrub is overdue and is at 25 %; no pass has completed yet')
  stalled.mock.restore()
  config.update(new Map([['scrubBytesPerSecond', '0']]))
  equal(await line(), 'warning: the scrub is turned off')
})

test('a broker without these fields gets no check, and a malformed report is not ignored', () => {
  deepEqual([...checkDamage('a', new Map()), ...checkScrub(BROKER, new Map())], [])
  deepEqual(linesOf(checkDamage('a', new Map([[DAMAGE_SUMMARY_KEY, '{"unrepaired":7}']]))), [
    'skipped: returned a malformed damage report',
  ])
})

test('group why does not blame retention while a commit log file is missing', async (t) => {
  const world = new AdminWorld(5)
  await world.startNameServer()
  const { store } = (await world.startBroker(1)).services!
  await world.topic('orders', 1)
  await world.send('orders', 5)
  await world.settle(world.admin.groups.create('billing'))
  const [queue] = await world.settle(world.admin.offsets.queues('orders'))
  await world.settle(world.admin.offsets.commit('billing', queue!, 1))
  t.mock.method(store, 'minOffset', (topic: string) => (topic === 'orders' ? 4 : 0))
  const why = async (): Promise<string> =>
    JSON.stringify(
      (await world.settle(world.admin.groups.why('billing', { intervalMs: 0 }))).findings,
    )
  match(await why(), /3 messages expired unread/)
  store.damageReport.lost({ kind: 'log_file', file: LOG, from: 0, to: 1000 })
  match(await why(), /3 messages are gone, and the broker is missing commit log data/)
})

test('doctor names an edit that a save has replaced, also after a restart, until it is deleted', async () => {
  const world = new AdminWorld(7)
  await world.startNameServer()
  const master = world.node('10.0.0.1', { brokerName: 'broker-1' })
  await master.start()
  await world.topic('orders', 1)
  const path = '/store/config/topics.json'
  master.simHost.disk.overwrite(path, Buffer.from('{"topicConfigTable":{}}'))
  await world.topic('bills', 1)
  const expected = [
    `warning: has replaced tables that may have been edited or restored, and kept them as ${path}.rejected`,
  ]
  deepEqual(linesOf(await checksOf(world, 'damage')), expected)
  await master.stop()
  await master.start()
  deepEqual(linesOf(await checksOf(world, 'damage')), expected)
  master.simHost.disk.remove(`${path}.rejected`)
  deepEqual(await checksOf(world, 'damage'), [])
})

test("doctor names a NameServer's replaced edit until it is deleted", async () => {
  const world = new AdminWorld(8)
  await world.startNameServer()
  const { disk } = world.world.host(NAMESRV.split(':')[0]!)
  const path = '/namesrv/kvConfig.json'
  applyNow(disk, [{ kind: 'replace', path, chunks: [Buffer.from('{"configTable":{}}')] }])
  await world.settle(world.admin.namesrv.putKv('namespace', 'key', 'value'))
  const checks = await checksOf(world, 'damage')
  deepEqual(
    checks.map(({ target }) => target),
    [NAMESRV],
  )
  match(checks[0]!.message, /kept them as kvConfig.json.rejected$/)
  disk.remove(`${path}.rejected`)
  deepEqual(await checksOf(world, 'damage'), [])
})

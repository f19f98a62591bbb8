import { deepEqual, doesNotMatch, equal, match, ok, rejects } from 'node:assert/strict'
import { test } from 'node:test'
import { type BrokerNode, credentialsFor, SECURED, sendRequest } from '@apogee/broker/testing'
import {
  ApogeeRequestCode,
  formatProperties,
  isWriteable,
  KVTable,
  RequestCode,
  ResponseCode,
  RetirementStage,
} from '@apogee/protocol'
import { examine } from '../../diagnosis/doctor/examine.ts'
import type { RetirementStatus, RetireOptions } from '../../operations/retirement-operations.ts'
import { AdminWorld, BROKER_1, BROKER_2, commandOf, NAMESRV } from '../../testing/admin-world.ts'
import { DeadLetterWorld } from '../../testing/dead-letter-world.ts'
import { resolveBrokerNames } from '../shared/named-brokers.ts'

const EMPTY = { unread: 0, inflight: 0, retries: 0, scheduled: 0, transactions: 0 }
const ONE = { brokerName: 'broker-1' }

/** Returns the problems and warnings of `doctor`, one per line. */
async function doctor(world: AdminWorld): Promise<string> {
  const { admin } = world
  const { clock, namesrvAddrs: nameservers } = admin.transport
  const deps = { admin, nameservers, timeoutMs: 1000, now: () => clock.wallMs(), ownHosts: [] }
  const checks = await world.settle(examine(deps))
  return checks
    .filter(({ status }) => status === 'problem' || status === 'warning')
    .map(({ hint, message, status, target }) => `${status} ${target} ${message}: ${hint}`)
    .join('\n')
}

async function absent(world: AdminWorld): Promise<string[]> {
  return (await world.settle(world.admin.cluster.absent({}))).map(({ target }) => target)
}

async function writable(world: AdminWorld): Promise<string[]> {
  const { queueDatas } = await world.settle(world.admin.topics.route('orders'))
  return queueDatas.flatMap(({ brokerName, perm }) => (isWriteable(perm) ? brokerName : [])).sort()
}

async function kill(world: AdminWorld, ...addresses: string[]): Promise<void> {
  for (const address of addresses) world.machineAt(address).kill()
  await world.pass(1000)
}

async function restartNameServer(world: AdminWorld): Promise<void> {
  await kill(world, NAMESRV)
  await world.startNameServer()
  await world.pass(5000)
}

function retire(world: AdminWorld, options: RetireOptions = {}): Promise<RetirementStatus> {
  return world.settle(world.admin.retirement.retire('broker-1', options), 700_000)
}

function send(
  world: DeadLetterWorld,
  properties: Record<string, string> = {},
  sysFlag = 0,
): ReturnType<DeadLetterWorld['ask']> {
  const header = {
    topic: 'orders',
    queueId: 0,
    producerGroup: 'P',
    sysFlag,
    bornTimestamp: world.admin.transport.clock.wallMs(),
  }
  return world.ask(
    sendRequest({ ...header, properties: formatProperties(Object.entries(properties)) }, 'x'),
  )
}

async function securedWorld(): Promise<AdminWorld> {
  const world = new AdminWorld(1, SECURED, undefined, {
    namesrv: SECURED,
    keys: credentialsFor('admin'),
  })
  await world.startNameServer()
  return world
}

async function startRaft(world: AdminWorld): Promise<BrokerNode[]> {
  const hosts = ['10.0.0.1', '10.0.0.2', '10.0.0.3']
  const dLegerPeers = hosts.map((host, i) => `n${i}-${host}:40911`).join(';')
  const group = { ...ONE, enableDLegerCommitLog: true, dLegerPeers }
  const nodes = hosts.map((host, i) => world.node(host, { ...group, dLegerSelfId: `n${i}` }))
  for (const node of nodes) await node.start()
  await world.pass(8000)
  return nodes
}

test('a master that does not return from a full restart is a problem until its loss is accepted', async () => {
  const world = await AdminWorld.start(1, 2)
  await kill(world, NAMESRV, BROKER_1, BROKER_2)
  await world.startNameServer()
  await world.startBroker(2)
  match(await doctor(world), /problem broker-1 is missing.*`apogee broker retire broker-1`/)
  match(await doctor(world), /a Raft group needs a quorum of its members to register/)
  await rejects(world.run('broker retire', ONE), /--accept-loss/)
  const lost = { ...ONE, acceptsLoss: true }
  match((await world.loss('broker retire', lost))!, /abandon its backlog \(size unknown\)/)
  deepEqual((await world.run('broker retire', lost)).problems, [])
  await restartNameServer(world)
  doesNotMatch(await doctor(world), /problem/)
  await world.settle((await world.startBroker(1)).stop(1000))
  deepEqual(await absent(world), ['broker-1'], 'it returned writable')
})

test('a renamed store leaves no missing name, and a damaged roster does not prevent startup', async () => {
  const world = await AdminWorld.start(2)
  await kill(world, NAMESRV, BROKER_1)
  await world.startNameServer()
  await world.startBroker(1, { brokerName: 'renamed' })
  deepEqual(await absent(world), [])
  await kill(world, NAMESRV, BROKER_1)
  const { disk } = world.machineAt(NAMESRV).boot()
  const changes = ['json', 'json.bak'].map((end) => ({
    kind: 'replace' as const,
    path: `/namesrv/kvConfig.brokers.${end}`,
    chunks: [Buffer.from('{')],
  }))
  await world.settle(new Promise((resolve) => disk.apply(changes, resolve)))
  await restartNameServer(world)
  deepEqual(await absent(world), [])
})

test('a retiring master rejects sends, but completes retries, timers and transactions', async () => {
  const world = await DeadLetterWorld.withBrokers(3, 2)
  const ask = async (code: number, fields: Record<string, unknown>): Promise<void> => {
    const texts = Object.entries(fields).map(([key, value]) => [key, String(value)] as const)
    const response = await world.ask({ code, fields: new Map(texts) })
    equal(response.code, 0, response.remark ?? '')
  }
  await world.send('orders', 1)
  const held = await world.pop('billing', { invisibleTime: 600_000 })
  await world.send('orders', 2)
  await send(world, { TIMER_DELAY_SEC: '100' })
  await send(world, { DELAY: '6' })
  const half = await send(world, { TRAN_MSG: 'true', PGROUP: 'P', UNIQ_KEY: 'half' }, 4)
  const first = await retire(world, { waitMs: 0 })
  deepEqual(first.backlog, { unread: 2, inflight: 1, retries: 0, scheduled: 2, transactions: 1 })
  deepEqual([first.isRetired, await writable(world)], [false, ['broker-2']])
  equal((await send(world)).code, ResponseCode.NO_PERMISSION)
  equal((await world.run('broker retire', { ...ONE, wait: '0' })).isNegative, true)

  await ask(RequestCode.END_TRANSACTION, {
    producerGroup: 'P',
    tranStateTableOffset: half.fields.get('queueOffset'),
    commitLogOffset: Number.parseInt(half.fields.get('msgId')!.slice(-16), 16),
    commitOrRollback: 8,
    msgId: 'half',
  })
  const offset = (await world.pull('orders'))[0]!.physicalOffset
  await ask(RequestCode.CONSUMER_SEND_MSG_BACK, { group: 'billing', offset, delayLevel: 1 })
  await world.pass(90_000)
  const { backlog } = await world.settle(world.admin.retirement.status('broker-1'))
  deepEqual(backlog, { ...EMPTY, unread: 5, inflight: 1, retries: 1 })
  await world.ack('billing', held)
  await world.drain('billing')
  await ask(RequestCode.UPDATE_CONSUMER_OFFSET, {
    consumerGroup: 'billing',
    topic: '%RETRY%billing',
    queueId: 0,
    commitOffset: 1,
  })
  deepEqual(await retire(world), { isRetired: true, backlog: EMPTY, warnings: [], problems: [] })
  await kill(world, BROKER_1)
  await world.startBroker(1)
  deepEqual(await writable(world), ['broker-2'])
  equal((await send(world)).code, ResponseCode.NO_PERMISSION)
  await kill(world, BROKER_1)
  deepEqual(await absent(world), [])
})

test('a dry run warns of dead letters, unread topics and topics that exist nowhere else', async () => {
  const world = await DeadLetterWorld.withBrokers(4, 2)
  await world.bury(['dead'])
  await world.send('orders', 1)
  await world.settle(world.admin.topics.create('local', {}, ONE))
  deepEqual((await world.run('broker retire', { ...ONE, isDry: true })).warnings, [
    'local exists only on broker-1.',
    '%DLQ%billing has open dead letters.',
    'orders has messages that no group reads.',
  ])
  deepEqual((await world.settle(world.admin.retirement.status('broker-2'))).warnings, [])
  deepEqual(await writable(world), ['broker-1', 'broker-2'])
  await rejects(world.run('broker retire', { brokerName: 'typo', acceptsLoss: true }), {
    code: 'ADMIN_BROKER_NOT_FOUND',
  })
  const replica = resolveBrokerNames(world.admin, commandOf('broker retire'), {
    brokerName: BROKER_1,
  })
  await rejects(world.settle(replica), /individually/)
})

test('stale routes work at first, and another operator can cancel', async () => {
  const world = await DeadLetterWorld.withBrokers(5)
  const failed = rejects(world.admin.retirement.retire('broker-1'), /cancelled/)
  await world.pass(30_000)
  deepEqual([await writable(world), (await send(world)).code], [[], 0])
  match(await doctor(world), /retire broker-1 --cancel/)
  await world.run('broker retire', { ...ONE, cancels: true })
  await world.settle(failed)
  const fields = new Map([['stage', String(RetirementStage.CLOSED)]])
  await world.ask({ code: ApogeeRequestCode.SET_RETIREMENT, fields })
  deepEqual([await writable(world), (await send(world)).code], [['broker-1'], 0])
})

test('a master that dies while it drains is still missing', async () => {
  const world = await AdminWorld.start(6, 2)
  const result = await retire(world, {
    waitMs: 0,
    onProgress: () => world.machineAt(BROKER_1).kill(),
  })
  deepEqual([result.isRetired, result.backlog, await absent(world)], [false, null, ['broker-1']])
})

test('a NameServer that is down is reported, and a second run updates it', async () => {
  const both = [NAMESRV, '10.0.1.2:9876']
  const world = new AdminWorld(7, { namesrvAddr: both.join(';') }, both)
  for (const number of [1, 2]) await world.startNameServer(number)
  for (const number of [1, 2]) await world.startBroker(number)
  await kill(world, both[1]!)
  deepEqual(
    (await retire(world)).problems.map(({ target }) => target),
    [both[1]],
  )
  await kill(world, BROKER_1)
  await world.startNameServer(2)
  await world.pass(5000)
  match(await doctor(world), /broker-1 is missing/)
  deepEqual((await retire(world)).problems, [])
  doesNotMatch(await doctor(world), /is missing/)
})

test('a missing slave is reported until it is retired, and a promoted slave stays read-only', async () => {
  const world = await AdminWorld.start(8, 1, { haAllowedPeers: '10.0.0.0/24' })
  await world.topic('orders')
  for (const brokerId of [1, 2])
    await world.startBroker(brokerId + 1, { ...ONE, brokerId, brokerRole: 'SLAVE' })
  await world.pass(5000)
  await kill(world, '10.0.0.3:10911')
  await restartNameServer(world)
  match(await doctor(world), /warning broker-1 is missing 1 of 2 slaves/)
  await world.run('broker retire', { ...ONE, slaves: true })
  doesNotMatch(await doctor(world), /is missing/)
  deepEqual(await writable(world), ['broker-1'])
  ok((await retire(world)).isRetired)
  await kill(world, BROKER_1, BROKER_2)
  await world.startBroker(2, ONE)
  await world.pass(15_000)
  deepEqual(await writable(world), [])
})

test('a Raft group retires across a failover', async () => {
  const world = await securedWorld()
  const nodes = await startRaft(world)
  await world.topic('orders')
  const { address } = await world.settle(world.admin.cluster.master('broker-1'))
  const result = world.admin.retirement.retire('broker-1')
  await world.pass(5900)
  await kill(world, address)
  const { isRetired, problems } = await world.settle(result, 120_000)
  deepEqual([isRetired, problems, await writable(world)], [true, [], []])
  const findings = await doctor(world)
  match(findings, /2 of 3 members are running/)
  doesNotMatch(findings, /innerClientAuthenticationCredentials|slaves/)
  for (const node of nodes) if (node.address !== address) await node.stop()
  deepEqual(await absent(world), [])
})

test('user changes stop reporting a broker once it is retired', async () => {
  const world = await securedWorld()
  for (const number of [1, 2]) await world.startBroker(number)
  await world.pass(6000)
  const missed = async (user: string): Promise<number> => {
    const granted = world.admin.access.grant(user, { sendsTo: ['orders'] }, { password: 'p' })
    return (await world.settle(granted)).problems.length
  }
  await kill(world, BROKER_1)
  ok((await missed('first')) > 0)
  await retire(world, { acceptsLoss: true })
  equal(await missed('second'), 0)
})

test('a broker without retirement support is left unchanged', async (t) => {
  const world = await DeadLetterWorld.withBrokers(9)
  const decode = KVTable.decode.bind(KVTable)
  t.mock.method(KVTable, 'decode', (...input: Parameters<typeof decode>) => {
    const body = decode(...input)
    if ('table' in body) body.table.delete('retirementStage')
    return body
  })
  await rejects(retire(world), { code: 'ADMIN_NOT_SUPPORTED', message: /brokerPermission=4/ })
  deepEqual(await writable(world), ['broker-1'])
})

test('a dead Raft follower is not blamed on credentials', async () => {
  const world = await securedWorld()
  const nodes = await startRaft(world)
  const { address } = await world.settle(world.admin.cluster.master('broker-1'))
  const dead = nodes.find((node) => node.address !== address)!
  const others = nodes.filter((node) => node !== dead)
  dead.kill()
  await world.until(() =>
    others.some((one) => one.services.users.service!.sync!.unsynced().length > 0),
  )
  const findings = await doctor(world)
  match(findings, /cannot synchronize users .*running and reachable/)
  doesNotMatch(findings, /innerClientAuthenticationCredentials/)
})

import { deepEqual, equal, match, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { AccessControl, UserFetcher } from '@apogee/access'
import { silentLogger } from '@apogee/base'
import { ApogeeRequestCode, ResponseCode } from '@apogee/protocol'
import { BrokerConfig } from '../config/broker-config.ts'
import { isLeader } from '../replication/raft/testing/raft-brokers.ts'
import { addUser, SECURED, signedClient } from '../testing/secured.ts'
import { type BrokerNode, brokerHost, nameServerHost } from '../testing/server-world.ts'
import { UserWorld } from './testing/user-world.ts'

type Nodes = [BrokerNode, BrokerNode, BrokerNode]

const SLAVE = { brokerName: 'b0', brokerRole: 'SLAVE', brokerId: 1 } as const
const NEW_ADMIN = { accessKey: 'admin', secretKey: 'changed' }
/** A NameServer without access control answers SYNC_USERS as Apache's does. */
const OPEN_NAME_SERVER = { namesrv: {} }

function addressesOf(world: UserWorld, nodes: readonly BrokerNode[]): string[] {
  return [...nodes.map(({ address }) => address), ...world.nameservers]
}

function has({ services }: BrokerNode, name: string): boolean {
  return services.access!.table.get(name) !== undefined
}

function metric({ broker }: BrokerNode, name: string): number {
  return [...broker!.metrics()].find((one) => one.name === name)!.value
}

test('every server has an acknowledged change, also after a power cut of all', async () => {
  const world = new UserWorld(1, { nameServers: [nameServerHost(1), nameServerHost(2)] })
  const nodes = await world.start({}, SLAVE, { brokerClusterName: 'other' })
  equal((await world.create(nodes[1]!.address, 'shop')).code, 0)
  for (const host of [...world.nameServerHosts, ...nodes.map((it) => it.host)]) {
    world.world.host(host).cutPower()
    const files = [...world.world.host(host).disk.contents()]
    const withPassword = files.filter(([, bytes]) =>
      Buffer.from(bytes).includes('password-of-shop'),
    )
    deepEqual(
      withPassword.map(([path]) => /users\.json(\.bak)?$/.test(path)),
      [true, true],
      host,
    )
  }
  await world.startNameServers()
  deepEqual(await world.signIn(world.nameservers, 'shop'), [0, 0])
})

test('a broker with a new disk has the users before it serves, and its initial password does not count', async () => {
  for (const options of [{}, OPEN_NAME_SERVER]) {
    const world = new UserWorld(2, options)
    const [a, b] = (await world.start({}, {})) as Nodes
    await world.create(a.address, 'shop')
    await world.update(a.address, 'admin', { password: NEW_ADMIN.secretKey })
    b.simHost.replaceDisk()
    await b.start()
    deepEqual(b.services.access!.table.list(), a.services.access!.table.list())
    deepEqual(await world.signIn([b.address], 'admin'), [16])
    equal(metric(b, 'apogee_access_sync_failures_total'), 0)
  }
})

test('a NameServer with a new disk asks clients to try again until a broker has brought the users', async () => {
  const world = new UserWorld(3)
  const [a] = (await world.start({})) as Nodes
  await world.update(a.address, 'admin', { password: NEW_ADMIN.secretKey })
  a.simHost.pause()
  world.world.host(nameServerHost(1)).kill()
  world.world.host(nameServerHost(1)).replaceDisk()
  await world.startNameServers()
  for (const as of ['admin', NEW_ADMIN]) {
    deepEqual(await world.signIn(world.nameservers, as), [ResponseCode.SYSTEM_BUSY])
  }
  a.simHost.resume()
  await world.pass(1500)
  deepEqual(await world.signIn(world.nameservers, NEW_ADMIN), [0])
  deepEqual(await world.signIn(world.nameservers, 'admin'), [16])
})

test('a partition heals, and a broker whose clock is a year ahead does not bring a deleted user back', async () => {
  const world = new UserWorld(4, OPEN_NAME_SERVER)
  const [a, b, c] = (await world.start({}, {}, {})) as Nodes
  await world.create(a.address, 'shop')
  c.simHost.jumpWall(365 * 86_400_000)
  world.world.network.partition([c.host], [a.host, b.host, nameServerHost(1)])
  await world.grant(c.address, 'shop', ['Topic:secret=Sub'])
  await world.create(c.address, 'lonely')
  await world.delete(a.address, 'shop')
  deepEqual(
    (await world.status(a.address)).unsyncedPeers.map(({ address }) => address),
    [c.address],
  )
  const beforeMs = world.world.clock.monotonicMs()
  await world.create(a.address, 'shop', { password: 'second' })
  ok(world.world.clock.monotonicMs() - beforeMs < 500, 'a change does not wait for a silent broker')
  world.world.network.heal()
  const digest = ({ services }: BrokerNode): string => services.users.service!.records.digest
  await world.until(() => digest(a) === digest(c) && digest(b) === digest(c), 30_000, 500)
  const { passwords, rules } = c.services.access!.table.get('shop')!
  deepEqual([passwords, rules, has(b, 'lonely')], [['second'], [], true])
})

test('a SYNC_MASTER confirms a change only when a slave has it', async () => {
  const world = new UserWorld(5)
  const [master, slave] = (await world.start({ brokerRole: 'SYNC_MASTER' }, SLAVE, {})) as Nodes
  equal((await world.create(master.address, 'first')).code, 0)
  await slave.stop()
  const answer = await world.create(master.address, 'shop')
  equal(answer.code, ResponseCode.SLAVE_NOT_AVAILABLE)
  match(
    answer.remark!,
    /^\[USERS_NOT_CONFIRMED\] the change is stored and in effect on this broker/,
  )
  await slave.start()
  ok(has(slave, 'shop'))
  await world.pass(100)
  equal((await world.create(master.address, 'shop')).code, 0)
})

test('a Raft group without a NameServer keeps users through a failover, and needs a majority', async () => {
  const world = new UserWorld(6, { nameServers: [] })
  const dLegerPeers = [0, 1, 2].map((i) => `n${i}-${brokerHost(i + 1)}:40911`).join(';')
  const group = { brokerName: 'b0', enableDLegerCommitLog: true, dLegerPeers }
  const nodes = await world.start(...[0, 1, 2].map((i) => ({ ...group, dLegerSelfId: `n${i}` })))
  await world.until(() => nodes.some(isLeader))
  await world.pass(1100)
  const leader = nodes.find(isLeader)!
  const [one, other] = nodes.filter((node) => node !== leader) as Nodes
  equal((await world.create(leader.address, 'shop')).code, 0)
  leader.simHost.replaceDisk()
  deepEqual(await world.signIn([one.address, other.address], 'shop'), [0, 0])
  equal((await world.create(one.address, 'second')).code, 0)
  other.kill()
  match((await world.create(one.address, 'third')).remark!, /1 of the 3 members/)
  await leader.start()
  await world.until(() => ['shop', 'second', 'third'].every((name) => has(leader, name)))
})

test('the servers change their inner password in turn, and the old one ends', async () => {
  const world = new UserWorld(7)
  const [a, b] = (await world.start({}, {})) as Nodes
  const next = { accessKey: 'server', secretKey: 'next' }
  await world.update(a.address, 'server', { password: next.secretKey, rotation: 'begin' })
  await b.stop()
  await b.start({ innerClientAuthenticationCredentials: JSON.stringify(next) })
  await world.pass(100)
  await world.create(a.address, 'from-old')
  await world.create(b.address, 'from-new')
  ok(has(b, 'from-old') && has(a, 'from-new'))
  await world.update(b.address, 'server', { rotation: 'finish' })
  deepEqual(await world.signIn([b.address], 'server'), [16])
  deepEqual(await world.signIn(addressesOf(world, [a, b]), next), [0, 0, 0])
})

test('a table of several pages reaches a new broker and a proxy, and an idle cluster sends little', async () => {
  const world = new UserWorld(8, OPEN_NAME_SERVER)
  const [a, b] = (await world.start({}, {})) as Nodes
  const control = a.services.access!
  await b.stop()
  const passwords = ['x'.repeat(100_000)]
  for (let i = 0; i < 13; i++)
    control.table.create(`u${i}`, { passwords, isSuper: false, isEnabled: true })
  await b.start()
  equal((await world.status(b.address)).digest, (await world.status(a.address)).digest)
  equal(b.services.access!.table.size, 14)

  const { clock } = world.world.host('10.0.7.1').boot()
  const deps = { clock, log: silentLogger, clusterNames: () => [] }
  const proxy = new AccessControl(BrokerConfig.of(SECURED).values, deps)
  const client = signedClient(world, '10.0.7.2', 'server')
  const fetcher = new UserFetcher(proxy, { client, brokers: async () => ['10.0.0.9:1', a.address] })
  control.fileUsers = new Map([['old', { ...control.table.get('admin')!, name: 'old' }]])
  await world.settle(fetcher.refresh())
  deepEqual(proxy.users(), control.users())
  control.table.delete('u0')
  addUser(control, 'shop', 'Topic:orders=Pub')
  await world.until(() => proxy.account('shop') !== undefined)
  deepEqual(proxy.users(), control.users())
  fetcher.stop()

  const syncs = (): number =>
    [...a.services.requests.latencies()]
      .filter(({ requestCode }) => requestCode === ApogeeRequestCode.SYNC_USERS)
      .reduce((sum, { histogram }) => sum + histogram.count, 0)
  await world.until(() => has(b, 'shop'), 20_000, 500)
  await world.pass(2000)
  const before = syncs()
  await world.pass(20_000)
  ok(syncs() - before <= 5, `${syncs() - before} requests`)
})

test('a proxy keeps nothing of deleted users and removed rules', async () => {
  const world = new UserWorld(9, { nameServers: [] })
  const [a] = (await world.start({})) as Nodes
  const control = a.services.access!
  const { clock } = world.world.host('10.0.7.1').boot()
  const deps = { clock, log: silentLogger, clusterNames: () => [] }
  const proxy = new AccessControl(BrokerConfig.of(SECURED).values, deps)
  const client = signedClient(world, '10.0.7.2', 'server')
  const fetcher = new UserFetcher(proxy, { client, brokers: async () => [a.address] })
  for (const name of ['job', 'reused', 'shop']) addUser(control, name, 'Topic:orders=Pub')
  await world.settle(fetcher.refresh())
  for (const name of ['admin', 'job', 'reused']) control.table.delete(name)
  addUser(control, 'reused', 'Topic:other=Sub')
  control.table.removeRules('shop', null)
  await world.settle(fetcher.refresh())
  fetcher.stop()
  deepEqual(proxy.users(), control.users())
  deepEqual([...proxy.table.names()].sort(), ['reused', 'shop'])
  deepEqual(
    proxy.table.registersOf('shop').map(({ key }) => key),
    ['created', 'isEnabled', 'isSuper', 'passwords'],
  )
})

test('a proxy lists the users of a broker that does not know SYNC_USERS', async () => {
  const world = new UserWorld(9, { nameServers: [] })
  const [a] = (await world.start({})) as Nodes
  addUser(a.services.access!, 'shop', 'Topic:orders=Pub')
  const handle = (): { code: number } => ({ code: ResponseCode.REQUEST_CODE_NOT_SUPPORTED })
  a.broker!.registry.replace({
    code: ApogeeRequestCode.SYNC_USERS,
    lane: 'admin',
    access: 'user',
    header: {},
    handle,
  })
  const deps = {
    clock: world.world.host('10.0.7.1').boot().clock,
    log: silentLogger,
    clusterNames: () => [],
  }
  const proxy = new AccessControl(BrokerConfig.of(SECURED).values, deps)
  const client = signedClient(world, '10.0.7.2', 'server')
  await world.settle(new UserFetcher(proxy, { client, brokers: async () => [a.address] }).refresh())
  deepEqual(proxy.users(), a.services.access!.users())
})

import { deepEqual, equal, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { silentLogger } from '@apogee/base'
import { RequestCode, ResponseCode, UnRegisterBrokerRequestHeader } from '@apogee/protocol'
import type { BrokerConfigValues } from '../config/config-table.ts'
import { ClusterWorld } from '../replication/slave/testing/cluster-world.ts'

const [ONE, TWO, THREE] = ['10.0.9.1', '10.0.9.2', '10.0.9.3'] as const

/** Two NameServers under the name `ns`, and a broker that is not started yet. */
async function setUp(values: Partial<BrokerConfigValues> = {}) {
  const cluster = new ClusterWorld(39, [ONE, TWO])
  const warnings: unknown[] = []
  cluster.log = { ...silentLogger, warn: ({ event }: { event?: unknown }) => warnings.push(event) }
  const { network } = cluster.world
  network.setName('ns', [ONE, TWO])
  await cluster.startNameServers()
  const node = cluster.node('10.0.0.1', { namesrvAddr: 'ns:9876', ...values })
  /** Returns those of the NameServers that have a route to the broker. */
  const knowing = async (...hosts: string[]): Promise<string[]> => {
    const found: string[] = []
    for (const host of hosts) if ((await cluster.route('TBW102', host)) !== null) found.push(host)
    return found
  }
  return { cluster, network, node, knowing, warnings }
}

test('a broker registers with every address of a name, also with slow DNS, and follows the name', async () => {
  const { cluster, knowing, network, node } = await setUp()
  network.delayLookups(5_000)
  await node.start()
  await cluster.pass(5_200)
  deepEqual(await knowing(ONE, TWO), [ONE, TWO])
  network.delayLookups(0)
  await cluster.pass(5_000)
  await cluster.startNameServers(THREE)
  network.setName('ns', [TWO, THREE])
  await cluster.pass(2_200)
  deepEqual(await knowing(ONE, TWO, THREE), [ONE, TWO, THREE])
  await cluster.pass(12_000)
  deepEqual(await knowing(ONE, TWO, THREE), [TWO, THREE])
  network.setName('ns', [])
  await cluster.pass(30_000)
  deepEqual(await knowing(TWO, THREE), [TWO, THREE])
})

test('a name that does not resolve at the start is logged once, and used when it does', async () => {
  const { cluster, network, node, warnings } = await setUp({ namesrvAddr: 'late:9876' })
  await node.start()
  await cluster.pass(10_000)
  // One machine with two kinds of address.
  network.setName('late', ['fd00::1', ONE])
  await cluster.until(() => node.services.outer.registeredCount === 1, 3_000)
  equal(node.services.outer.nameServerCount, 1)
  deepEqual(warnings, ['name_server_lookup_failed'])
})

test('namesrvAddr changes at runtime, and a NameServer that is dropped forgets the broker', async () => {
  const { cluster, knowing, node } = await setUp({ namesrvAddr: '' })
  await node.start()
  for (const hosts of [[ONE], [ONE, TWO], [TWO], []]) {
    const body = Buffer.from(`namesrvAddr=${hosts.map((host) => `${host}:9876`).join(';')}`)
    const changed = await cluster.call(node.address, RequestCode.UPDATE_BROKER_CONFIG, {}, {}, body)
    equal(changed.code, ResponseCode.SUCCESS)
    await cluster.pass(100)
    deepEqual(await knowing(ONE, TWO), hosts)
  }
})

test('a NameServer that returns has the broker within a second, and its absence is logged once', async () => {
  const { cluster, node, warnings } = await setUp()
  await node.start()
  await cluster.pass(100)
  await cluster.settle(cluster.bootNameServer(ONE))
  await cluster.pass(1_000)
  cluster.world.host(ONE).kill()
  // The machine runs and refuses connections.
  cluster.world.host(ONE).boot()
  await cluster.pass(40_000)
  await cluster.startNameServers(ONE)
  await cluster.until(() => node.services.outer.registeredCount === 2, 1_000)
  deepEqual(warnings, ['name_server_registration_failed'])
})

test('a broker notices within seconds that the machine of a NameServer has vanished', async () => {
  const { cluster, node } = await setUp()
  await node.start()
  await cluster.pass(5_000)
  cluster.world.host(ONE).cutPower()
  ok((await cluster.until(() => node.services.outer.registeredCount === 1)) < 8_000)
})

for (const [how, values] of [
  ['by its missing heartbeats', {}],
  ['by TCP keep-alive when it sends none', { brokerHeartbeatInterval: 60_000 }],
] as const) {
  test(`a NameServer finds a broker that has vanished ${how}`, async () => {
    const { cluster, knowing, node } = await setUp(values)
    await node.start()
    await cluster.pass(20_000)
    // A pause within the timeout costs the broker nothing.
    node.simHost.pause()
    await cluster.pass('brokerHeartbeatInterval' in values ? 40_000 : 8_000)
    deepEqual(await knowing(ONE), [ONE])
    node.simHost.resume()
    await cluster.pass(2_000)
    // Only the missing heartbeats show a process that hangs.
    if ('brokerHeartbeatInterval' in values) node.simHost.cutPower()
    else node.simHost.pause()
    await cluster.pass(15_100)
    deepEqual(await knowing(ONE, TWO), [])
  })
}

test('a broker registers again when its heartbeat shows that a NameServer has lost it', async () => {
  const { cluster, knowing, node } = await setUp()
  await node.start()
  await cluster.pass(100)
  const { brokerClusterName: clusterName, brokerName } = node.services.config.values
  const header = { brokerAddr: node.address, brokerId: 0, brokerName, clusterName }
  const code = RequestCode.UNREGISTER_BROKER
  await cluster.call(`${ONE}:9876`, code, UnRegisterBrokerRequestHeader, header)
  deepEqual(await knowing(ONE), [])
  await cluster.pass(1_100)
  deepEqual(await knowing(ONE), [ONE])
})

test('with a URL, a broker serves without a list, and registers with each list that it is given', async () => {
  const url = 'http://addresses.test/list'
  const { cluster, knowing, node } = await setUp({ namesrvAddr: url })
  const { config } = await node.start()
  const { outer } = node.services
  deepEqual([config.hasNameServers, outer.nameServerCount, outer.registeredCount], [true, 1, 0])
  for (const host of [ONE, TWO]) {
    config.setFetchedNameServers([`${host}:9876`])
    await cluster.pass(500)
    deepEqual(await knowing(ONE, TWO), [host])
  }
  equal(config.dump().get('namesrvAddr'), url)
  deepEqual(config.forRestart(10_911).nameServers, [`${TWO}:9876`])

  const change = (text: string): string[] =>
    config.update(new Map([['namesrvAddr', text]])).map(({ code }) => code)
  deepEqual(change('http://other.test/list'), ['CONFIG_NOT_RELOADABLE'])
  deepEqual(change(`${ONE}:9876`), [])
  config.setFetchedNameServers([`${TWO}:9876`])
  await cluster.pass(500)
  deepEqual(await knowing(ONE, TWO), [ONE])
  deepEqual(change(url), [])
  await cluster.pass(500)
  deepEqual(await knowing(ONE, TWO), [TWO])
})

import { equal, ok, rejects } from 'node:assert/strict'
import { test } from 'node:test'
import { silentLogger as log } from '@apogee/base'
import { drainPromises, SimWorld } from '@apogee/env/sim'
import { ResponseCode } from '@apogee/protocol'
import { HandlerRegistry, RemotingServer } from '@apogee/remoting'
import { Remote } from './remote.ts'

const HOSTS = ['10.0.1.1', '10.0.1.2']

async function setUp() {
  const world = new SimWorld(1)
  const settle = <T>(work: Promise<T>): Promise<T> => world.clock.settle(work, drainPromises)
  const registry = new HandlerRegistry()
  for (const host of HOSTS) {
    const env = world.host(host).boot()
    await settle(new RemotingServer({ host, port: 9876 }, { env, log, registry }).start())
  }
  world.network.setName('ns', HOSTS)
  const env = world.host('10.0.2.1').boot()
  const remote = new Remote(() => ['ns:9876'], 3_000, { env, log, registry, opened() {} })
  return { world, settle, remote }
}

test('the other NameServer of a name is asked when the first one hangs', async () => {
  const { remote, settle, world } = await setUp()
  world.host(HOSTS[0]!).pause()
  const { code } = await settle(remote.askNameServer(105, new Map()))
  equal(code, ResponseCode.REQUEST_CODE_NOT_SUPPORTED)
})

test('a connection to a machine that has vanished ends within seconds, and a quiet one stays', async () => {
  const { remote, settle, world } = await setUp()
  const address = `${HOSTS[0]}:9876`
  const connection = remote.connection(address)
  world.clock.runFor(20_000)
  ok(connection.open)
  world.host(HOSTS[0]!).cutPower()
  await rejects(settle(remote.invoke(address, 11, new Map(), null, 9_000)), /no_sign_of_life/)
})

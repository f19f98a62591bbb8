import { deepEqual, equal, match } from 'node:assert/strict'
import { test } from 'node:test'
import { addUser, credentialsFor, heartbeatRequest, SECURED } from '@apogee/broker/testing'
import { ApogeeRequestCode, ResponseCode } from '@apogee/protocol'
import { factsOf, handler, refuse } from '@apogee/remoting'
import { proxyHost, RelayWorld, sendTo } from './testing/relay-world.ts'

const inner = credentialsFor('server')

function securedWorld(): RelayWorld {
  return new RelayWorld({ values: SECURED, namesrv: SECURED })
}

function addressAt(world: RelayWorld): string {
  return world.nodes[0]!.services.consumers.findChannel('g', 'c1')!.connection.remoteAddress.split(
    ':',
  )[0]!
}

/** Makes the first broker respond to the handshake as Apache's broker and earlier versions do. */
function removeHandshake(world: RelayWorld): void {
  const { registry } = world.nodes[0]!.broker!
  const facts = factsOf(registry.get(ApogeeRequestCode.PROXY_CONNECTION)!)
  const handle = () => refuse(ResponseCode.REQUEST_CODE_NOT_SUPPORTED, 'not supported')
  registry.replace(handler({ ...facts, header: {}, handle }))
}

test("brokers check the client's own signature, permissions and address", async () => {
  const world = await securedWorld().start(1, { inner })
  const access = world.nodes[0]!.broker!.access!
  addUser(access, 'app', 'Topic:orders=Pub,Sub', 'Group:g=Sub')
  const { rules } = access.account('app')!.user
  access.table.putRules(
    'app',
    rules.map((rule) => ({ ...rule, sourceIps: ['10.0.2.1'] })),
  )
  addUser(access, 'other')
  const user = credentialsFor('app')
  const allowed = world.client({ user })
  await world.call(allowed, sendTo('broker-1'))
  await world.call(allowed, heartbeatRequest({}))
  equal(addressAt(world), '10.0.2.1')
  const refused = [
    { user },
    { user: { ...user, secretKey: 'wrong' } },
    { user: credentialsFor('other') },
    {},
  ]
  for (const options of refused) {
    const client = world.client(options)
    for (const request of [sendTo('broker-1'), heartbeatRequest({ clientId: 'c2' })]) {
      equal((await world.ask(client, request)).code, ResponseCode.NO_PERMISSION)
    }
  }
  deepEqual(world.membersAt(world.nodes[0]!), ['c1'])
})

test('a replayed heartbeat keeps its signature', async () => {
  const world = await securedWorld().start(1, { inner })
  await world.call(world.client({ user: credentialsFor('admin') }), heartbeatRequest({}))
  const node = world.nodes[0]!
  node.kill()
  await node.start()
  await world.until(() => world.membersAt(node).length === 1, 5000)
})

test('a proxy without credentials is told that it needs them', async () => {
  const world = await securedWorld().start(1)
  const { remark } = await world.ask(
    world.client({ user: credentialsFor('admin') }),
    sendTo('broker-1'),
  )
  match(remark!, /^\[PROXY_NOT_ADMITTED\] .* needs authenticationEnabled/)
})

test("a broker that cannot learn the client's address is used only without access control", async () => {
  const secured = await securedWorld().start(1, { inner })
  removeHandshake(secured)
  const { remark } = await secured.ask(
    secured.client({ user: credentialsFor('admin') }),
    sendTo('broker-1'),
  )
  match(remark!, /^\[PROXY_NOT_ADMITTED\] .* must be an Apogee broker/)
  const open = await new RelayWorld().start(1)
  removeHandshake(open)
  await open.call(open.client(), sendTo('broker-1'))
})

for (const [proxyProtocolAllowedPeers, address] of [
  ['', proxyHost(1)],
  [proxyHost(1), '10.0.2.1'],
] as const) {
  test(`without access control and with proxyProtocolAllowedPeers '${proxyProtocolAllowedPeers}', the broker sees ${address}`, async () => {
    const world = await new RelayWorld({ values: { proxyProtocolAllowedPeers } }).start(1)
    await world.call(world.client(), heartbeatRequest({}))
    equal(addressAt(world), address)
  })
}

// The effects of a change of the master on consumer groups, offsets and the proxy itself.
import { deepEqual, equal, match, ok } from 'node:assert/strict'
import { test } from 'node:test'
import {
  type BrokerNode,
  heartbeatRequest,
  isLeader,
  popFields,
  pullRequest,
} from '@apogee/broker/testing'
import {
  ApogeeRequestCode,
  OUTCOME_UNKNOWN,
  PullSysFlag,
  RequestCode,
  ResponseCode,
} from '@apogee/protocol'
import {
  type ClientRequest,
  factsOf,
  HANDSHAKES_MAX,
  HandlerRegistry,
  handler,
  type RemotingClient,
  refuse,
  success,
} from '@apogee/remoting'
import {
  named,
  PROXY,
  proxyAddress,
  pullFrom,
  RelayWorld,
  sendTo,
  TIMEOUT_MS,
} from './testing/relay-world.ts'

const LIST: ClientRequest = {
  code: RequestCode.GET_CONSUMER_LIST_BY_GROUP,
  fields: new Map([['consumerGroup', 'g']]),
}

function offsetRequest(code: number, fields: Record<string, string> = {}): ClientRequest {
  const queue = { consumerGroup: 'g', topic: 'orders', queueId: '0' }
  return named('broker-1', { code, fields: new Map(Object.entries({ ...queue, ...fields })) })
}

/** Kills a broker. Its machine refuses connections. */
function crash(node: BrokerNode): void {
  node.kill()
  node.simHost.boot()
}

async function restart(node: BrokerNode): Promise<void> {
  node.kill()
  await node.start()
}

/** Starts a member at each of two proxies. Returns the lists that they get from then on, whenever they are notified. */
async function watchMembers(world: RelayWorld): Promise<string[]> {
  // The proxies must not poll the NameServer at the same moments.
  await world.pass(125)
  await world.startProxy({}, 2)
  const lists: string[] = []
  for (const number of [1, 2]) {
    const address = proxyAddress(number)
    const handle = () => {
      void client.invoke(address, LIST, TIMEOUT_MS).then(({ body, code }) => {
        if (code === ResponseCode.SUCCESS) lists.push(String(String(body).match(/c\d/g)!.sort()))
      })
      return success()
    }
    const code = RequestCode.NOTIFY_CONSUMER_IDS_CHANGED
    const registry = new HandlerRegistry().add(
      handler({ code, lane: 'heartbeat', header: {}, handle }),
    )
    const client: RemotingClient = world.client({ registry })
    await world.call(client, heartbeatRequest({ clientId: `c${number}` }), address)
  }
  await world.pass(6000)
  lists.length = 0
  return lists
}

for (const fault of ['crash', 'transfer'] as const) {
  test(`after a leader ${fault}, no consumer gets an incomplete list of members`, async () => {
    const world = await new RelayWorld().start(0)
    await world.addRaftGroup()
    const lists = await watchMembers(world)
    if (fault === 'crash') crash(world.leader)
    else ok(world.leader.services.ha.raft!.node.transferLeadership())
    await world.pass(6000)
    deepEqual([...new Set(lists)], ['c1,c2'])
  })
}

test('a restarted master is not asked for the members while it may lack some', async () => {
  const world = await new RelayWorld().start(2)
  const lists = await watchMembers(world)
  world.nodes[0]!.kill()
  await world.pass(300)
  await world.nodes[0]!.start()
  await world.until(() => !world.proxy.directory.all[0]!.isDown)
  await world.pass(3000)
  deepEqual([...new Set(lists)], ['c1,c2'])
})

test('no other broker is asked for a list of members that the first one withholds', async () => {
  const world = await new RelayWorld().start(2)
  const client = world.client()
  await world.call(client, heartbeatRequest({}))
  world.nodes[0]!.services.returning.mustKeepQueues = () => true
  match((await world.ask(client, LIST)).remark ?? '', /keep the current queues/)
})

test('a pull that was waiting during a restart does not lower the committed offset', async () => {
  const world = await new RelayWorld().start(1)
  const node = world.nodes[0]!
  const client = world.client()
  for (const body of ['a', 'b']) await world.call(client, sendTo('broker-1', body))
  await world.call(client, pullFrom('broker-1'))
  const sysFlag = PullSysFlag.SUBSCRIPTION | PullSysFlag.SUSPEND | PullSysFlag.COMMIT_OFFSET
  const header = { queueOffset: 2, commitOffset: 1, sysFlag, suspendMs: 15_000 }
  const pull = client.invoke(PROXY, named('broker-1', pullRequest(header)), 30_000)
  await world.call(client, offsetRequest(RequestCode.UPDATE_CONSUMER_OFFSET, { commitOffset: '2' }))
  await world.pass(6000)
  await restart(node)
  await world.pass(3000)
  equal(node.services.offsets.queryOffset('g', 'orders', 0), 2)
  equal((await pull).code, ResponseCode.PULL_RETRY_IMMEDIATELY)
})

test('POP requests that were waiting during a restart end, and take no messages later', async () => {
  const world = await new RelayWorld().start(1)
  const client = world.client()
  await world.call(client, sendTo('broker-1'))
  const poll = async (code: number, changes: Parameters<typeof popFields>[0]): Promise<number> => {
    const fields = popFields({ queueId: 1, pollTime: 15_000, ...changes })
    return (await client.invoke(PROXY, named('broker-1', { code, fields }), 25_000)).code
  }
  const polls = Promise.all([
    poll(RequestCode.POP_MESSAGE, {}),
    poll(RequestCode.POP_MESSAGE, { consumerGroup: 'ordered', order: true, attemptId: 'a' }),
    poll(RequestCode.NOTIFICATION, {}),
  ])
  await world.pass(12_000)
  await restart(world.nodes[0]!)
  const { POLLING_TIMEOUT, SERVICE_NOT_AVAILABLE, SUCCESS } = ResponseCode
  deepEqual(await world.settle(polls), [POLLING_TIMEOUT, SERVICE_NOT_AVAILABLE, SUCCESS])
})

test('a refusal says whether the broker may have stored the message', async () => {
  const world = await new RelayWorld().start(2)
  const client = world.client()
  await world.call(client, sendTo('broker-1'))
  world.nodes[0]!.simHost.pause()
  ok((await world.ask(client, sendTo('broker-1'))).remark!.includes(OUTCOME_UNKNOWN))
  ok(!(await world.ask(client, sendTo('broker-1'))).remark!.includes(OUTCOME_UNKNOWN))
})

test('a slave that stands in for its master does not report that a group has no offset', async () => {
  const world = await new RelayWorld({ values: { haAllowedPeers: '10.0.0.0/24' } }).start(1)
  await world.addBroker({ brokerName: 'broker-1', brokerId: 1, brokerRole: 'SLAVE' })
  const client = world.client()
  await world.call(client, sendTo('broker-1'))
  await world.pass(15_000)
  const query = offsetRequest(RequestCode.QUERY_CONSUMER_OFFSET, { setZeroIfNotFound: 'false' })
  equal((await world.ask(client, query)).code, ResponseCode.QUERY_NOT_FOUND)
  crash(world.nodes[0]!)
  await world.pass(1000)
  match(
    (await world.ask(client, query)).remark!,
    /^\[PROXY_BROKER_UNAVAILABLE\] .* only its master/,
  )
})

test('pulls wait for the election although the old leader has already restarted', async () => {
  const world = await new RelayWorld().start(0)
  await world.addRaftGroup()
  const client = world.client()
  await world.call(client, sendTo('group'))
  const { leader } = world
  // The other members are slow to elect.
  const others = world.nodes.filter((node) => node !== leader)
  for (const { simHost } of others) simHost.pause()
  world.world.clock.after(1000, () => {
    for (const { simHost } of others) simHost.resume()
  })
  await restart(leader)
  await world.pass(600)
  ok(!world.nodes.some(isLeader))
  await world.call(client, pullFrom('group'))
})

test('a master that resets its connections counts as down at once, although new ones time out', async () => {
  const world = await new RelayWorld().start(2)
  const client = world.client()
  await world.call(client, sendTo('broker-1'))
  await world.pass(500)
  world.nodes[0]!.kill()
  const startMs = world.nowMs
  equal((await world.ask(client, sendTo('broker-1'))).code, ResponseCode.SERVICE_NOT_AVAILABLE)
  ok(world.nowMs - startMs < 200, `${world.nowMs - startMs} ms`)
})

test('a broker name is forgotten when another one has taken its address', async () => {
  const world = await new RelayWorld().start(1)
  const node = world.nodes[0]!
  node.kill()
  node.simHost.replaceDisk()
  await world.node(node.host, { brokerName: 'renamed' }).start()
  await world.pass(1000)
  deepEqual(
    world.proxy.directory.all.map(({ name }) => name),
    ['renamed'],
  )
})

test('idle clients reconnect ever more slowly to a broker that refuses the proxy, but a request does at once', async () => {
  const world = await new RelayWorld().start(2)
  const { registry } = world.nodes[0]!.broker!
  const accepting = registry.get(ApogeeRequestCode.PROXY_CONNECTION)!
  let handshakes = 0
  const handle = () => {
    handshakes++
    return refuse(ResponseCode.SYSTEM_BUSY, 'too many connections')
  }
  registry.replace(handler({ ...factsOf(accepting), header: {}, handle }))
  const client = world.client()
  await world.call(client, heartbeatRequest({}))
  await world.pass(20_000)
  equal(handshakes, 5)
  registry.replace(accepting)
  await world.call(client, sendTo('broker-1'))
  deepEqual(world.membersAt(world.nodes[0]!), ['c1'])
})

test('a send waits for a slow master while the other master is down', async () => {
  const world = await new RelayWorld().start(2)
  const client = world.client()
  await world.call(client, sendTo('broker-2'))
  for (const { simHost } of world.nodes) simHost.pause()
  await world.pass(3000)
  ok(world.proxy.directory.all.every(({ isDown }) => isDown))
  const send = client.invoke(PROXY, sendTo('broker-2'), 3000)
  await world.pass(300)
  world.nodes[1]!.simHost.resume()
  equal((await world.settle(send)).code, ResponseCode.SUCCESS)
})

test('the proxy limits its pending connections to each broker, except for producers', async (t) => {
  const world = await new RelayWorld().start(2, { connectionsMax: 1000 })
  const [busy, other] = world.nodes as [BrokerNode, BrokerNode]
  const { mock } = t.mock.method(world.proxy, 'dial')
  const dials = (): number => mock.calls.filter((call) => call.arguments[0] === busy.address).length
  busy.simHost.pause()
  const consumers = HANDSHAKES_MAX + 20
  const heartbeats = Array.from({ length: consumers }, (_, index) =>
    world.client().invoke(PROXY, heartbeatRequest({ clientId: `c${index}` }), TIMEOUT_MS),
  )
  await world.settle(Promise.all(heartbeats))
  deepEqual([dials(), world.membersAt(other).length], [HANDSHAKES_MAX, consumers])
  const send = world.client().invoke(PROXY, sendTo('broker-1'), TIMEOUT_MS)
  await world.pass(100)
  equal(dials(), HANDSHAKES_MAX + 1)
  busy.simHost.resume()
  equal((await world.settle(send)).code, ResponseCode.SUCCESS)
  await world.until(() => world.membersAt(busy).length === consumers, 500)
})

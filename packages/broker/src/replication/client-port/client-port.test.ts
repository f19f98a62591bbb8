import { deepEqual, equal, match, ok, rejects } from 'node:assert/strict'
import { test } from 'node:test'
import {
  ApogeeRequestCode,
  encodeFrame,
  LanguageCode,
  MEMBER_ROUTE,
  RequestCode,
  ResponseCode,
} from '@apogee/protocol'
import { factsOf, handler, refuse, success } from '@apogee/remoting'
import { popFields, poppedFrom } from '../../testing/pop.ts'
import { heartbeatRequest, messagesOf, pullRequest, sendRequest } from '../../testing/requests.ts'
import { portScene, STABLE } from './testing/port-scene.ts'

const SEED = 40_000
const { NO_PERMISSION, SERVICE_NOT_AVAILABLE, SUCCESS } = ResponseCode
const LONG_POLL = pullRequest({ queueId: 3, suspendMs: 15_000 })
const MIB = 1024 * 1024

test("every member's client port serves sends, pulls, POP and heartbeats as the leader, with the client's address", async () => {
  const { cluster, connect, group, leader } = await portScene(SEED)
  for (const [i, node] of group.nodes.entries()) {
    const { ask, connection, host, registry } = connect(node)
    equal((await ask(sendRequest({}, 'a'))).code, SUCCESS)
    equal(messagesOf(await ask(pullRequest({ queueOffset: i })))[0]!.bornHost.address, host)
    await ask(heartbeatRequest({ clientId: host, group: 'g' }))
    equal(poppedFrom(await ask({ code: RequestCode.POP_MESSAGE, fields: popFields({}) })).length, 1)
    const member = () => leader.services.consumers.findChannel('g', host)?.connection
    equal(member()!.remoteAddress, connection.localAddress)
    const code = RequestCode.GET_CONSUMER_RUNNING_INFO
    registry.add(
      handler({ code, lane: 'admin', header: {}, handle: () => success(Buffer.from(host)) }),
    )
    const reply = new Promise((resolve) =>
      member()!.request(code, null, null, 1000, (_, response) => resolve(String(response?.body))),
    )
    equal(await cluster.settle(reply), host)
    connection.close('done')
    await cluster.until(() => member() === undefined)
  }
})

test('a killed leader closes relayed connections, and one retry is served by its successor', async () => {
  const { cluster, connect, followers, leader } = await portScene(SEED + 1)
  const clients = followers.map((node) => connect(node))
  for (const { ask } of clients) await ask(sendRequest({}, 'a'))
  leader.kill()
  await cluster.until(() => clients.every(({ connection }) => !connection.open), 100)
  const retries = Promise.all(clients.map(({ begin }) => begin(sendRequest({}, 'b'))))
  for (const { code } of await cluster.settle(retries)) equal(code, SUCCESS)
})

test('a follower closes its connections to a hung leader after the election', async () => {
  const { cluster, connect, followers, leader } = await portScene(SEED + 2)
  const { ask, begin, connection } = connect(followers[0])
  await ask(sendRequest({}, 'a'))
  cluster.world.host(leader.host).pause()
  const lost = rejects(begin(sendRequest({}, 'b')), { code: 'REMOTING_CLOSED' })
  await cluster.until(() => !connection.open, 2500)
  await lost
  equal((await ask(sendRequest({}, 'c'))).code, SUCCESS)
})

test('a leadership transfer closes busy connections without losing or duplicating a send', async () => {
  const { cluster, connect, followers, group } = await portScene(SEED + 3)
  const senders = group.nodes.map(async (node, queueId) => {
    const { begin, connection } = connect(node)
    const sent: string[] = []
    // The close can arrive together with a response. `begin` would then reconnect, and never fail.
    while (connection.open) {
      const text = `m${sent.length}`
      const response = await begin(sendRequest({ queueId }, text)).catch(() => null)
      if (response === null) break
      equal(response.code, SUCCESS)
      sent.push(text)
    }
    return sent
  })
  await cluster.pass(50)
  await group.lead(followers[0])
  for (const [queueId, sent] of (await cluster.settle(Promise.all(senders))).entries()) {
    ok(sent.length > 0)
    deepEqual(await cluster.allTexts(followers[0], 'orders', queueId), sent)
  }
})

for (const language of ['CPP', 'GO'] as const) {
  test(`long polls of a ${language} client are answered when leadership moves; only Go keeps its connection`, async () => {
    const { cluster, connect, followers, group } = await portScene(SEED + 4)
    const clients = group.nodes.map((node) => connect(node, { language: LanguageCode[language] }))
    const polls = Promise.all(clients.map(({ begin }) => begin(LONG_POLL)))
    await cluster.pass(100)
    await group.lead(followers[0])
    for (const { code } of await cluster.settle(polls)) equal(code, SERVICE_NOT_AVAILABLE)
    await cluster.pass(100)
    for (const { ask, connection, host } of clients) {
      equal(connection.open, language === 'GO')
      await ask(heartbeatRequest({ clientId: host }))
      ok(followers[0].services.consumers.findChannel('g', host))
    }
  })
}

test('a stopping follower answers the requests of its connections before it closes them', async () => {
  const { ask, begin, cluster, followers, leader } = await portScene(SEED + 5).then((scene) => ({
    ...scene,
    ...scene.connect(scene.followers[0], { language: LanguageCode.GO }),
  }))
  await ask(sendRequest({}, 'a'))
  const pending = Promise.all([begin(sendRequest({}, 'b')), begin(LONG_POLL)])
  await cluster.until(() => leader.services.longPolling.size > 0)
  await followers[0].stop()
  deepEqual(
    (await cluster.settle(pending)).map(({ code }) => code),
    [SUCCESS, SERVICE_NOT_AVAILABLE],
  )
})

test('routes keep the stable address during an election; without a quorum, routes and the port withdraw it', async () => {
  const { cluster, connect, followers, group, leader } = await portScene(SEED + 6)
  const master = async () => (await cluster.route('orders'))!.brokerDatas[0]!.brokerAddrs.get(0)
  const fields = new Map([
    ['topic', 'orders'],
    [MEMBER_ROUTE, 'true'],
  ])
  const { body } = await cluster.ask('10.0.9.1:9876', {
    code: RequestCode.GET_ROUTEINFO_BY_TOPIC,
    fields,
  })
  ok(body.includes(`"0":"${leader.address}"`))
  leader.kill()
  followers[1].kill()
  const { ask } = connect(followers[0], { language: LanguageCode.GO })
  equal((await ask(sendRequest({}, 'refused'))).code, SERVICE_NOT_AVAILABLE)
  followers[0].services.topics.touch()
  followers[0].services.outer.registerNow()
  await cluster.pass(100)
  equal(await master(), STABLE)
  equal((await cluster.route('orders'))!.queueDatas[0]!.perm, 6)
  await cluster.pass(10_000)
  equal(await master(), undefined)
  await rejects(ask(sendRequest({}, 'refused')), { code: 'REMOTING_CONNECT_FAILED' })
  await followers[1].start()
  const next = await group.leader(followers)
  await cluster.pass(200)
  equal(await master(), STABLE)
  await ask(sendRequest({}, 'stored'))
  deepEqual(await cluster.allTexts(next, 'orders'), ['stored'])
})

test('a one-way send is stored although its client closes before the relay is open', async () => {
  const { cluster, connect, followers, leader } = await portScene(SEED + 7)
  const { connection } = connect(followers[0])
  await cluster.until(() => connection.established)
  const { body, code, fields } = sendRequest({}, 'a')
  connection.oneway(code, fields!, body!)
  connection.close('done')
  await cluster.until(() => leader.services.store.maxOffset('orders', 0) === 1, 1000)
})

test('a client cannot name another source address, and is counted under its own', async () => {
  const values = { haAllowedPeers: '10.0.6.0/24', connectionsPerAddressMax: 16 }
  const { cluster, connect, followers, group, leader } = await portScene(SEED + 8, values)
  const relay = {
    code: ApogeeRequestCode.RELAY_CONNECTION,
    fields: new Map([['client', '10.9.9.9:1']]),
  }
  equal((await cluster.ask(leader.address, relay)).code, NO_PERMISSION)
  for (const node of group.nodes) equal((await connect(node).ask(relay)).code, NO_PERMISSION)
  for (let i = 0; i < 20; i++)
    equal((await connect(followers[0]).ask(sendRequest({}, 'a'))).code, SUCCESS)
})

test('a follower forwards sends to a leader of a version that cannot accept a relay', async () => {
  const { connect, followers, leader } = await portScene(SEED + 9)
  const { registry } = leader.broker!
  const handle = () => refuse(ResponseCode.REQUEST_CODE_NOT_SUPPORTED, 'not supported')
  registry.replace(
    handler({ ...factsOf(registry.get(ApogeeRequestCode.RELAY_CONNECTION)!), header: {}, handle }),
  )
  equal((await connect(followers[0]).ask(sendRequest({}, 'a'))).code, SUCCESS)
})

test('requests that wait for a leader have a memory limit', async () => {
  const { cluster, connect, followers, leader } = await portScene(SEED + 10)
  leader.kill()
  followers[1].kill()
  const request = sendRequest({}, Buffer.alloc(14 * MIB))
  const sends = Array.from({ length: 5 }, () => connect(followers[0]).begin(request))
  match((await cluster.settle(Promise.any(sends))).remark!, /too many requests are waiting/)
})

test('a relay applies backpressure to the leader while its client does not read', async () => {
  const { cluster, connect, followers, leader } = await portScene(SEED + 11)
  const { ask, begin, connection, host } = connect(followers[0])
  await ask(sendRequest({}, Buffer.alloc(MIB / 2)))
  await ask(heartbeatRequest({ clientId: host }))
  connection.socket.pause()
  const pulls = Promise.all(Array.from({ length: 24 }, () => begin(pullRequest({}))))
  await cluster.pass(1000)
  const atLeader = leader.services.consumers.findChannel('g', host)!.connection as typeof connection
  ok(atLeader.pendingOutput > MIB)
  connection.socket.resume()
  for (const pulled of await cluster.settle(pulls)) equal(messagesOf(pulled).length, 1)
})

for (const [name, version] of Object.entries({ '4.9': 409, '5.2': 453 })) {
  test(`Java ${name} gets an undecodable frame before its connection closes, so that it retries at once`, async () => {
    const { cluster, connect, followers, leader } = await portScene(SEED + 12)
    const { connection } = connect(followers[0])
    await cluster.until(() => connection.established)
    connection.socket.write(
      encodeFrame({
        ...LONG_POLL,
        opaque: 1,
        flag: 0,
        serializeType: 0,
        version,
        language: LanguageCode.JAVA,
      }),
    )
    await cluster.until(() => leader.services.longPolling.size === 1)
    leader.kill()
    await cluster.until(() => !connection.open)
    equal(connection.closeReason, 'frame_malformed')
  })
}

test('a one-way send that finds no leader is reported to the operator, on both ports', async (t) => {
  const { cluster, connect, followers, leader } = await portScene(1)
  const [follower, other] = followers
  const { mock } = t.mock.method(follower.services.requests, 'refused')
  for (const node of [leader, other]) node.kill()
  await cluster.pass(100)
  const { client, host } = connect(follower)
  for (const port of [10_911, 10_915])
    void client.oneway(`${follower.host}:${port}`, sendRequest({}, 'a'))
  await cluster.pass(3000)
  equal(mock.calls.filter((call) => call.arguments[1].startsWith(host)).length, 2)
})

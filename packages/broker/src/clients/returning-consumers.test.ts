import { deepEqual, equal } from 'node:assert/strict'
import { test } from 'node:test'
import { silentLogger } from '@apogee/base'
import { MessageConst, PullSysFlag, RequestCode, ResponseCode } from '@apogee/protocol'
import { type ClientRequest, HandlerRegistry, RemotingClient } from '@apogee/remoting'
import { ClusterWorld } from '../replication/slave/testing/cluster-world.ts'
import { answering, type JavaConsumer, runningInfoHandler } from '../testing/java-consumer.ts'
import {
  heartbeatRequest,
  properties,
  pullRequest,
  sendRequest,
  textsOf,
} from '../testing/requests.ts'

const { PULL_RETRY_IMMEDIATELY, SUBSCRIPTION_NOT_EXIST, SUCCESS } = ResponseCode
const GROUP = new Map([['consumerGroup', 'g']])

/** Starts a master that has had no heartbeat, as after a restart. */
async function scene(seed: number) {
  const cluster = new ClusterWorld(seed)
  await cluster.startNameServers()
  const node = cluster.node('10.0.0.1', { enablePropertyFilter: true })
  await node.start()
  await cluster.createTopic(node, 'orders')
  for (const color of ['red', 'blue']) {
    const header = { properties: properties(['TAGS', color], ['color', color]) }
    await cluster.ask(node.address, sendRequest(header, color))
  }
  let hosts = 0
  const connect = (consumer: JavaConsumer | null) => {
    const registry = new HandlerRegistry()
    const notices: number[] = []
    registry.add(answering(RequestCode.NOTIFY_CONSUMER_IDS_CHANGED, () => notices.push(1)))
    if (consumer !== null) registry.add(runningInfoHandler(consumer))
    const env = cluster.world.host(`10.0.6.${++hosts}`).boot()
    const client = new RemotingClient({}, { env, log: silentLogger, registry })
    const begin = (request: ClientRequest) => client.invoke(node.address, request, 5000)
    const ask = (request: ClientRequest) => cluster.settle(begin(request))
    const members = async (): Promise<string[] | null> => {
      const list = await ask({ code: RequestCode.GET_CONSUMER_LIST_BY_GROUP, fields: GROUP })
      return list.code === SUCCESS ? JSON.parse(list.body.toString()).consumerIdList.sort() : null
    }
    return { ask, begin, members, notices, registry }
  }
  return { cluster, connect, node }
}

function pull(subVersion = 1, queueOffset = 0): ClientRequest {
  return pullRequest({ sysFlag: 0, subscription: null, subVersion, queueOffset })
}

for (const [expressionType, expression] of [
  ['TAG', 'blue'],
  ['SQL92', "color = 'blue'"],
] as const) {
  test(`a consumer that pulls before its heartbeat is served with its own ${expressionType} filter`, async () => {
    const { connect } = await scene(58_300)
    const { ask, members } = connect({ clientId: 'a@1', expression, expressionType })
    const held = await ask(pull(1, 1))
    deepEqual([held.code, held.fields.get('nextBeginOffset')], [PULL_RETRY_IMMEDIATELY, '1'])
    deepEqual(textsOf(await ask(pull())), ['blue'])
    equal(await members(), null)
  })
}

test('a pull with a newer version than the last heartbeat gets the new filter', async () => {
  const { connect } = await scene(58_301)
  const { ask, members } = connect({ clientId: 'a@1', expression: 'blue', subVersion: 2 })
  await ask(heartbeatRequest({ clientId: 'custom', expression: 'red' }))
  equal((await ask(pull(2))).code, PULL_RETRY_IMMEDIATELY)
  deepEqual(textsOf(await ask(pull(2))), ['blue'])
  deepEqual(await members(), ['custom'])
})

test('a consumer that cannot describe itself is refused', async () => {
  const { connect } = await scene(58_302)
  const { ask } = connect(null)
  equal((await ask(pull())).code, SUBSCRIPTION_NOT_EXIST)
  equal((await ask(pull())).code, SUBSCRIPTION_NOT_EXIST)
})

test('an answer does not replace the subscription of a heartbeat that has overtaken it', async () => {
  const { cluster, connect } = await scene(58_303)
  const answered = Promise.withResolvers<void>()
  const { ask, begin } = connect({ clientId: 'a@1', expression: 'red', after: answered.promise })
  const held = begin(pull())
  await cluster.pass(100)
  await ask(heartbeatRequest({ clientId: 'a@1', expression: 'blue', subVersion: 2 }))
  answered.resolve()
  await cluster.settle(held)
  deepEqual(textsOf(await ask(pull(2))), ['blue'])
})

test('an answer does not register a consumer that has left meanwhile', async () => {
  const { cluster, connect, node } = await scene(58_304)
  const answered = Promise.withResolvers<void>()
  const { ask, begin } = connect({ clientId: 'a@1', after: answered.promise })
  const held = begin(pull())
  await cluster.pass(100)
  const fields = new Map([...GROUP, ['clientID', 'a@1']])
  await ask({ code: RequestCode.UNREGISTER_CLIENT, fields })
  answered.resolve()
  equal((await cluster.settle(held)).code, SUBSCRIPTION_NOT_EXIST)
  equal(node.services.consumers.get('g'), undefined)
})

test('returning consumers keep their queues until the member list is complete', async () => {
  const { cluster, connect } = await scene(58_305)
  const consumeType = 'CONSUME_ACTIVELY'
  const a = connect({ clientId: 'a@1@STREAM', consumeType })
  const b = connect({ clientId: 'b@1@STREAM', consumeType })
  const litePull = pullRequest({ sysFlag: PullSysFlag.SUBSCRIPTION | PullSysFlag.LITE_PULL })
  await a.ask(litePull)
  await cluster.pass(2000)
  equal(await a.members(), null)
  await b.ask(litePull)
  await cluster.pass(500)
  a.notices.length = 0
  await cluster.pass(1500)
  equal(a.notices.length, 1)
  deepEqual(await a.members(), ['a@1@STREAM', 'b@1@STREAM'])
})

test('a returning Java 4 consumer keeps the others from taking its queues until its heartbeat', async () => {
  const { cluster, connect } = await scene(58_306)
  const [a, b] = [connect({ clientId: null }), connect({ clientId: null, subVersion: 2 })]
  await a.ask(pull())
  await b.ask(pull(2))
  await a.ask(heartbeatRequest({ clientId: 'a' }))
  await cluster.pass(20_000)
  deepEqual([await a.members(), await b.members()], [null, null])
  deepEqual(textsOf(await b.ask(pull(2))), ['red', 'blue'])
  a.notices.length = 0
  await b.ask(heartbeatRequest({ clientId: 'b', subVersion: 2 }))
  await cluster.pass(100)
  equal(a.notices.length, 1)
  deepEqual(await a.members(), ['a', 'b'])
})

test('a reply reaches a requester whose heartbeat is still due', async () => {
  const { connect } = await scene(58_307)
  const requester = connect(null)
  let replies = 0
  requester.registry.add(answering(RequestCode.PUSH_REPLY_MESSAGE_TO_CLIENT, () => replies++))
  const header = { properties: properties([MessageConst.MESSAGE_REPLY_TO_CLIENT, 'me']) }
  await requester.ask(sendRequest(header, 'ping'))
  const reply = sendRequest(header, 'pong', RequestCode.SEND_REPLY_MESSAGE_V2)
  const { code, remark } = await connect(null).ask(reply)
  deepEqual([code, replies], [SUCCESS, 1], remark ?? '')
})

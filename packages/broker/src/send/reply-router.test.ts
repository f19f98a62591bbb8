import { deepEqual, equal, match, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { silentLogger } from '@apogee/base'
import { ApogeeRequestCode, RequestCode, ResponseCode, replyTopicOf } from '@apogee/protocol'
import { HandlerRegistry, handler, RemotingClient, ServerSigner, success } from '@apogee/remoting'
import { heartbeatRequest, properties, sendRequest } from '../testing/requests.ts'
import { addUser, credentialsFor, SECURED, signedClient } from '../testing/secured.ts'
import { BROKER_PORT, brokerHost, nameServerHost, ServerWorld } from '../testing/server-world.ts'

const TOPIC = replyTopicOf('DefaultCluster')
const addressOf = (number: number): string => `${brokerHost(number)}:${BROKER_PORT}`

/** Three masters with access control. Replies go to the first, and the requester is connected to `connected`. */
async function scene(...connected: number[]) {
  const world = new ServerWorld(326, { values: SECURED, namesrv: SECURED })
  await world.startNameServers()
  const brokers = [
    await world.startBroker(1),
    await world.startBroker(2),
    await world.startBroker(3),
  ]
  addUser(brokers[0]!.access!, 'responder', `Topic:${TOPIC}=Pub`)
  const received: string[] = []
  const registry = new HandlerRegistry().add(
    handler({
      code: RequestCode.PUSH_REPLY_MESSAGE_TO_CLIENT,
      lane: 'heartbeat',
      header: {},
      handle: ({ body, fields }) => {
        equal(fields.get('Signature'), undefined)
        match(fields.get('properties')!, /订单/)
        received.push(body.toString())
        return success()
      },
    }),
  )
  const env = world.world.host('10.0.2.1').boot()
  const signer = new ServerSigner(credentialsFor('admin'))
  const requester = new RemotingClient({}, { env, log: silentLogger, registry, signer })
  const beat = heartbeatRequest({ clientId: 'requester', producerGroup: 'p' })
  for (const number of connected)
    await world.settle(requester.invoke(addressOf(number), beat, 3000))
  const responder = signedClient(world, '10.0.2.2', 'responder')
  const reply = (body: string, to = 'requester') => {
    const header = { topic: TOPIC, properties: properties(['REPLY_TO_CLIENT', to], ['k', '订单']) }
    const request = sendRequest(header, body, RequestCode.SEND_REPLY_MESSAGE_V2)
    return world.settle(responder.invoke(addressOf(1), request, 3000))
  }
  return { brokers, received, reply, responder, world }
}

test('a reply reaches a requester on other masters once, and is stored once', async () => {
  const { brokers, received, reply, world } = await scene(2, 3)
  equal((await reply('one')).code, ResponseCode.SUCCESS)
  await world.pass(100)
  deepEqual(received, ['one'])
  deepEqual(
    brokers.map(({ services }) => services!.store.maxOffset(TOPIC, 0)),
    [1, 0, 0],
  )
})

for (const fault of ['kill', 'pause'] as const) {
  test(`a failed master or NameServer delays no reply (${fault})`, async () => {
    const { received, reply, world } = await scene(3)
    const { clock } = world.world
    for (const host of [brokerHost(2), nameServerHost(1)]) {
      world.world.host(host)[fault]()
      const startMs = clock.monotonicMs()
      equal((await reply(host)).code, ResponseCode.SUCCESS)
      ok(clock.monotonicMs() - startMs < 200)
      match((await reply('lost', 'nobody')).remark!, /channel of <nobody> not found/)
      await world.pass(1500)
    }
    equal(received.length, 2)
  })
}

test('a reply to an unknown client asks each other master once', async () => {
  const { brokers, reply, world } = await scene()
  equal((await reply('lost')).code, ResponseCode.SYSTEM_ERROR)
  await world.pass(1000)
  const counts = brokers.map(({ services }) => {
    const served = services!.requests.latencies()
    return [...served].find((one) => one.requestCode === ApogeeRequestCode.RELAY_REPLY)?.histogram
      .count
  })
  deepEqual(counts, [undefined, 1, 1])
})

test('an application cannot relay a reply itself', async () => {
  const { responder, world } = await scene(1)
  const request = {
    code: ApogeeRequestCode.RELAY_REPLY,
    fields: new Map([['clientId', 'requester']]),
  }
  const response = await world.settle(responder.invoke(addressOf(1), request, 3000))
  equal(response.code, ResponseCode.NO_PERMISSION)
})

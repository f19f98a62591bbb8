import { deepEqual, equal } from 'node:assert/strict'
import { test } from 'node:test'
import { brokerHost } from '@apogee/broker/testing'
import { ApogeeRequestCode, ResponseCode } from '@apogee/protocol'
import { refuse } from '@apogee/remoting'
import type { ProxyLimits } from '../options.ts'
import {
  ClientType,
  Code,
  encodeHeartbeatRequest,
  encodeNotifyClientTerminationRequest,
} from '../testing/client-proto.ts'
import { PROXY_HOST, ProxyWorld, textsOf } from '../testing/proxy-world.ts'

const RENEWED = { autoRenew: true }

/** With `hasLeases` false, the broker is like Apache's, and the proxy renews the messages itself. */
async function worldWithMessage(
  seed: number,
  limits: Partial<ProxyLimits> = {},
  hasLeases = false,
): Promise<ProxyWorld> {
  const world = await new ProxyWorld(seed).start(limits)
  if (!hasLeases) {
    const { registry } = world.started[0]!
    const handle = () => refuse(ResponseCode.REQUEST_CODE_NOT_SUPPORTED, 'unknown')
    registry.replace({ ...registry.get(ApogeeRequestCode.LEASE_MESSAGES)!, handle })
  }
  await world.createTopic('orders')
  await world.send('orders')
  return world
}

/** Lets time pass, in which a client sends its heartbeats. */
async function work(world: ProxyWorld, client: string, ms: number): Promise<void> {
  for (let passedMs = 0; passedMs < ms; passedMs += 20_000) {
    const beat = encodeHeartbeatRequest({ clientType: ClientType.PUSH_CONSUMER })
    await world.ended(world.call('Heartbeat', beat, client))
    await world.pass(20_000)
  }
}

test('a slow listener keeps its message, and acknowledges it with the first handle', async () => {
  const world = await worldWithMessage(1)
  const { messages } = await world.receive('orders', 'g', RENEWED)
  await work(world, 'consumer', 600_000)
  equal((await world.receive('orders', 'g')).status.code, Code.MESSAGE_NOT_FOUND)
  const acked = await world.ack('orders', 'g', ...messages)
  equal(acked.status!.code, Code.OK)
  await world.pass(400_000)
  equal((await world.receive('orders', 'g')).status.code, Code.MESSAGE_NOT_FOUND)
})

test('an acknowledgement that no broker has got can be repeated', async () => {
  const world = await worldWithMessage(6)
  const { messages } = await world.receive('orders', 'g', RENEWED)
  await work(world, 'consumer', 120_000)
  const { network } = world.world
  network.partition([brokerHost(1)], [PROXY_HOST])
  equal((await world.ack('orders', 'g', ...messages)).status!.code, Code.PROXY_TIMEOUT)
  network.heal()
  equal((await world.ack('orders', 'g', ...messages)).status!.code, Code.OK)
  await world.pass(400_000)
  equal((await world.receive('orders', 'g')).status.code, Code.MESSAGE_NOT_FOUND)
})

test('the message of a client that says good-bye or is gone goes to another one', async () => {
  for (const saysGoodBye of [true, false]) {
    const world = await worldWithMessage(2)
    await world.receive('orders', 'g', RENEWED, 'first')
    await work(world, 'first', 100_000)
    if (saysGoodBye) {
      const pieces = encodeNotifyClientTerminationRequest({})
      await world.ended(world.call('NotifyClientTermination', pieces, 'first'))
    }
    await world.pass(saysGoodBye ? 3_000 : 40_000)
    const { messages } = await world.receive('orders', 'g', {}, 'second')
    deepEqual(textsOf(messages), ['hello'])
  }
})

test('a listener that hangs loses its message', async () => {
  for (const hasLeases of [false, true]) {
    const world = await worldWithMessage(3, { renewMaxMs: 200_000 }, hasLeases)
    await world.receive('orders', 'g', RENEWED, 'first')
    await work(world, 'first', 400_000)
    const { messages } = await world.receive('orders', 'g', {}, 'second')
    deepEqual(textsOf(messages), ['hello'])
  }
})

test('beyond the limit, messages are invisible for their first time only', async () => {
  const world = await worldWithMessage(4, { renewalsMax: 0 })
  await world.receive('orders', 'g', RENEWED, 'first')
  await work(world, 'first', 80_000)
  deepEqual(textsOf((await world.receive('orders', 'g')).messages), ['hello'])
})

test('a server that stops gives the messages back', async () => {
  const world = await worldWithMessage(5)
  await world.receive('orders', 'g', RENEWED, 'first')
  await world.settle(world.proxy.close(1_000))
  world.startProxy()
  await world.pass(2_000)
  deepEqual(textsOf((await world.receive('orders', 'g')).messages), ['hello'])
})

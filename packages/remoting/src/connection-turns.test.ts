import { deepEqual, equal } from 'node:assert/strict'
import { test } from 'node:test'
import { frameOf, framesIn, hotHandler, serve } from './testing/test-support.ts'

const [PULL, SEND] = [11, 310]
const CONSUMERS = 2000

function manyConsumers() {
  const handled = { pulls: 0, sends: 0 }
  const served = serve([
    hotHandler(PULL, 'pull', 0, () => handled.pulls++),
    hotHandler(SEND, 'send', 0, () => handled.sends++),
  ])
  const producer = served.net.open()
  producer.deliver(frameOf({ code: SEND, opaque: 1 }))
  const consumers = Array.from({ length: CONSUMERS }, () => served.net.open())
  for (const socket of consumers) socket.deliver(frameOf({ code: PULL, opaque: 1 }))
  served.clock.settle()
  Object.assign(handled, { pulls: 0, sends: 0 })
  return { ...served, consumers, handled, producer }
}

test('simultaneous requests of many consumers take turns, and do not delay a producer', () => {
  const { clock, consumers, handled, producer } = manyConsumers()
  for (const socket of consumers) socket.deliver(frameOf({ code: PULL, opaque: 1 }))
  producer.deliver(frameOf({ code: SEND, opaque: 1 }))
  deepEqual(handled, { pulls: 96, sends: 1 })
  clock.turn()
  equal(handled.pulls, 192)
  clock.settle()
  equal(consumers.filter((socket) => framesIn(socket.output()).length === 2).length, CONSUMERS)
})

test('a request that waits for its turn is handled although its connection closes', () => {
  const { clock, consumers, handled } = manyConsumers()
  for (const socket of consumers) socket.deliver(frameOf({ code: PULL, opaque: 1 }))
  consumers.at(-1)!.peerCloses()
  clock.settle()
  equal(handled.pulls, CONSUMERS)
})

test('a stopping server closes many connections over several turns', async () => {
  const { clock, consumers, producer, server } = manyConsumers()
  const open = (): number => [...server.connections].filter((one) => one.open).length
  const stopped = server.stop(1000)
  equal(open(), CONSUMERS + 1 - 125)
  clock.settle()
  equal(open(), 0)
  for (const socket of [producer, ...consumers]) socket.peerCloses()
  clock.settle()
  await stopped
})

test('a first request that waits for its turn does not count as missing', () => {
  const { clock, net, server } = serve([hotHandler(PULL, 'heartbeat', 0)], {
    firstFrameMs: 10,
    connectionsMax: CONSUMERS,
  })
  const sockets = Array.from({ length: CONSUMERS }, () => net.open())
  clock.soon = (task) => void clock.after(100, task)
  for (const socket of sockets.slice(1)) socket.deliver(frameOf({ code: PULL, opaque: 1 }))
  clock.advance(20)
  net.open()
  net.open()
  clock.advance(20_000)
  equal(server.closings.get('no_first_frame'), 1)
  equal(sockets.filter((socket) => framesIn(socket.output()).length === 1).length, CONSUMERS - 1)
})

import { deepEqual, equal, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { drainPromises } from '@apogee/env/sim'
import { BROKER, HeartbeatWorld, routeTo } from '../testing/heartbeat-world.ts'

const OTHER = '127.0.0.1:10912'
const CLIENTS = 2_000
const MINUTES = 3

/** Lets time pass while clients go on sending to a broker, which opens a connection each time. */
async function passWithCalls(world: HeartbeatWorld): Promise<void> {
  for (let ms = 0; ms < MINUTES * 60_000; ms += 200) {
    world.remote.invoke(OTHER, 0, new Map()).catch(() => {})
    world.env.clock.runFor(200)
    await drainPromises()
  }
}

/** The broker that works has heard of all clients in time, and of none much more often than it has to. */
function checkHeartbeats({ heard }: HeartbeatWorld): void {
  const last = new Map<string, number>()
  let longestMs = 0
  for (const { client, atMs } of heard) {
    longestMs = Math.max(longestMs, atMs - (last.get(client) ?? atMs))
    last.set(client, atMs)
  }
  equal(last.size, CLIENTS)
  ok(longestMs < 30_000, `a client was silent for ${longestMs} ms`)
  for (const [client, atMs] of last) {
    const silentMs = heard.at(-1)!.atMs - atMs
    ok(silentMs < 30_000, `${client} has been silent for ${silentMs} ms`)
  }
  const most = CLIENTS * (MINUTES * 3 + 2)
  ok(heard.length <= most, `${heard.length} heartbeats`)
}

test('a broker that refuses connections takes no heartbeat from the others', async () => {
  const world = new HeartbeatWorld()
  await world.startBroker(true)
  world.route = routeTo(BROKER, OTHER)
  for (let i = 0; i < CLIENTS; i++) world.consumes(`c${i}`, 'g')
  await passWithCalls(world)
  checkHeartbeats(world)
})

test('a broker that ends each connection at once takes no heartbeat from the others', async () => {
  const world = new HeartbeatWorld()
  await world.startBroker(true)
  world.route = routeTo(BROKER, OTHER)
  const { net } = world.env
  net.listen(
    { host: '127.0.0.1', port: 10_912 },
    (socket) => {
      socket.events = { data() {}, drained() {}, closed() {} }
      socket.destroy()
    },
    () => {},
  )
  for (let i = 0; i < CLIENTS; i++) world.consumes(`c${i}`, 'g')
  await passWithCalls(world)
  checkHeartbeats(world)
})

test('heartbeats seldom connect to a broker that is down', () => {
  const world = new HeartbeatWorld()
  world.route = routeTo(OTHER)
  for (let i = 0; i < CLIENTS; i++) {
    world.consumes(`c${i}`, 'g')
    world.env.clock.runFor(10)
  }
  world.env.clock.runFor(40_000)
  const count = world.opened.length
  ok(count >= 3 && count <= 13, `${count} connections in a minute`)
  const reason = `ECONNREFUSED: connect ${OTHER}`
  deepEqual(world.warnings[0], { event: 'proxy_heartbeat_failed', address: OTHER, reason })
})

test('routes that do not stay known are asked for once with each heartbeat', async () => {
  const world = new HeartbeatWorld()
  await world.startBroker(true)
  world.forgetsRoutes = true
  const topics = Array.from({ length: 100 }, (_, i) => `t${i}`)
  world.produces('p', ...topics)
  for (let seconds = 0; seconds < 59; seconds++) {
    await drainPromises()
    world.env.clock.runFor(1_000)
  }
  equal(world.looks, 3 * topics.length)
  ok(world.news().length >= 3)
})

test('only so many routes are asked for at once', () => {
  const world = new HeartbeatWorld()
  world.forgetsRoutes = true
  world.produces('p', ...Array.from({ length: 5_000 }, (_, i) => `t${i}`))
  equal(world.looks, 1_000)
})

for (const [next, port] of [
  [BROKER, 10_911],
  [OTHER, 10_912],
] as const) {
  test(`the next master at ${next} learns of an idle producer within 5 s of a failover`, async () => {
    const world = new HeartbeatWorld()
    const pass = async (ms: number): Promise<void> => {
      for (let left = ms; left > 0; left -= 100) {
        world.env.clock.runFor(100)
        await drainPromises()
      }
    }
    const old = await world.startBroker(true)
    world.produces('p', 'orders')
    await pass(1_000)
    void old.stop(0)
    await pass(1_500)
    world.news()
    world.route = routeTo(next)
    await world.startBroker(true, port)
    await pass(3_500)
    equal(world.news()[0], 'p: producer orders')
  })
}

import { deepEqual, equal, match, ok } from 'node:assert/strict'
import { existsSync, mkdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { ResponseCode } from '@apogee/protocol'
import { ApogeeProcess, RawClient, testFolder } from 'apogee/testing'
import { Traffic } from '../harness/traffic.ts'
import { until } from '../harness/until.ts'

const TOPIC = 'orders'
const WAIT_MS = 60_000

interface TestBroker {
  run: ApogeeProcess
  address: string
  store: string
}

async function serveBroker(
  t: TestContext,
  namesrv: string,
  name: string,
  store: string = join(testFolder(t), 'store'),
): Promise<TestBroker> {
  const run = await ApogeeProcess.serve(t, [
    'broker',
    '--port',
    '0',
    '-n',
    namesrv,
    '--store',
    store,
    '--set',
    `brokerName=${name}`,
    '--set',
    'drainLingerMillis=3000',
  ])
  return { run, address: `127.0.0.1:${run.ports.broker}`, store }
}

interface Sent {
  address: string
  body: string
}

/** Sends to every broker of the route, a few at a time, and looks at the route often. */
async function followRoute(
  client: RawClient,
  namesrv: string,
): Promise<{ sends: Traffic<Sent>; lookups: Traffic }> {
  let addresses = await client.masters(namesrv, TOPIC)
  const lookUp = async (): Promise<void> => {
    addresses = await client.masters(namesrv, TOPIC)
  }
  const send = async (id: number): Promise<Sent> => {
    const [address, body] = [addresses[id % addresses.length], `message ${id}`]
    ok(address !== undefined, 'no route')
    const { code, remark } = await client.send(address, TOPIC, body)
    equal(code, ResponseCode.SUCCESS, `${address}: ${code} ${remark}`)
    return { address, body }
  }
  return {
    sends: new Traffic<Sent>().start(send, { inFlight: 16 }),
    lookups: new Traffic().start(lookUp, { pauseMs: 20 }),
  }
}

test('TERM under load: who follows routes sees no error, nothing acknowledged is lost, exit 0', async (t) => {
  const nameServer = await ApogeeProcess.serve(t, ['namesrv', '--port', '0'])
  const namesrv = `127.0.0.1:${nameServer.ports.namesrv}`
  const [a, b] = await Promise.all([
    serveBroker(t, namesrv, 'broker-a'),
    serveBroker(t, namesrv, 'broker-b'),
  ])
  const seeds = new RawClient()
  for (const { address } of [a, b]) await seeds.send(address, TOPIC, 'seed')
  while ((await seeds.masters(namesrv, TOPIC)).length < 2) await sleep(10)

  // The first fetch() pauses this process to load code. A stopping broker would conclude that its clients have left.
  const readyz = `http://127.0.0.1:${a.run.ports.http}/readyz`
  equal((await fetch(readyz)).status, 200)

  const client = new RawClient()
  const { sends, lookups } = await followRoute(client, namesrv)
  const stop = (): Promise<unknown> => Promise.all([sends.stop(), lookups.stop()])
  t.after(stop)
  const acknowledgedByA = (): Sent[] =>
    sends.acknowledged.filter(({ address }) => address === a.address)
  await until('sends to broker-a', WAIT_MS, () => acknowledgedByA().length > 100, { pollMs: 10 })
  ok(existsSync(join(a.store, 'abort')))
  a.run.kill('SIGTERM')
  await a.run.event('shutdown_started')
  equal((await fetch(readyz)).status, 503)
  equal(await a.run.ended, 0)
  await sends.waitForAcknowledged(100, WAIT_MS)
  await stop()
  await client.close()
  deepEqual([...sends.failures, ...lookups.failures], [])
  ok(!existsSync(join(a.store, 'abort')))
  equal(a.run.events('shutdown_finished')[0]?.['clean'], true)

  const again = await serveBroker(t, namesrv, 'broker-a', a.store)
  equal(again.run.events('store_open')[0]?.['crashed'], false)
  const stored = new Set(await seeds.pullAll(again.address, TOPIC))
  deepEqual(
    acknowledgedByA().filter(({ body }) => !stored.has(body)),
    [],
  )
  await seeds.close()
})

test('a signal before the start is done ends it with 143, and leaves the store clean', async (t) => {
  const store = join(testFolder(t), 'store')
  // It waits a little for a NameServer that is not there.
  const args = ['broker', '--port', '0', '-n', '127.0.0.1:1', '--store', store]
  const run = new ApogeeProcess([...args, '--log-format', 'json'])
  await run.event('store_open')
  run.kill('SIGTERM')
  equal(await run.ended, 143)
  equal(run.events('boot_success').length, 0)
  ok(!existsSync(join(store, 'abort')))
})

test('a store that cannot be closed ends TERM with 1, and the next start recovers it', async (t) => {
  const store = join(testFolder(t), 'store')
  const args = ['start', '--port', '0', '--namesrv-port', '0', '--store', store]
  const run = await ApogeeProcess.serve(t, args)
  const client = new RawClient()
  await client.send(`127.0.0.1:${run.ports.broker}`, TOPIC, 'one')
  const checkpoint = join(store, 'checkpoint')
  rmSync(checkpoint, { force: true })
  mkdirSync(checkpoint)
  run.kill('SIGTERM')
  equal(await run.ended, 1)
  const errors = run.log.filter(({ level }) => level === 'error')
  deepEqual(
    errors.map(({ event }) => event),
    ['stop_failed'],
    run.everything(),
  )
  match(JSON.stringify(errors[0]?.['err']), /some data could not be written: the store .* EISDIR/)
  equal(run.events('shutdown_finished')[0]?.['clean'], false)
  ok(existsSync(join(store, 'abort')))

  rmSync(checkpoint, { recursive: true })
  const again = await ApogeeProcess.serve(t, args)
  equal(again.events('store_open')[0]?.['crashed'], true)
  deepEqual(await client.pullAll(`127.0.0.1:${again.ports.broker}`, TOPIC), ['one'])
  await client.close()
})

test('USR2 sends clients elsewhere and serves on; TERM then ends it', async (t) => {
  const nameServer = await ApogeeProcess.serve(t, ['namesrv', '--port', '0'])
  const namesrv = `127.0.0.1:${nameServer.ports.namesrv}`
  const { address, run } = await serveBroker(t, namesrv, 'broker-a')
  const client = new RawClient()
  await client.send(address, TOPIC, 'one')
  while ((await client.masters(namesrv, TOPIC)).length < 1) await sleep(10)
  run.kill('SIGUSR2')
  await nameServer.event('broker_unregistered')
  equal((await fetch(`http://127.0.0.1:${run.ports.http}/readyz`)).status, 503)
  equal((await client.send(address, TOPIC, 'two')).code, ResponseCode.SUCCESS)
  deepEqual(await client.masters(namesrv, TOPIC), [])
  run.kill('SIGTERM')
  equal(await run.ended, 0)
  await client.close()
})

test('a long poll is answered before the end; a second signal forces', async (t) => {
  const store = join(testFolder(t), 'store')
  const args = ['start', '--port', '0', '--namesrv-port', '0', '--store', store]
  const polite = await ApogeeProcess.serve(t, args)
  const address = `127.0.0.1:${polite.ports.broker}`
  const client = new RawClient()
  await client.send(address, TOPIC, 'one')
  const waiting = client.pullReply(address, TOPIC, { offset: 1, suspendMs: 15_000 })
  await client.send(address, TOPIC, 'two')
  equal((await waiting).code, ResponseCode.SUCCESS)
  const parked = client.pullReply(address, TOPIC, { offset: 2, suspendMs: 15_000 })
  // The broker has read the long poll once it answers a later request on the same connection.
  await client.pullReply(address, TOPIC, { offset: 0 })
  polite.kill('SIGTERM')
  equal((await parked).code, ResponseCode.PULL_NOT_FOUND)
  equal(await polite.ended, 0)
  await client.close()

  // Traffic that does not end keeps it lingering: the second signal finds it still there.
  const busy = await ApogeeProcess.serve(t, [...args, '--set', 'drainLingerMillis=20000'])
  const chatty = new RawClient()
  await chatty.send(`127.0.0.1:${busy.ports.broker}`, TOPIC, 'first')
  const chat = sendForEver(chatty, `127.0.0.1:${busy.ports.broker}`)
  busy.kill('SIGTERM')
  await busy.event('shutdown_started')
  // Two signals that follow each other closely count as one.
  await sleep(600)
  busy.kill('SIGTERM')
  equal(await busy.ended, 1)
  await chat
  equal(busy.events('shutdown_forced').length, 1)
  await chatty.close()
})

/** Until the connection is lost. */
async function sendForEver(client: RawClient, address: string): Promise<void> {
  try {
    for (;;) await client.send(address, TOPIC, 'x')
  } catch {
    // The broker is gone: what was waited for.
  }
}

// Two masters with a slave each, killed, paused and cut off at random, while producers and consumers of all kinds work.
import { deepEqual, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { Prng } from '@apogee/base'
import { replayOf, runCount, seeds } from '@apogee/base/testing'
import type { Producer } from '../producer/producer.ts'
import { startProducer } from '../producer/start-producer.ts'
import { brokerHost } from '../testing/client-world.ts'
import { ConsumerWorld } from '../testing/consumer-world.ts'
import { startConsumer } from './start-consumer.ts'

const ROUNDS = runCount({ quick: 2, long: 12 })
const QUIET_MS = 40_000
/** Machine → what its broker is: 1 and 2 are masters, 3 and 4 their slaves. */
const NODES = {
  1: { brokerName: 'broker-1', brokerRole: 'SYNC_MASTER' },
  2: { brokerName: 'broker-2', brokerRole: 'SYNC_MASTER' },
  3: { brokerName: 'broker-1', brokerRole: 'SLAVE', brokerId: 1 },
  4: { brokerName: 'broker-2', brokerRole: 'SLAVE', brokerId: 1 },
} as const
type NodeNumber = keyof typeof NODES

interface Sent {
  readonly acknowledged: Set<string>
  /** By key, in the order in which they were acknowledged. */
  readonly byKey: Map<string, number[]>
  failures: number
}

/** Sends bodies `key/number`, each after the one before, until `isOver`. */
async function sendAll(
  world: ConsumerWorld,
  producer: Producer,
  key: string,
  sent: Sent,
  isOver: () => boolean,
): Promise<void> {
  const options = key.startsWith('any') ? {} : { shardingKey: key }
  const numbers: number[] = []
  sent.byKey.set(key, numbers)
  for (let number = 0; !isOver(); number++) {
    const body = `${key}/${number}`
    try {
      const { status } = await producer.send({ topic: 'T', body }, options)
      if (status === 'SEND_OK') {
        sent.acknowledged.add(body)
        numbers.push(number)
      }
    } catch {
      sent.failures++
    }
    await new Promise<void>((resolve) => world.world.clock.after(100, resolve))
  }
}

/** One fault of a random node, and its end. */
async function fault(world: ConsumerWorld, prng: Prng): Promise<string> {
  const number = (1 + prng.below(4)) as NodeNumber
  const machine = world.brokerMachine(number)
  const forMs = 500 + prng.below(12_000)
  const kind = prng.below(3)
  if (kind === 0) {
    machine.kill()
    await world.pass(forMs)
    await world.startBroker(number, NODES[number])
  } else if (kind === 1) {
    machine.pause()
    await world.pass(forMs)
    machine.resume()
  } else {
    const others = [1, 2, 3, 4]
      .filter((other) => other !== number)
      .map((other) => brokerHost(other))
    world.world.network.partition([brokerHost(number)], [...others, '10.0.2.1'])
    await world.pass(forMs)
    world.world.network.heal()
  }
  await world.pass(prng.below(8_000))
  return `${['kill', 'pause', 'cut'][kind]} ${number} for ${forMs} ms`
}

const SEEDS = seeds({ first: 6_001, quick: 1, long: 2 })
for (const seed of SEEDS) {
  test(`acknowledged messages are consumed, keys in their order, whichever broker dies or hangs (${replayOf(seed)}) [full]`, async () => {
    const prng = new Prng(seed)
    const world = new ConsumerWorld(seed, { values: { haAllowedPeers: '10.0.0.0/24' } })
    await world.startNameServer(1)
    for (const number of [1, 2] as const) await world.startBroker(number, NODES[number])
    await world.makeTopic('T', 2)
    for (const number of [3, 4] as const) await world.startBroker(number, NODES[number])
    await world.pass(15_000)
    const client = world.client(1)
    const producer = await world.settle(startProducer(client, { group: 'P' }))
    const read = { concurrent: new Set<string>(), ordered: new Map<string, number[]>() }
    const base = { subscriptions: { T: '*' }, from: 'first' } as const
    const concurrent = await world.settle(startConsumer(client, { ...base, group: 'C' }))
    await world.settle(concurrent.run((it) => void read.concurrent.add(it.body.toString())))
    const ordered = await world.settle(startConsumer(client, { ...base, group: 'O' }))
    await world.settle(
      ordered.runOrdered((message) => {
        const [key, number] = message.body.toString().split('/')
        const numbers = read.ordered.get(key!) ?? []
        read.ordered.set(key!, [...numbers, Number(number)])
      }),
    )
    const sent: Sent = { acknowledged: new Set(), byKey: new Map(), failures: 0 }
    let isOver = false
    const keys = ['any-1', 'any-2', ...Array.from({ length: 8 }, (_, i) => `key-${i}`)]
    const sends = keys.map((key) => sendAll(world, producer, key, sent, () => isOver))
    const faults: string[] = []
    for (let round = 0; round < ROUNDS; round++) faults.push(await fault(world, prng))
    isOver = true
    await world.settle(Promise.all(sends), 20_000)
    await world.pass(QUIET_MS)
    const told = `seed ${seed}: ${faults.join(', ')}`
    ok(sent.acknowledged.size > 500, `${sent.acknowledged.size} sent; ${told}`)
    const missing = [...sent.acknowledged].filter((body) => !read.concurrent.has(body))
    deepEqual(missing, [], told)
    for (const [key, numbers] of sent.byKey) {
      if (key.startsWith('any')) continue
      const got = read.ordered.get(key) ?? []
      // After a failover, a key's messages may come again from the stored offset on, and then in order again.
      const firsts = [...new Set(got)]
      const acknowledged = firsts.filter((number) => numbers.includes(number))
      deepEqual(acknowledged, numbers, `${key}; ${told}`)
    }
    await world.settle(
      concurrent.close().catch(() => undefined),
      60_000,
    )
    await world.settle(
      ordered.close().catch(() => undefined),
      60_000,
    )
  })
}

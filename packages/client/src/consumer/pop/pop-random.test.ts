// Two masters are killed, paused and cut off at random, and consumers die, while groups pop messages.
import { deepEqual } from 'node:assert/strict'
import { test } from 'node:test'
import { Prng } from '@apogee/base'
import { replayOf, runCount, seeds } from '@apogee/base/testing'
import type { Producer } from '../../producer/producer.ts'
import { startProducer } from '../../producer/start-producer.ts'
import { brokerHost, clientHost } from '../../testing/client-world.ts'
import { ConsumerWorld, TestLog } from '../../testing/consumer-world.ts'
import { startConsumer } from '../start-consumer.ts'

const ROUNDS = runCount({ quick: 3, long: 8 })
const SEEDS = seeds({ first: 7_802, quick: 1, long: 4 })
const REGRESSION_SEEDS = [8010]
const KEYS = ['a', 'b', 'c', 'd', 'e', 'f']
const QUIET_MS = 120_000

class Groups {
  readonly handled = new Set<string>()
  /** Numbers in the order of their first delivery, by key. */
  readonly ordered: Map<string, Set<number>> = new Map(KEYS.map((key) => [key, new Set()]))
  private readonly world: ConsumerWorld
  private clients = 10

  constructor(world: ConsumerWorld) {
    this.world = world
  }

  /** Starts a client with a member of each group, and returns the number of its machine. */
  async join(): Promise<number> {
    const number = this.clients++
    const client = this.world.client(number, { logger: new TestLog() })
    const common = { subscriptions: { T: '*' }, from: 'first', mode: 'pop' } as const
    const options = { ...common, invisibleMs: 10_000 }
    const concurrent = await this.world.settle(startConsumer(client, { ...options, group: 'C' }))
    await this.world.settle(
      concurrent.run(async (message) => {
        await this.rest(20)
        this.handled.add(message.body.toString())
      }),
    )
    const ordered = await this.world.settle(startConsumer(client, { ...options, group: 'O' }))
    await this.world.settle(
      ordered.runOrdered(async (message) => {
        await this.rest(5)
        const [key, sent] = message.body.toString().split('/')
        this.ordered.get(key!)!.add(Number(sent))
      }),
    )
    return number
  }

  private rest(ms: number): Promise<void> {
    return new Promise((resolve) => this.world.world.clock.after(ms, resolve))
  }
}

/** Sends `key/number` until `isOver`, and returns the numbers that were acknowledged. */
async function sendAll(
  world: ConsumerWorld,
  producer: Producer,
  key: string,
  isOver: () => boolean,
): Promise<number[]> {
  const numbers: number[] = []
  for (let number = 0; !isOver(); number++) {
    try {
      await producer.send({ topic: 'T', body: `${key}/${number}` }, { shardingKey: key })
      numbers.push(number)
    } catch {
      // Whether the message is stored is not known, so nobody has to get it.
    }
    await new Promise<void>((resolve) => world.world.clock.after(100, resolve))
  }
  return numbers
}

async function disturb(world: ConsumerWorld, prng: Prng): Promise<string> {
  const number = 1 + prng.below(2)
  const machine = world.brokerMachine(number)
  const forMs = 500 + prng.below(15_000)
  const kind = prng.below(3)
  if (kind === 0) {
    machine.kill()
    await world.pass(forMs)
    await world.startBroker(number)
  } else if (kind === 1) {
    machine.pause()
    await world.pass(forMs)
    machine.resume()
  } else {
    const clients = Array.from({ length: 40 }, (_, index) => clientHost(index + 1))
    world.world.network.partition([brokerHost(number)], clients)
    await world.pass(forMs)
    world.world.network.heal()
  }
  return `${['kill', 'pause', 'cut'][kind]} ${number} for ${forMs} ms`
}

for (const seed of new Set([...SEEDS, ...REGRESSION_SEEDS])) {
  test(`popped messages are handled, keys in their order, whoever dies or hangs (${replayOf(seed)})`, async () => {
    const prng = new Prng(seed)
    const world = new ConsumerWorld(seed)
    await world.start(2)
    await world.makeTopic('T', 2)
    const producer = await world.settle(startProducer(world.client(1), { group: 'P' }))
    const groups = new Groups(world)
    const members = [await groups.join(), await groups.join(), await groups.join()]
    let isOver = false
    const sends = KEYS.map((key) => sendAll(world, producer, key, () => isOver))
    // A producer that has seen only one of the masters moves keys when it learns of the other, which breaks their order.
    await world.until(() => groups.handled.size > 0)
    const events: string[] = []
    for (let round = 0; round < ROUNDS; round++) {
      events.push(await disturb(world, prng))
      const [dead] = members.splice(0, prng.below(2))
      if (dead !== undefined) {
        world.world.host(clientHost(dead)).kill()
        members.push(await groups.join())
        events.push('a consumer dies')
      }
      await world.pass(prng.below(8_000))
    }
    isOver = true
    const sent = await world.settle(Promise.all(sends), 30_000)
    await world.pass(QUIET_MS)
    const told = `seed ${seed}: ${events.join(', ')}`
    for (const [index, key] of KEYS.entries()) {
      const missing = sent[index]!.filter((number) => !groups.handled.has(`${key}/${number}`))
      deepEqual(missing, [], `${key}; ${told}`)
      const wanted = new Set(sent[index])
      const got = [...groups.ordered.get(key)!].filter((number) => wanted.has(number))
      deepEqual(got, sent[index], `${key} in order; ${told}`)
    }
  })
}

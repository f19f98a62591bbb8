// Compares how fast the clients of Apogee, Kafka and NATS consume a backlog from the page cache of their own servers.
import type { ClientProcess } from '../clients/client-process.ts'
import { PRODUCT_QUEUES, PRODUCT_TOPIC, Products } from '../clients/products.ts'
import { type Goal, rowOf, type Samples } from '../report/result.ts'
import { type BenchOptions, interleave, type Outcome, runLoad, type Scenario } from './scenario.ts'

const BODY_SIZE = 1024
const SHAPE = '1 KiB'
/** The measured part of the backlog has this many messages for each of `--seconds`, up to a maximum. */
const MESSAGES_PER_SECOND = 400_000
const MESSAGES_MAX = 2_000_000
/** The messages before the measured part, as a share of that part. They cover the start of the consumer. */
const SKIPPED_SHARE = 0.2
const LIMITS = { kafka: { atLeast: 0.6, aim: 1 }, nats: { atLeast: 1.5, aim: 3 } } as const

async function run(options: BenchOptions, samples: Samples): Promise<Outcome> {
  const count = Math.min(Math.ceil(options.seconds * MESSAGES_PER_SECOND), MESSAGES_MAX)
  const skipped = Math.ceil(count * SKIPPED_SHARE)
  const products = new Products(options)
  const starts = {
    apogee: async () => (await products.apogee())('lists'),
    kafka: () => products.kafka(),
    nats: () => products.nats(),
  }
  const clients: ClientProcess[] = []
  try {
    for (const [name, start] of Object.entries(starts)) {
      if (!options.candidates.some((one) => one === name)) continue
      await samples.attempt(name, async () => {
        const client = await start()
        await fill(client, skipped + count, options)
        const untilMs = performance.now() + (name === 'kafka' ? options.jvmWarmupSeconds * 1000 : 0)
        for (let read = 0; read === 0 || performance.now() < untilMs; read++) {
          await client.run('consume', `warm_${read}`, skipped, count)
        }
        client.suspend()
        clients.push(client)
      })
    }
    const consume = async (client: ClientProcess, round: number): Promise<void> => {
      const { name } = client.server
      if (samples.failed.has(name)) return
      try {
        samples.add(
          name,
          SHAPE,
          round,
          await client.run('consume', `round_${round}`, skipped, count),
        )
      } catch (error) {
        samples.fail(name, error)
      }
    }
    await interleave(clients, options.rounds, consume, 0)
  } finally {
    await products.end()
  }
  const rate = (name: string): number | null => samples.median(name, SHAPE, 'perSecond')
  const rows = Object.entries(LIMITS).map(([peer, limits]) => {
    const measure = `consuming a backlog, against ${peer}`
    const goal: Goal = { measure, unit: '/s', ...limits, better: 'higher' }
    return rowOf(goal, rate('apogee'), rate(peer))
  })
  return { rows, notes: [`${count} messages are measured, after the first ${skipped}`] }
}

/** Stores at least `count` messages. */
async function fill(client: ClientProcess, count: number, options: BenchOptions): Promise<void> {
  if (client.server.name === 'kafka') {
    await client.run('fill', BODY_SIZE, count)
    return
  }
  const topic = { topic: PRODUCT_TOPIC, queues: PRODUCT_QUEUES, size: BODY_SIZE }
  const load = { ...topic, inflight: 512, warmup: 0, bytes: count * BODY_SIZE }
  await runLoad('send-load', client.server, load, options)
}

export const backlog: Scenario = {
  name: 'backlog',
  summary: 'consuming a backlog: our client and broker, and those of Kafka and NATS',
  run,
}

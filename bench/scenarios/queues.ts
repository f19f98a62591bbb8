// Compares sends to many topics with sends to few, and sends over many connections with sends over few.
import { createTopics } from '../../e2e/harness/raw-client.ts'
import { topicName } from '../load/send-templates.ts'
import { rowOf, type Samples } from '../report/result.ts'
import {
  type BenchOptions,
  interleave,
  ONLY_APOGEE,
  type Outcome,
  type Scenario,
  startAll,
  warmUp,
} from './scenario.ts'
import { measureSends } from './send.ts'

const QUEUES_OF_A_TOPIC = 8
const ONE_TOPIC = { topic: 'FewQueues', topics: 1, queues: QUEUES_OF_A_TOPIC }
const FEW_TOPICS = { ...ONE_TOPIC, topic: 'FewTopics', topics: 8 }
const MANY_TOPICS = { ...ONE_TOPIC, topic: 'ManyQueues', topics: 10_000 }
/** The warm-up sends two messages of 1 KiB to each queue, so that no measured send is the first of its queue. */
const WARM_BYTES = 2 * 1024 * MANY_TOPICS.topics * QUEUES_OF_A_TOPIC
const LOADS = {
  '1 topic': { ...ONE_TOPIC, connections: 1, inflight: 64 },
  '8 topics': { ...FEW_TOPICS, connections: 1, inflight: 64 },
  '10,000 topics': { ...MANY_TOPICS, connections: 1, inflight: 64 },
  '16x4': { ...ONE_TOPIC, connections: 16, inflight: 4 },
  '1000x4': { ...ONE_TOPIC, connections: 1000, inflight: 4 },
  '16x250': { ...ONE_TOPIC, connections: 16, inflight: 250 },
} as const
type Shape = keyof typeof LOADS

/**
 * The rows: the title, the two loads, the limit and the aim. The limit for connections holds with the same number in
 * flight on each connection, so that one read brings equally many messages. With the same total in flight, 16
 * connections need far fewer system calls for each message; that row has no limit.
 */
const ROWS: readonly (readonly [string, Shape, Shape, number, number])[] = [
  ['80,000 queues against 8 queues, 1x64', '10,000 topics', '1 topic', 0.8, 0.95],
  ['10,000 topics against 8 topics, 1x64', '10,000 topics', '8 topics', 0.9, 1],
  ['1,000 connections against 16, 4 in flight on each', '1000x4', '16x4', 0.9, 1],
  ['the same with 4,000 in flight in all, to compare', '1000x4', '16x250', 0, 0],
]

async function run(options: BenchOptions, samples: Samples): Promise<Outcome> {
  const [candidate] = await startAll(['apogee'], options, 'async')
  if (candidate === undefined) return ONLY_APOGEE
  try {
    const startedMs = performance.now()
    const spreads = [ONE_TOPIC, FEW_TOPICS, MANY_TOPICS]
    for (const { topic, topics } of spreads) {
      const names = Array.from({ length: topics }, (_, index) => topicName(topic, topics, index))
      await createTopics(candidate.address, names, QUEUES_OF_A_TOPIC)
    }
    const createSeconds = (performance.now() - startedMs) / 1000
    samples.add('apogee', '10,000 topics', 0, { createSeconds })
    for (const spread of spreads) await warmUp(candidate, options, { ...spread, bytes: WARM_BYTES })
    const times = { seconds: options.seconds, warmup: options.warmupSeconds }
    for (let round = 0; round < options.rounds; round++) {
      for (const [shape, load] of Object.entries(LOADS)) {
        await interleave([candidate], 1, async () => {
          samples.add(
            'apogee',
            shape,
            round,
            await measureSends(candidate, { ...load, ...times }, options),
          )
        })
      }
    }
  } finally {
    await candidate.stop()
  }
  const rate = (shape: Shape): number | null => samples.median('apogee', shape, 'perSecond')
  const rows = ROWS.map(([measure, many, few, atLeast, aim]) =>
    rowOf({ measure, unit: '/s', atLeast, aim, better: 'higher' }, rate(many), rate(few)),
  )
  return { rows, notes: [`each topic has ${QUEUES_OF_A_TOPIC} queues`] }
}

export const queues: Scenario = {
  name: 'queues',
  summary: '10,000 topics against 8; 1,000 connections against 16',
  run,
}

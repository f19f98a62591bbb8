// Measures the cost of access control: signed sends against unsigned ones, and a verdict with many rules against few.
import { join } from 'node:path'
import { AccessControl, accessDefaults, type Rule } from '@apogee/access'
import { silentLogger } from '@apogee/base'
import { nodeEnv } from '@apogee/env/node'
import { Action } from '@apogee/remoting'
import { brokerAccessConf } from '../../e2e/access/conf.ts'
import { createBenchUser } from '../candidates/bench-user.ts'
import type { Candidate } from '../candidates/candidate.ts'
import { startCandidate } from '../candidates/start-candidate.ts'
import { BENCH_PASSWORD, BENCH_USER } from '../load/frames.ts'
import { type Row, rowOf, type Samples } from '../report/result.ts'
import {
  type BenchOptions,
  interleave,
  type Outcome,
  type Scenario,
  startAll,
  stopAll,
  warmUp,
} from './scenario.ts'
import { measureSends } from './send.ts'

const QUEUES = 4
const TOPIC = 'BenchTopic'
/** Messages are signed in advance, so that the load does not limit the rate. The unsigned ones are made in the same way. */
const KEYS = 2048
const SEND_SHAPES = [
  { shape: '1x64', connections: 1, inflight: 64, form: 'binary' },
  { shape: '16x4', connections: 16, inflight: 4, form: 'binary' },
  { shape: '1x64 JSON', connections: 1, inflight: 64, form: 'json' },
] as const
const RULE_COUNTS = [10, 10_000] as const
const VERDICTS = 1_000_000

/** Starts a broker with access control, and a normal user that may send to the topic. */
async function startSecured(name: 'apogee' | 'apache', options: BenchOptions): Promise<Candidate> {
  const folder = join(options.folder, `${name}-signed-${Date.now()}`)
  const candidate = await startCandidate(name, {
    ...options,
    flush: 'async',
    folder,
    conf: brokerAccessConf,
  })
  await createBenchUser(candidate.address, TOPIC, QUEUES)
  return candidate
}

async function run(options: BenchOptions, samples: Samples): Promise<Outcome> {
  const open = await startAll(['apogee'], options, 'async')
  const candidates = [...open]
  const loadOf = (candidate: Candidate) => ({
    topic: TOPIC,
    queues: QUEUES,
    keys: KEYS,
    seconds: options.seconds,
    user: open.includes(candidate) ? '' : BENCH_USER,
  })
  try {
    for (const name of options.candidates)
      if (name === 'apogee' || name === 'apache') candidates.push(await startSecured(name, options))
    for (const candidate of candidates)
      await warmUp(candidate, options, { ...loadOf(candidate), connections: 4, inflight: 16 })
    for (const { shape, ...shaped } of SEND_SHAPES) {
      await interleave(candidates, options.rounds, async (candidate, round) => {
        const load = { ...loadOf(candidate), warmup: options.warmupSeconds, ...shaped }
        const name = load.user === '' ? candidate.name : `${candidate.name} signed`
        samples.add(name, shape, round, await measureSends(candidate, load, options))
      })
    }
  } finally {
    await stopAll(candidates)
  }
  measureVerdicts(options, samples)
  return { rows: rows(samples), notes: [] }
}

/** The prefixes have many lengths, and the shortest one decides: this is the longest search. */
function rulesOf(count: number): Rule[] {
  return Array.from({ length: count }, (_, i) => {
    const name = i === 0 ? 'orders*' : `team${i}${'x'.repeat(i % 40)}${i % 2 === 0 ? '*' : ''}`
    return {
      policy: 'Custom',
      resource: `Topic:${name}`,
      actions: Action.Pub,
      sourceIps: [],
      decision: 'Allow',
    }
  })
}

function measureVerdicts({ rounds }: BenchOptions, samples: Samples): void {
  const values = {
    ...accessDefaults(),
    authenticationEnabled: true,
    authorizationEnabled: true,
  }
  const control = new AccessControl(values, {
    clock: nodeEnv().clock,
    log: silentLogger,
    clusterNames: () => [],
  })
  for (const count of RULE_COUNTS) {
    control.table.create(`${count}`, {
      passwords: [BENCH_PASSWORD],
      isSuper: false,
      isEnabled: true,
    })
    control.table.putRules(`${count}`, rulesOf(count))
  }
  const topics = Array.from({ length: 64 }, (_, i) => `orders-of-the-warehouse-number-${i}`)
  const host = Uint8Array.of(127, 0, 0, 1)
  // Round −1 lets the compiler work.
  for (let round = -1; round < rounds; round++) {
    for (const count of RULE_COUNTS) {
      const account = control.account(`${count}`)!
      const startedMs = performance.now()
      for (let i = 0; i < VERDICTS; i++) {
        if (control.denial(account, 'Topic', topics[i & 63]!, Action.Pub, host) !== null)
          throw new Error('a send was denied')
      }
      const verdictNanos = ((performance.now() - startedMs) * 1e6) / VERDICTS
      if (round >= 0) samples.add('apogee', `${count} rules`, round, { verdictNanos })
    }
  }
}

function rows(samples: Samples): (Row | null)[] {
  const sends = SEND_SHAPES.flatMap(({ shape }) => {
    const rate = (name: string): number | null => samples.median(name, shape, 'perSecond')
    const against = (other: string, measure: string, atLeast: number, aim: number): Row | null =>
      rowOf(
        {
          measure: `signed sends, ${shape}, against ${measure}`,
          unit: '/s',
          atLeast,
          aim,
          better: 'higher',
        },
        rate('apogee signed'),
        rate(other),
      )
    return [
      against('apogee', 'unsigned ones', 0.75, 0.9),
      against('apache signed', "Apache's", 3, 5),
    ]
  })
  const [few, many] = RULE_COUNTS.map((count) =>
    samples.median('apogee', `${count} rules`, 'verdictNanos'),
  )
  const measure = 'a verdict with 10,000 rules against one with 10'
  return [
    ...sends,
    rowOf({ measure, unit: 'ns', atLeast: 1.2, aim: 1.05, better: 'lower' }, many!, few!),
  ]
}

export const access: Scenario = {
  name: 'access',
  summary: 'signed sends against unsigned ones and against Apache',
  run,
}

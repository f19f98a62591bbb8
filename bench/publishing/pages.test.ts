import { doesNotMatch, equal, match } from 'node:assert/strict'
import { join } from 'node:path'
import { test } from 'node:test'
import type { Sample, ScenarioResult } from '../report/result.ts'
import { contention } from './contention.ts'
import { everyday } from './everyday.ts'
import { outdatedPages } from './pages.ts'
import { provenance } from './provenance.ts'
import { readmeBlocks } from './readme.ts'
import { readResults } from './results.ts'
import { APPLICATIONS, sections } from './sections.ts'

const ROOT = join(import.meta.dirname, '..', '..')
const stored = readResults(join(ROOT, 'bench', 'results'))

function sample(shape: string, changes: Record<string, number> = {}): Sample {
  const values = { perSecond: 200, rate: 100, p50Ms: 1, p99Ms: 2, p999Ms: 3, failed: 0, missing: 0 }
  return { candidate: 'apogee', shape, round: 0, values: { ...values, ...changes } }
}

const latency: ScenarioResult = {
  ...stored[0]!,
  scenario: 'peer-latency',
  machine: { ...stored[0]!.machine, commit: 'abc', cores: 64 },
  samples: [
    sample('peak'),
    sample('fixed'),
    sample('fixed'),
    sample('fixed', { failed: 7, missing: 5 }),
  ],
  failed: ['apache'],
}

test('a scenario without a result renders nothing', () => {
  equal(sections([], APPLICATIONS), '')
  for (const [, text] of outdatedPages(ROOT, [latency])) doesNotMatch(text, /`send-async` \||NaN/)
})

test('the README table opens with the recommended failover, includes Kafka, and has no empty cell', () => {
  for (const language of ['en', 'zh'] as const) {
    const text = readmeBlocks(stored, language)['headlines']!
    match(text.split('\n')[2]!, /recommended stable address|推荐的固定地址/)
    match(text, /Kafka: \d/)
    doesNotMatch(text, /\| +\|/)
  }
})

test('a table shows the losses of a single round, and a failed candidate', () => {
  const text = sections([latency], APPLICATIONS)
  match(text, /Apogee \| 200 \| 100 \| 1 \| 2 \| 3 \| 7 \| 5 \|/)
  match(text, /Apache RocketMQ \(run failed\)/)
})

test('the method groups the scenarios by machine', () => {
  const text = provenance([latency, stored[0]!, { ...latency, scenario: 'grpc' }])
  match(text, /\| `peer-latency`, `grpc` \| [\d-]+ \| 64 cores/)
})

test('the method names a run whose JVM was still compiling after the warm-up', () => {
  const text = (shape: string): string =>
    provenance([{ ...latency, samples: [sample(shape, { compilerCores: 0.3 })] }])
  match(text('fixed'), /still compiling.*`peer-latency` \(apogee\)/)
  doesNotMatch(text('warm-up'), /still compiling/)
})

test('the sizing table lists the rates in ascending order, and no latency when idle', () => {
  const samples = [
    sample('warm-up'),
    sample('100/s', { cores: 0.5 }),
    sample('idle', { cores: 0.1 }),
  ]
  const text = everyday([{ ...latency, scenario: 'everyday', samples }])
  match(text, /idle \| 0.1 \| +\| +\|\n.* 100\/s \| 0.5 \| 1 \| 2 \|$/)
})

test('the contention table shows the progress of the work, elections, and a failed candidate', () => {
  const values = { sendP50Ms: 4, sendP99Ms: 5, readPerDelivered: 6, failed: 7, elections: 1 }
  const samples = [sample('raft, sparse', values), sample('raft, sparse', values)]
  const text = contention([{ ...latency, scenario: 'contention', samples }])
  match(text, /Apogee \| 4 \| 5 \| 2 \| 14 \(elections: 2\) \| 200 messages\/s; 6 bytes read/)
  match(text, /Sparse backlog \| Apache RocketMQ \(run failed\)/)
  doesNotMatch(text, /Scrub \| Apache/)
})

// The generated blocks of the performance page and the READMEs.
import type { ScenarioResult } from '../report/result.ts'
import { ceilings } from './ceilings.ts'
import { rounded, table, withSpread } from './markdown.ts'
import { type Figure, figureOf, type Source } from './results.ts'
import {
  HEADLINES,
  PRODUCTION,
  PRODUCTS,
  productNames,
  REPLICAS,
  SINGLE,
  WORKLOADS,
  type Workload,
} from './workloads.ts'

type Results = readonly ScenarioResult[]
type Line = readonly [title: string, candidate: string, ...Source]

const STEAL_PERCENT_MAX = 5
const STABLE = 'apogee, stable address'
const MEMORY: Workload = {
  en: 'Resident memory of a single server under load, MiB',
  zh: '单节点满载时的常驻内存（MiB）',
  source: ['send-async', '16x4', 'rssMiB'],
  candidates: SINGLE,
}
const COSTS: readonly Workload[] = [
  {
    en: 'Production: CPU per message, µs',
    source: ['production', '4x16', 'cpuMicrosPerMessage'],
    candidates: PRODUCTION,
  },
  {
    en: 'Three replicas, 1x64: CPU per message, µs',
    source: ['raft-writes', '1x64', 'cpuMicrosPerMessage'],
    candidates: REPLICAS,
  },
  {
    en: 'Single server, 1x64: CPU per message, µs',
    source: ['send-async', '1x64', 'cpuMicrosPerMessage'],
    candidates: SINGLE,
  },
  {
    en: 'Production: p99 send latency, ms',
    source: ['production', '4x16', 'p99Ms'],
    candidates: PRODUCTION,
  },
  {
    en: 'Single server, 1x1: p99 send latency, ms',
    source: ['send-async', '1x1', 'p99Ms'],
    candidates: SINGLE,
  },
  MEMORY,
]
const OUTAGES: readonly Workload[] = [
  {
    en: 'Raft leader killed: pause in sends, default Java client, ms',
    zh: 'Raft Leader 被杀：默认配置的 Java 客户端发送中断（ms）',
    source: ['raft-outage', 'killed', 'sendGapMs'],
    candidates: { apogee: 'apogee', apache: 'apache' },
  },
  {
    en: 'The same with a stable address, ms',
    zh: '同上，使用固定地址（ms）',
    source: ['raft-outage', 'killed', 'sendGapMs'],
    candidates: { apogee: STABLE },
  },
]
const STARTUP: readonly Line[] = [
  ['`apogee start` until ready, s', 'apogee', 'start', 'apogee start', 'readySeconds'],
  ['`npm start` from source until ready, s', 'apogee', 'start', 'npm start', 'readySeconds'],
  ['Resident memory, idle, MiB', 'apogee', 'memory', 'idle', 'rssMiB'],
  ['Resident memory at full load, MiB', 'apogee', 'memory', 'loaded', 'rssMiB'],
]
const FEATURES: readonly Line[] = [
  ['Two data members and a witness, 1x64, messages/s', 'witness', 'witness', '1x64', 'perSecond'],
  ['Three data members, 1x64, messages/s', 'full', 'witness', '1x64', 'perSecond'],
  ['Leader killed, with a witness: send gap, ms', 'witness', 'witness', 'leader', 'longestMs'],
  ['Resident memory of the witness, MiB', 'witness', 'witness', 'usage', 'rssMiB'],
  ['Disk use of the witness, KiB', 'witness', 'witness', 'usage', 'diskKiB'],
  ['With deduplication, 1x64, messages/s', 'apogee dedup', 'dedup', '1024 B', 'perSecond'],
  ['Without deduplication, 1x64, messages/s', 'apogee', 'dedup', '1024 B', 'perSecond'],
  ['`apogee store convert` of 1 GB, s', 'apogee', 'convert', '1 GB', 'seconds'],
  ['`cp` and `sync` of the same store, s', 'apogee', 'convert', '1 GB', 'cpSyncSeconds'],
  ['Peak memory of the conversion, MiB', 'apogee', 'convert', '1 GB', 'peakMiB'],
]

function cells(
  results: Results,
  { source, candidates }: Workload,
  format: (figure: Figure) => string,
): string[] {
  return productNames.map((product) => {
    const candidate = candidates[product]
    return candidate === undefined ? '' : format(figureOf(results, source, candidate))
  })
}

function comparison(results: Results, title: string, workloads: readonly Workload[]): string {
  const rows = workloads.map((one) => [
    one.en,
    ...cells(results, one, withSpread),
    `\`${one.source[0]}\``,
  ])
  return table([title, ...Object.values(PRODUCTS), 'Scenario'], rows)
}

function list(results: Results, lines: readonly Line[]): string {
  const rows = lines.map(([title, candidate, ...source]) => [
    title,
    withSpread(figureOf(results, source, candidate)),
    `\`${source[0]}\``,
  ])
  return table(['Measurement', 'Result', 'Scenario'], rows)
}

function security(results: Results): string {
  const setups = { plain: 'Plain', signed: 'Signed', tls: 'TLS', 'signed-tls': 'Signed and TLS' }
  const of = (name: string, value: string): Figure =>
    figureOf(results, ['security', '1x64', value], name)
  const rows = Object.entries(setups).map(([name, title]) => [
    title,
    withSpread(of(name, 'perSecond')),
    rounded(of(name, 'perSecond').median / of('plain', 'perSecond').median, 2),
    withSpread(of(name, 'serverMicrosPerMessage')),
    withSpread(of(name, 'clientMicrosPerMessage')),
  ])
  return table(
    ['Requests', 'Messages per second', 'Ratio', 'Broker CPU, µs', 'Client CPU, µs'],
    rows,
  )
}

function outages(results: Results): string {
  const setups = { [STABLE]: 'Apogee, stable address', apogee: 'Apogee', apache: 'Apache DLedger' }
  const rows = ['killed', 'hung'].flatMap((fault) =>
    Object.entries(setups).map(([name, title]) => {
      const cell = (value: string): string =>
        withSpread(figureOf(results, ['raft-outage', fault, value], name))
      return [fault, title, cell('sendGapMs'), cell('consumeGapMs'), cell('failedSends')]
    }),
  )
  return table(['Leader', 'Group', 'Send gap, ms', 'Consumption gap, ms', 'Failed sends'], rows)
}

function goals(results: Results): string {
  const verdicts = { aim: 'aim met', pass: 'met', short: '**missed**' }
  const rows = results.flatMap((result) =>
    result.rows.map(({ measure, ratio, reference, unit, atLeast, aim, verdict }) => {
      const cell = (value: number): string => `${rounded(value)} ${reference === null ? unit : '×'}`
      return [measure, cell(ratio), cell(atLeast), cell(aim), verdicts[verdict]]
    }),
  )
  return table(['Measurement', 'Result', 'Goal', 'Aim', 'Status'], rows)
}

/** Names the scenarios that other guests of the host slowed down. */
function disturbances(results: Results): string[] {
  const named = results.flatMap(({ scenario, notes }) => {
    const percent = Number(/steal time: ([\d.]+) %/.exec(notes.join())?.[1])
    return percent > STEAL_PERCENT_MAX ? [`\`${scenario}\` (${percent} %)`] : []
  })
  return named.length === 0
    ? []
    : [`High CPU steal time makes these scenarios less reliable: ${named.join(', ')}.`]
}

function machine(results: Results): string {
  const { commit, cores, cpuModel, memoryGiB, disk, kernel, node, java } = results[0]!.machine
  return [
    `Measured on ${results[0]!.startedAt.slice(0, 10)} at commit \`${commit}\`, on ${cores} cores (${cpuModel}) with ${memoryGiB} GiB of memory,`,
    `${disk}, ${kernel}, Node.js ${node} and ${java}.`,
    ...disturbances(results),
  ].join('\n')
}

export function performanceBlocks(results: Results): Record<string, string> {
  return {
    chart: '![Throughput by workload; the tables below have the same figures](performance.svg)',
    machine: machine(results),
    throughput: comparison(results, 'Messages per second', WORKLOADS),
    costs: comparison(results, 'Lower is better', COSTS),
    security: security(results),
    outages: outages(results),
    startup: list(results, STARTUP),
    features: list(results, FEATURES),
    goals: goals(results),
    ceilings: ceilings(results),
  }
}

export function readmeBlocks(results: Results, language: 'en' | 'zh'): Record<string, string> {
  const { cores } = results[0]!.machine
  const title = { en: `Workload, on ${cores} cores`, zh: `负载（${cores} 核）` }[language]
  const rows = [...HEADLINES, ...OUTAGES, MEMORY].map((one) => [
    one[language] ?? one.en,
    ...cells(results, one, ({ median }) => rounded(median)),
  ])
  return { headlines: table([title, ...Object.values(PRODUCTS)], rows) }
}

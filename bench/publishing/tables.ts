// The generated blocks of the performance page, the goals page and the READMEs.
import type { ScenarioResult } from '../report/result.ts'
import { contention } from './contention.ts'
import { everyday } from './everyday.ts'
import { rounded, table, withSpread } from './markdown.ts'
import { provenance } from './provenance.ts'
import { type Figure, figureOf, hasFailed, hasResult, type Source, samplesOf } from './results.ts'
import { APPLICATIONS, DENSE_BACKLOG, masters, PROXY, sections, slowDisks } from './sections.ts'
import {
  MEMORY,
  PRODUCTION,
  PRODUCTS,
  productNames,
  SINGLE,
  STABLE,
  WORKLOADS,
  type Workload,
} from './workloads.ts'

type Results = readonly ScenarioResult[]
type Line = readonly [title: string, candidate: string, ...Source]

const COSTS: readonly Workload[] = [
  {
    en: 'Production: CPU per message, µs',
    source: ['production', '4x16', 'cpuMicrosPerMessage'],
    candidates: PRODUCTION,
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
const STARTUP: readonly Line[] = [
  ['`apogee start` until ready, s', 'apogee', 'start', 'apogee start', 'readySeconds'],
  ['`npm start` in a clone until ready, s', 'apogee', 'start', 'npm start', 'readySeconds'],
  ['Resident memory, idle, MiB', 'apogee', 'memory', 'idle', 'rssMiB'],
]

function cells(results: Results, { source, candidates }: Workload): string[] {
  return productNames.map((product) => {
    const candidate = candidates[product]
    if (candidate === undefined) return ''
    if (hasFailed(results, source[0], candidate)) return 'run failed'
    return withSpread(figureOf(results, source, candidate))
  })
}

function measured(results: Results, workloads: readonly Workload[]): Workload[] {
  return workloads.filter(({ source }) => hasResult(results, source[0]))
}

function comparison(results: Results, title: string, workloads: readonly Workload[]): string {
  const rows = measured(results, workloads).map((one) => [
    one.en,
    ...cells(results, one),
    `\`${one.source[0]}\``,
  ])
  return table([title, ...Object.values(PRODUCTS), 'Scenario'], rows)
}

function list(results: Results, lines: readonly Line[]): string {
  const present = lines.filter(([, , scenario]) => hasResult(results, scenario))
  const rows = present.map(([title, candidate, ...source]) => [
    title,
    withSpread(figureOf(results, source, candidate)),
    `\`${source[0]}\``,
  ])
  return table(['Measurement', 'Result', 'Scenario'], rows)
}

function security(results: Results): string {
  if (!hasResult(results, 'security')) return ''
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
  if (!hasResult(results, 'raft-outage')) return ''
  const setups = { [STABLE]: 'Apogee, stable address', apogee: 'Apogee', apache: 'Apache DLedger' }
  const rows = ['killed', 'hung'].flatMap((fault) =>
    Object.entries(setups).map(([name, title]) => {
      const clients = samplesOf(results, 'raft-outage', name).filter(({ shape }) => shape === fault)
      if (clients.length === 0) return [fault, `${title} (run failed)`, '', '', '', '']
      const cell = (value: string): string =>
        withSpread(figureOf(results, ['raft-outage', fault, value], name))
      const figures = ['sendGapMs', 'consumeGapMs', 'failedSends'].map(cell)
      return [fault, title, String(clients.length), ...figures]
    }),
  )
  return table(
    ['Leader', 'Group', 'Clients', 'Send gap, ms', 'Consumption gap, ms', 'Failed sends'],
    rows,
  )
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

export function goalBlocks(results: Results): Record<string, string> {
  return { goals: goals(results) }
}

export function performanceBlocks(results: Results): Record<string, string> {
  return {
    chart: '![Throughput by workload; the tables below have the same figures](performance.svg)',
    machine: provenance(results),
    applications: sections(results, APPLICATIONS),
    contention: contention(results),
    'dense-backlog': sections(results, [DENSE_BACKLOG]),
    'slow-disks': slowDisks(results),
    everyday: everyday(results),
    masters: masters(results),
    proxy: sections(results, [PROXY]),
    throughput: comparison(results, 'Messages per second', WORKLOADS),
    costs: comparison(results, 'Lower is better', COSTS),
    security: security(results),
    outages: outages(results),
    startup: list(results, STARTUP),
  }
}

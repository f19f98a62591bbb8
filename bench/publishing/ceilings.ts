// The table of the experiments in ceilings/.
import { CEILING } from '../ceilings/experiment.ts'
import type { ScenarioResult } from '../report/result.ts'
import { rounded, table, withSpread } from './markdown.ts'
import { figureOf, hasResult, type Source } from './results.ts'

const NO_SYNC = 'No `fdatasync`'
const NO_CHECKS = 'No checksum or key index'

const LINES: readonly (readonly [title: string, change: string, reference: string, ...Source])[] = [
  ['Production, against DLedger', NO_SYNC, 'apache', 'production', '4x16', 'consumedPerSecond'],
  ['Three replicas, 1x64, against NATS', NO_SYNC, 'nats', 'raft-writes', '1x64', 'perSecond'],
  ['Three replicas, 16x4, against NATS', NO_SYNC, 'nats', 'raft-writes', '16x4', 'perSecond'],
  ['Three replicas, 1x1024, against NATS', NO_SYNC, 'nats', 'raft-writes', '1x1024', 'perSecond'],
  [
    'Three replicas, CPU in µs, against a single master',
    NO_SYNC,
    'single',
    'raft-writes',
    '1x64',
    'cpuMicrosPerMessage',
  ],
  ['Single server, 1x64, against NATS', NO_CHECKS, 'nats', 'send-async', '1x64', 'perSecond'],
  ['Single server, 16x4, against NATS', NO_CHECKS, 'nats', 'send-async', '16x4', 'perSecond'],
  [
    'Signed and TLS, against plain',
    'TLS and one SHA-1 call per side; no access control',
    'plain',
    'security',
    '1x64',
    'perSecond',
  ],
  [
    'Batches of 100-byte messages, against Kafka',
    'No log writes or key index',
    'kafka',
    'batches',
    '100 bytes',
    'perSecond',
  ],
]

export function ceilings(results: readonly ScenarioResult[]): string {
  const measured = LINES.filter(([, , , scenario]) => hasResult(results, scenario))
  const rows = measured.map(([title, change, reference, ...source]) => {
    const figure = figureOf(results, source, CEILING)
    const ratio = figure.median / figureOf(results, source, reference).median
    return [title, change, withSpread(figure), `${rounded(ratio)} ×`]
  })
  return table(['Messages per second, unless stated', 'Experiment', 'Result', 'Ratio'], rows)
}

// The sections of the performance page that have one row per product. A section without results is omitted.
import { sum } from '../measure/statistics.ts'
import type { ScenarioResult } from '../report/result.ts'
import { table, withSpread } from './markdown.ts'
import { figureOf, hasFailed, samplesOf } from './results.ts'
import { PRODUCTS } from './workloads.ts'

type Results = readonly ScenarioResult[]

interface Section {
  heading: string
  text: string
  workloads: readonly (readonly [title: string, scenario: string, shape: string])[]
  /** A column with its own shape overrides that of the workload. */
  columns: readonly (readonly [title: string, value: string, shape?: string])[]
  /** The titles of the candidates. The default is PRODUCTS. */
  candidates?: Readonly<Record<string, string>>
}

/** These columns show the total of all rounds. */
const LOSSES = [
  ['Failed', 'failed'],
  ['Missing', 'missing'],
] as const

export const APPLICATIONS: readonly Section[] = [
  {
    heading: 'End-to-end latency',
    text: `A Java producer sends at a fixed rate, and latency is the time from the intended send to the consumer's handler.
Kafka's latency includes its producer's default \`linger.ms\` of 5 ms.`,
    workloads: [['Single server', 'peer-latency', 'fixed']],
    columns: [
      ['Peak, messages/s', 'perSecond', 'peak'],
      ['Rate, messages/s', 'rate'],
      ['p50, ms', 'p50Ms'],
      ['p99, ms', 'p99Ms'],
      ['p99.9, ms', 'p999Ms'],
      ...LOSSES,
    ],
  },
  {
    heading: 'The gRPC SDK',
    text: `A Java application sends and consumes at a fixed rate. CPU time is per delivered message, and includes background work.
Apache runs its proxy in the broker's process.`,
    workloads: [['gRPC SDK', 'grpc', 'fixed']],
    columns: [
      ['Peak, messages/s', 'perSecond', 'peak'],
      ['Rate, messages/s', 'rate'],
      ['Server CPU, µs', 'serverMicrosPerMessage'],
      ...LOSSES,
    ],
  },
  {
    heading: 'Sends to three replicas',
    text: `Apogee syncs to disk before it acknowledges, and NATS with its defaults does not. CPU time is per message, for all replicas.`,
    workloads: [
      ['1x64', 'raft-writes', '1x64'],
      ['16x4', 'raft-writes', '16x4'],
      ['1x1024', 'raft-writes', '1x1024'],
    ],
    columns: [
      ['Messages/s', 'perSecond'],
      ['CPU, µs', 'cpuMicrosPerMessage'],
    ],
    candidates: { apogee: PRODUCTS.apogee, nats: PRODUCTS.nats, 'nats-sync': PRODUCTS.natsSync },
  },
  {
    heading: 'Many queues',
    text: `A Java producer sends as fast as a consumer of all queues can follow. CPU time is per message.
A RocketMQ consumer pulls each queue separately, so on many queues it needs about one pull per message.`,
    workloads: [
      ['16 queues', 'queues', 'few'],
      ['10,000 queues', 'queues', 'many'],
    ],
    columns: [
      ['Messages/s', 'perSecond'],
      ['Server CPU, µs', 'serverMicrosPerMessage'],
      ['Client CPU, µs', 'clientMicrosPerMessage'],
      ...LOSSES,
    ],
  },
]

export const DENSE_BACKLOG: Section = {
  heading: 'Backlogs, compared with earlier releases',
  text: `The reader only counts its messages, which come from the page cache. 0.7.0 does not verify them. CPU time is per message.`,
  workloads: [['16 queues', 'dense-backlog', 'dense']],
  columns: [
    ['Messages/s', 'perSecond'],
    ['CPU, µs', 'cpuMicros'],
  ],
  candidates: { apogee: PRODUCTS.apogee, '0.7.0': 'Apogee 0.7.0' },
}

/** Returns the table of `slow-disks`, with one column for each release. */
export function slowDisks(results: Results): string {
  const shapes = new Set(samplesOf(results, 'slow-disks', 'apogee').map(({ shape }) => shape))
  const rows = [...shapes].map((shape) => [
    `${shape} (\`slow-disks\`)`,
    ...['apogee', '0.9.0', '0.8.0'].map((name) =>
      withSpread(figureOf(results, ['slow-disks', shape, 'tookMs'], name)),
    ),
  ])
  if (rows.length === 0) return ''
  const text = `On a [modeled disk](../../bench/README.md#the-disk-read-scenarios), \`1in20-5ms\` is a topic with one message in 20 of the log, and a latency of 5 ms.`
  return `${text}\n\n${table(['Time for the backlog, ms', PRODUCTS.apogee, '0.9.0', '0.8.0'], rows)}`
}

export const PROXY: Section = {
  heading: 'Remoting through a proxy',
  text: `The load sends to one Apogee master: directly, through Apogee's [proxy](addresses.md#one-address), and through Apache's in cluster mode.
CPU time per message and memory are those of the server in the second column.`,
  workloads: [['1x64', 'proxy', '1x64']],
  columns: [
    ['Messages/s', 'perSecond'],
    ['CPU, µs', 'cpuMicrosPerMessage'],
    ['Memory, MiB', 'rssMiB'],
  ],
  candidates: {
    direct: 'The broker, directly',
    apogee: "Apogee's proxy",
    apache: "Apache's proxy",
  },
}

function rowsOf(
  results: Results,
  { workloads, columns, candidates = PRODUCTS }: Section,
): string[][] {
  const rows: string[][] = []
  for (const [title, scenario, ownShape] of workloads) {
    for (const [name, server] of Object.entries(candidates)) {
      const samples = samplesOf(results, scenario, name).filter(({ shape }) => shape === ownShape)
      const failed = hasFailed(results, scenario, name)
      if (samples.length === 0 && !failed) continue
      const cells = columns.map(([, value, shape = ownShape]) => {
        if (samples.length === 0) return ''
        if (LOSSES.some(([, loss]) => loss === value)) {
          return sum(samples.map(({ values }) => values[value]!)).toLocaleString('en')
        }
        return withSpread(figureOf(results, [scenario, shape, value], name))
      })
      rows.push([
        `${title} (\`${scenario}\`)`,
        failed ? `${server} (run failed)` : server,
        ...cells,
      ])
    }
  }
  return rows
}

export function sections(results: Results, wanted: readonly Section[]): string {
  const paragraphs = wanted.flatMap((section) => {
    const rows = rowsOf(results, section)
    const titles = ['Workload', 'Server', ...section.columns.map(([title]) => title)]
    return rows.length === 0 ? [] : [`## ${section.heading}`, section.text, table(titles, rows)]
  })
  return paragraphs.join('\n\n')
}

export function masters(results: Results): string {
  if (samplesOf(results, 'masters', 'apogee').length === 0) return ''
  const [one, four] = ['1', '4'].map((shape) =>
    withSpread(figureOf(results, ['masters', shape, 'perSecond'], 'apogee')),
  )
  return `In \`masters\`, each master is limited to a quarter of a core, and has 64 sends in flight.\nOne accepts ${one} sends a second, and four accept ${four}.`
}

// Measures how many messages per second the leader of a Raft group of three acknowledges, compared with Apache's DLedger
// group, three replicas of NATS and Apogee's synchronous pair. Apogee's group acknowledges a message when it is on the
// disks of a majority, and the pair when it is on both disks. Apache's group and NATS acknowledge it from the page cache.
import { join } from 'node:path'
import { NatsCluster } from '../candidates/nats.ts'
import { type GroupOptions, type PairName, ReplicaSet } from '../candidates/pair.ts'
import { type Goal, type Row, rowOf, type Samples } from '../report/result.ts'
import { waitUntilConnected } from './replication-groups.ts'
import {
  APACHE_WARM_SECONDS,
  type BenchOptions,
  interleave,
  type LoadTarget,
  type Outcome,
  runLoad,
  type Scenario,
} from './scenario.ts'
import { measureSends, SHAPES } from './send.ts'

type Kind = 'raft' | 'apache-dledger' | 'sync-pair' | 'nats'

interface Contender {
  kind: Kind
  vendor: PairName
  shape: Pick<GroupOptions, 'flush' | 'masters' | 'slaves' | 'raft'>
}

const CONTENDERS: readonly Contender[] = [
  {
    kind: 'raft',
    vendor: 'apogee',
    shape: { flush: 'sync', masters: 3, slaves: false, raft: true },
  },
  { kind: 'sync-pair', vendor: 'apogee', shape: { flush: 'sync', masters: 1, slaves: true } },
  {
    kind: 'apache-dledger',
    vendor: 'apache',
    shape: { flush: 'async', masters: 3, slaves: false, raft: true },
  },
]

const AGAINST: Readonly<Record<string, Partial<Record<Kind, readonly [number, number]>>>> = {
  '1x64': { 'apache-dledger': [8, 15], 'sync-pair': [0.6, 0.8], nats: [0.9, 1.2] },
  '16x4': { 'apache-dledger': [8, 15], 'sync-pair': [0.6, 0.8], nats: [0.9, 1.2] },
  '1x1': { 'apache-dledger': [1.5, 3] },
}

interface Started {
  readonly kind: Kind
  /** Returns the node that accepts messages. The leader can have changed while other groups were measured. */
  target(): Promise<LoadTarget>
  suspend(): void
  resume(): void
  end(): Promise<void>
}

async function startGroup(
  { vendor, kind, shape }: Contender,
  options: BenchOptions,
): Promise<Started> {
  const folder = join(options.folder, `${kind}-${Date.now()}`)
  const role = 'SYNC_MASTER'
  const group = await ReplicaSet.start(vendor, { folder, role, pin: false, ...shape })
  const target = async (): Promise<LoadTarget> => {
    if (kind !== 'sync-pair') return await group.leader()
    await waitUntilConnected(group)
    return group.master
  }
  return {
    kind,
    target,
    suspend: () => group.suspend(),
    resume: () => group.resume(),
    end: () => group.end(),
  }
}

/** NATS is never suspended. Its idle servers only exchange heartbeats, and an election would disturb its next run. */
async function startNatsCluster(options: BenchOptions): Promise<Started> {
  const cluster = await NatsCluster.start(join(options.folder, 'nats'))
  return {
    kind: 'nats',
    target: () => cluster.leader(),
    suspend: () => {},
    resume: () => {},
    end: () => cluster.end(),
  }
}

async function run(options: BenchOptions, samples: Samples): Promise<Outcome> {
  const started: Started[] = []
  const load = { topic: 'BenchTopic', queues: 4, seconds: options.seconds }
  const warmUp = async (one: Started): Promise<void> => {
    started.push(one)
    const seconds = one.kind === 'apache-dledger' ? APACHE_WARM_SECONDS : options.warmupSeconds
    const busy = { ...load, connections: 4, inflight: 16, warmup: 0, seconds }
    await runLoad('send-load', await one.target(), busy, options)
    // Suspend the group, so that it takes no CPU time from those that are warmed up after it.
    one.suspend()
  }
  try {
    for (const one of CONTENDERS.filter(({ vendor }) => options.candidates.includes(vendor))) {
      await warmUp(await startGroup(one, options))
    }
    if (options.candidates.includes('nats')) await warmUp(await startNatsCluster(options))
    for (const { connections, inflight, shape } of SHAPES) {
      await interleave(started, options.rounds, async (one, round) => {
        const shaped = { ...load, warmup: options.warmupSeconds, connections, inflight }
        samples.add(one.kind, shape, round, await measureSends(await one.target(), shaped, options))
      })
    }
  } finally {
    for (const one of started) await one.end()
  }
  return { rows: rows(samples), notes: [] }
}

function rows(samples: Samples): (Row | null)[] {
  return SHAPES.flatMap(({ shape }) =>
    Object.entries(AGAINST[shape] ?? {}).map(([other, [atLeast, aim]]) => {
      const measure = `Raft group of three, ${shape}, against ${other}`
      const goal: Goal = { measure, unit: '/s', atLeast, aim, better: 'higher' }
      const rate = (kind: string): number | null => samples.median(kind, shape, 'perSecond')
      return rowOf(goal, rate('raft'), rate(other))
    }),
  )
}

export const raftWrites: Scenario = {
  name: 'raft-writes',
  summary: "a Raft group of three: sends, beside Apache's DLedger, NATS and our synchronous pair",
  run,
}

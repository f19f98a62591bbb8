// A slave with an empty store connects to a master with a full one. Measures how fast it copies, and how much of its send
// rate the master keeps meanwhile.
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { logRange } from '../../e2e/harness/broker-facts.ts'
import type { BrokerNode } from '../../e2e/harness/broker-node.ts'
import { createTopic } from '../../e2e/harness/raw-client.ts'
import { type PairName, pairNames, ReplicaSet } from '../candidates/pair.ts'
import type { SendReport } from '../load/send-load.ts'
import { type Goal, type Row, rowOf, type Samples } from '../report/result.ts'
import { PIN_NOTE, warmUpGroup } from './replication-groups.ts'
import { type BenchOptions, type Outcome, runLoad, type Scenario } from './scenario.ts'

/**
 * Less than one log file. Apache's master lets an empty slave start at the last file, so with several files less would be
 * copied.
 */
const BYTES = 0.6e9
const MB = 1e6
const TOPIC = 'ReplicaTopic'
const LOAD = { topic: TOPIC, queues: 4, connections: 1, inflight: 64 }
const CATCH_UP_MS = 120_000
const POLL_MS = 10
/**
 * Size of the sends before the slave starts, which must not fill the master's first file, and of those while it copies.
 * Apogee's copy is throttled, so it outlasts them; Apache's may not, which favours Apache.
 */
const ALONE_BYTES = 0.15e9
const DURING_BYTES = 0.3e9

async function run(options: BenchOptions, samples: Samples): Promise<Outcome> {
  const notes = options.pin ? [PIN_NOTE] : []
  for (let round = 0; round < options.rounds; round++) {
    for (const name of pairNames.filter((one) => options.candidates.includes(one))) {
      await copyIdle(name, options, samples, round)
      await copyUnderLoad(name, options, samples, round)
    }
  }
  return { rows: rows(samples), notes }
}

async function startFilled(name: PairName, options: BenchOptions): Promise<ReplicaSet> {
  const group = await ReplicaSet.start(name, {
    folder: join(options.folder, `${name}-${Date.now()}`),
    flush: 'async',
    role: 'ASYNC_MASTER',
    pin: options.pin,
    masters: 1,
    slaves: true,
    slavesWait: true,
  })
  await createTopic(group.master.address, TOPIC, 4)
  const load = { ...LOAD, connections: 4, inflight: 16, warmup: 0, bytes: BYTES }
  await runLoad<SendReport>('send-load', group.master, load, options)
  return group
}

/** Measures the speed from the first copied bytes to the last, without the time that the process needs to start. */
async function measureCopy(slave: BrokerNode, target: () => Promise<number>): Promise<number> {
  const until = performance.now() + CATCH_UP_MS
  let first: { bytes: number; atMs: number } | null = null
  for (;;) {
    const bytes = await endOf(slave)
    const atMs = performance.now()
    if (first === null && bytes > 0) first = { bytes, atMs }
    if (first !== null && bytes >= (await target())) {
      return (bytes - first.bytes) / MB / Math.max((atMs - first.atMs) / 1000, POLL_MS / 1000)
    }
    if (atMs > until) throw new Error(`the slave has ${bytes} bytes after ${CATCH_UP_MS} ms`)
    await sleep(POLL_MS)
  }
}

async function copyIdle(
  name: PairName,
  options: BenchOptions,
  samples: Samples,
  round: number,
): Promise<void> {
  const group = await startFilled(name, options)
  try {
    const end = (await logRange(group.master.address)).max
    await group.slave.start()
    const mbPerSecond = await measureCopy(group.slave, () => Promise.resolve(end))
    samples.add(name, 'from empty', round, { mbPerSecond })
  } finally {
    await group.end()
  }
}

async function copyUnderLoad(
  name: PairName,
  options: BenchOptions,
  samples: Samples,
  round: number,
): Promise<void> {
  const group = await startFilled(name, options)
  try {
    if (name === 'apache' && round === 0) await warmUpGroup(group, options, { ...LOAD, rate: 500 })
    const send = async (bytes: number): Promise<number> => {
      const load = { ...LOAD, warmup: 0, bytes }
      return (await runLoad<SendReport>('send-load', group.master, load, options)).perSecond
    }
    const alone = await send(ALONE_BYTES)
    await group.slave.start()
    await copyBegins(group.slave)
    const end = (await logRange(group.master.address)).max
    const [mbPerSecond, meanwhile] = await Promise.all([
      measureCopy(group.slave, () => Promise.resolve(end)),
      send(DURING_BYTES),
    ])
    samples.add(name, 'from empty under load', round, {
      mbPerSecond,
      alonePerSecond: alone,
      duringPerSecond: meanwhile,
      kept: meanwhile / alone,
    })
  } finally {
    await group.end()
  }
}

async function copyBegins(slave: BrokerNode): Promise<void> {
  const until = performance.now() + CATCH_UP_MS
  while ((await endOf(slave)) === 0 && performance.now() < until) await sleep(1)
}

/** Returns the end of the slave's log. Apache's broker answers with an error while its log has no files. */
async function endOf(slave: BrokerNode): Promise<number> {
  return await logRange(slave.address).then(
    ({ max }) => max,
    () => 0,
  )
}

function rows(samples: Samples): (Row | null)[] {
  const copy = (name: PairName): number | null => samples.median(name, 'from empty', 'mbPerSecond')
  const kept = (name: PairName): number | null =>
    samples.median(name, 'from empty under load', 'kept')
  const rate: Goal = {
    measure: 'a slave copies from empty',
    unit: 'MB/s',
    atLeast: 300,
    aim: 500,
    better: 'higher',
  }
  const keeps: Goal = { ...rate, measure: 'its master keeps', unit: 'x', atLeast: 0.7, aim: 0.85 }
  const compare = { atLeast: 1, aim: 2 }
  return [
    rowOf(rate, copy('apogee'), 'limit'),
    rowOf(
      { ...rate, ...compare, measure: 'the copy, against apache' },
      copy('apogee'),
      copy('apache'),
    ),
    rowOf(keeps, kept('apogee'), 'limit'),
    rowOf(
      { ...keeps, measure: "Apache's keeps, to compare", atLeast: 0, aim: 0 },
      kept('apache'),
      'limit',
    ),
  ]
}

export const replicationCatchUp: Scenario = {
  name: 'replication-catch-up',
  summary: 'a slave copies from empty; what its master keeps',
  run,
}

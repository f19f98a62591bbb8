// Starts and measures the groups of three replicas that `raft-writes` and `production` compare.
import { join } from 'node:path'
import { createBenchUser } from '../candidates/bench-user.ts'
import type { FlushMode } from '../candidates/candidate.ts'
import { NatsCluster } from '../candidates/nats.ts'
import { type PairName, ReplicaSet } from '../candidates/pair.ts'
import { CEILING, withExperiment } from '../ceilings/experiment.ts'
import type { Samples } from '../report/result.ts'
import { compareSends, type Server } from '../turns/raw-sends.ts'
import type { BenchOptions, LoadArguments, LoadTarget } from './scenario.ts'
import type { Shape } from './send.ts'

const TOPIC = { topic: 'BenchTopic', queues: 4 }
/** DLedger's three JVMs share the cores and handle few messages, so they warm up more slowly than one broker. */
const DLEDGER_WARMUP_FACTOR = 8

interface Contender extends Server {
  onlyShape?: string
}

interface Comparison {
  /** Enables access control and TLS. */
  secure: boolean
  shapes: readonly Shape[]
  load: LoadArguments
  /** Running servers that take turns with the groups. */
  others: readonly Contender[]
}

type Group = Contender & AsyncDisposable

async function startRaft(name: PairName, parent: string, secure: boolean): Promise<Group> {
  const topology = { masters: 3, slaves: false, raft: true, pin: false, secure }
  const folder = join(parent, name)
  const group = await ReplicaSet.start(name, {
    folder,
    role: 'SYNC_MASTER',
    flush: 'async',
    ...topology,
  })
  let isSetUp = !secure
  const target = async (): Promise<LoadTarget> => {
    const leader = await group.leader()
    if (!isSetUp) {
      // DLedger does not replicate users.
      for (const { address } of name === 'apache' ? group.masters : [leader]) {
        await createBenchUser(address, TOPIC.topic, TOPIC.queues)
      }
      isSetUp = true
    }
    return { port: leader.port, pid: leader.pid, groupPids: group.masters.map(({ pid }) => pid) }
  }
  return { name, target, [Symbol.asyncDispose]: () => group.end() }
}

async function startNats(flush: FlushMode, parent: string, secure: boolean): Promise<Group> {
  const name = flush === 'sync' ? 'nats-sync' : 'nats'
  const cluster = await NatsCluster.start({ folder: join(parent, name), flush, secure })
  const target = async (): Promise<LoadTarget> => {
    const { port, pid } = await cluster.leader()
    return { name: 'nats', port, pid, groupPids: cluster.servers.map((one) => one.pid) }
  }
  return { name, target, [Symbol.asyncDispose]: () => cluster.end() }
}

/**
 * Adds samples for `apogee`, `nats`, `nats-sync` and `apache`. No group is suspended, because it would then elect a leader
 * whose code is not compiled yet. DLedger polls while it is idle, so it runs alone, after the others.
 */
export async function compareReplicas(
  { secure, shapes, load, others }: Comparison,
  options: BenchOptions,
  samples: Samples,
): Promise<void> {
  const { candidates, folder } = options
  const measure = async (contenders: readonly Contender[], timing = options): Promise<void> => {
    const isolated = { ...timing, syncsEveryTurn: true }
    for (const shape of shapes) {
      const servers = contenders.filter((one) => (one.onlyShape ?? shape.shape) === shape.shape)
      await compareSends(servers, { ...TOPIC, ...load, ...shape }, isolated, samples)
    }
  }
  await using cleanup = new AsyncDisposableStack()
  const contenders = [...others]
  if (candidates.includes('apogee')) {
    contenders.push(cleanup.use(await startRaft('apogee', folder, secure)))
  }
  if (options.ceilings) {
    const group = await withExperiment('no-sync', () =>
      startRaft('apogee', join(folder, CEILING), secure),
    )
    contenders.push({ ...cleanup.use(group), name: CEILING })
  }
  if (candidates.includes('nats')) {
    contenders.push(cleanup.use(await startNats('async', folder, secure)))
    contenders.push(cleanup.use(await startNats('sync', folder, secure)))
  }
  await measure(contenders)
  await cleanup.disposeAsync()
  if (!candidates.includes('apache')) return
  await using dledger = await startRaft('apache', folder, secure)
  const jvmWarmupSeconds = options.jvmWarmupSeconds * DLEDGER_WARMUP_FACTOR
  await measure([dledger], { ...options, jvmWarmupSeconds, turnSeconds: options.seconds })
}

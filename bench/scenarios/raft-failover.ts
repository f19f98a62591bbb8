// Kills the master of a Raft group. Measures how long it takes until another one acknowledges a message of a raw client,
// and the longest gap of Apogee's producer and of Java's, on Apogee's group and on Apache's. Also measures the gap when
// an Apogee group changes its leader as planned, and when it has stored much more.
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { setBrokerConfig } from '../../e2e/harness/broker-facts.ts'
import type { BrokerNode } from '../../e2e/harness/broker-node.ts'
import { createTopic } from '../../e2e/harness/raw-client.ts'
import { type PairName, pairNames, ReplicaSet } from '../candidates/pair.ts'
import { type Goal, type Row, rowOf, type Samples } from '../report/result.ts'
import { type Clients, NOTE, sendSteadily, startClients, TOPIC } from './failover.ts'
import { type BenchOptions, type Outcome, runLoad, type Scenario } from './scenario.ts'

const BEFORE_MS = 1000
/** Apache's group needs up to ten seconds for a new master. */
const AFTER_MS: Readonly<Record<PairName, number>> = { apogee: 5000, apache: 15_000 }
const PLANNED_MS = 1500
/** Bytes that are stored before the last kills, to show that failovers do not depend on the stored data. */
const MUCH_BYTES = 2e9
const LARGE = 64 * 1024
const MUCH_STORED = 'killed with 2 GB stored'

async function killMaster(
  group: ReplicaSet,
  { programs }: Clients,
  round: number,
  samples: Samples,
  shape = `${group.name} killed`,
): Promise<void> {
  const leader = await group.leader()
  const untilMs = performance.now() + BEFORE_MS + AFTER_MS[group.name]
  const all = [...programs].map(async ([client, program]) => {
    const { failed, longestMs, sent } = await sendSteadily(program, () => untilMs)
    samples.add(client, shape, round, { longestMs, sent, failed })
  })
  await sleep(BEFORE_MS)
  const startedMs = performance.now()
  await leader.kill()
  await group.leader()
  samples.add('raw', shape, round, { longestMs: performance.now() - startedMs })
  await Promise.all(all)
  await leader.start()
}

async function killWithMuchStored(
  group: ReplicaSet,
  clients: Clients,
  options: BenchOptions,
  samples: Samples,
): Promise<void> {
  const load = { topic: TOPIC, queues: 4, connections: 1, inflight: 64, warmup: 0 }
  await runLoad(
    'send-load',
    await group.leader(),
    { ...load, size: LARGE, bytes: MUCH_BYTES },
    options,
  )
  for (let round = 0; round < options.rounds; round++) {
    await killMaster(group, clients, round, samples, MUCH_STORED)
  }
}

/** Measures a planned change of the leader, by `preferredLeaderId`, as operators do it before maintenance. */
async function handOver(
  group: ReplicaSet,
  { programs }: Clients,
  round: number,
  samples: Samples,
): Promise<void> {
  const leader = await group.leader()
  const next = group.masters[(group.masters.indexOf(leader) + 1) % group.masters.length]
  const untilMs = performance.now() + PLANNED_MS
  const { longestMs } = await Promise.all([
    sendSteadily(programs.get('apogee')!, () => untilMs),
    sleep(PLANNED_MS / 3).then(() => prefer(leader, String(next?.conf['dLegerSelfId']))),
  ]).then(([sending]) => sending)
  samples.add('apogee', 'planned', round, { longestMs })
  for (const node of group.masters) await prefer(node, '')
}

function prefer({ address }: BrokerNode, id: string): Promise<void> {
  return setBrokerConfig(address, 'preferredLeaderId', id)
}

async function run(options: BenchOptions, samples: Samples): Promise<Outcome> {
  for (const name of pairNames.filter((one) => options.candidates.includes(one))) {
    const folder = join(options.folder, `${name}-${Date.now()}`)
    const shape = { masters: 3, slaves: false, raft: true, pin: false } as const
    const common = { flush: 'async', role: 'SYNC_MASTER' } as const
    const group = await ReplicaSet.start(name, { folder, ...shape, ...common })
    try {
      await createTopic((await group.leader()).address, TOPIC, 4)
      const clients = await startClients(group, folder)
      try {
        for (const program of clients.programs.values()) {
          const warmUntilMs = performance.now() + options.warmupSeconds * 1000
          await sendSteadily(program, () => warmUntilMs)
        }
        for (let round = 0; round < options.rounds; round++) {
          await killMaster(group, clients, round, samples)
          if (name === 'apogee') await handOver(group, clients, round, samples)
        }
        if (name === 'apogee') await killWithMuchStored(group, clients, options, samples)
      } finally {
        await clients.stop()
      }
    } finally {
      await group.end()
    }
  }
  return { rows: rows(samples), notes: [NOTE] }
}

function rows(samples: Samples): (Row | null)[] {
  const gap = (client: string, shape: string): number | null =>
    samples.median(client, shape, 'longestMs')
  const goal = (measure: string, atLeast: number, aim: number): Goal => {
    return { measure, unit: 'ms', atLeast, aim, better: 'lower' }
  }
  const killedTo = 'master of a Raft group killed: longest gap of'
  return [
    rowOf(goal(`${killedTo} a raw client`, 2000, 1000), gap('raw', 'apogee killed'), 'limit'),
    rowOf(goal(`${killedTo} our producer`, 2000, 1000), gap('apogee', 'apogee killed'), 'limit'),
    rowOf(goal(`${killedTo} Java's producer`, 3000, 1000), gap('java', 'apogee killed'), 'limit'),
    rowOf(
      goal(`${killedTo} a raw client, against apache`, 1, 0.5),
      gap('raw', 'apogee killed'),
      gap('raw', 'apache killed'),
    ),
    rowOf(
      goal(`${killedTo} a raw client, with 2 GB stored against little`, 1.2, 1),
      gap('raw', MUCH_STORED),
      gap('raw', 'apogee killed'),
    ),
    rowOf(goal('planned: longest gap of our producer', 300, 50), gap('apogee', 'planned'), 'limit'),
  ]
}

export const raftFailover: Scenario = {
  name: 'raft-failover',
  summary: 'the master of a Raft group is killed, or hands over',
  run,
}

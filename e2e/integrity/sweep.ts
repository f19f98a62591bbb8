// Builds the stores of one topology once, and then tries each kind of damage on a copy of them.
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { SECURED } from '@apogee/broker/testing'
import { nodeEnv } from '@apogee/env/node'
import { type Version, versionOf } from '../../sim/damage/faults.ts'
import type { Ledger, Stream } from '../../sim/damage/ledger.ts'
import { storedRecords } from '../../sim/damage/log-records.ts'
import { SETTINGS, type Site, type Topology } from '../../sim/damage/site.ts'
import { SCRUB_BYTES_PER_SECOND, Trial, type Verdict } from '../../sim/damage/trial.ts'
import { delayLevels, FILLER } from '../../sim/damage/workload.ts'
import { Cluster } from '../harness/cluster.ts'
import { mustRun, temporaryFolder } from '../harness/processes.ts'
import type { BrokerConf } from '../harness/target.ts'
import { CASES, type Case } from './cases.ts'
import { RealMember } from './real-member.ts'
import { Target } from './target.ts'

const PATIENCE_MS = 60_000
/** Long enough for a restart, and so short that the messages are due before the first scrub. */
const WAIT_MS = 7000
/** The runtime info of a broker lists 20 damaged places. */
const CASES_PER_RUN = 15
const SHAPES = {
  single: 'masters',
  pair: 'sync-replica',
  raft: 'raft',
  witness: 'witness',
} as const

export interface Result {
  readonly title: string
  readonly verdict: Verdict
  /** The first problem that was observed, or an empty string. */
  readonly detail: string
}

export class Sweep {
  private readonly members: readonly RealMember[]
  private readonly site: Site
  private readonly ledger: Ledger
  private readonly earlier = new Map<RealMember, Version>()

  private constructor(topology: Topology, cluster: Cluster) {
    this.members = cluster.nodes.map((node) => new RealMember(node))
    this.site = { topology, members: this.members, env: nodeEnv(), patienceMs: PATIENCE_MS }
    const streams = [FILLER, ...CASES.flatMap((one) => streamOf(one) ?? [])]
    this.ledger = { streams, sent: [], seen: new Map(), tables: new Map() }
  }

  /** Yields the result of each case, and last that of a run without damage. */
  static async *run(topology: Topology, cases: readonly Case[]): AsyncGenerator<Result> {
    const secured = SECURED as BrokerConf
    const own = {
      scrubBytesPerSecond: SCRUB_BYTES_PER_SECOND,
      messageDelayLevel: delayLevels(WAIT_MS),
      // The workload has one master, which must lead again if a busy machine causes an election.
      ...((topology === 'raft' || topology === 'witness') && { preferredLeaderId: 'n0' }),
    }
    const cluster = await Cluster.prepare({
      dir: temporaryFolder(`integrity-${topology}`),
      topology: SHAPES[topology],
      conf: { ...SETTINGS, ...secured, ...own },
      namesrvConf: secured,
    })
    try {
      const sweep = new Sweep(topology, cluster)
      await sweep.build()
      for (const batch of [...batchesOf(topology, cases), []]) yield* await sweep.tryOut(batch)
    } finally {
      await cluster.kill()
    }
  }

  private async build(): Promise<void> {
    const trial = new Trial(this.site, this.ledger)
    const start = async (): Promise<void> => {
      await trial.start()
      await trial.session.leader(this.members.slice(0, 1))
    }
    try {
      await start()
      await trial.fill(WAIT_MS, async () => {
        // A restart makes the files of this moment complete.
        await trial.stop()
        for (const member of this.members) this.earlier.set(member, versionOf(member.files))
        await start()
      })
      await trial.stop()
    } finally {
      await trial.session.close()
    }
    // A POP acknowledgment can come too late on a busy machine, so only the simulator forbids a redelivery.
    for (const message of this.ledger.sent) {
      if (message.topic.startsWith('pop') && message.delivery === 'never')
        message.delivery = 'possible'
    }
    for (const { node } of this.members) await copy(node.storeDir, join(node.dir, 'built'))
  }

  private async tryOut(batch: readonly Case[]): Promise<Result[]> {
    const { members, site } = this
    await this.reset()
    const trial = new Trial(site, structuredClone(this.ledger))
    // Only the records that every broker has count as intact. A Raft leader that is stopped together with its followers can
    // write records that are never committed, and a new leader drops them.
    const counts = trial.session.brokers.map(({ files }) => storedRecords(files).length)
    const intact = storedRecords(members[0]!.files).slice(0, Math.min(...counts))
    const victim = members.at(batch[0]?.hitsWitness === true ? -1 : 0)!
    const target = new Target(victim.files, this.earlier.get(victim)!)
    for (const one of batch) {
      one.damage(target, streamOf(one)?.topic ?? '')
      trial.victims.add(victim.name)
    }
    try {
      await trial.start()
      await trial.leadInTurn()
      // Most runs of a single case end before the first scrub, which keeps the sweep short.
      const searches = batch.length === 0 || batch.some((one) => one.searches)
      if (searches || batch[0]!.stream !== undefined || trial.findings.length > 0) {
        await trial.scrub()
        if (members.length > 1) trial.checkLogs(intact)
      }
      if (searches) await trial.checkKeys()
      await trial.checkAlarms()
    } finally {
      await trial.session.close()
    }
    if (batch.length === 0) return [resultOf(trial, 'undamaged')]
    return batch.map((one) => {
      const others = batch.filter((other) => other !== one).map((other) => streamOf(other)!.topic)
      return resultOf(trial, one.title, others)
    })
  }

  private async reset(): Promise<void> {
    const { members, site } = this
    await Promise.all(members.map(({ node }) => node.kill()))
    for (const member of members) {
      const { dir, storeDir } = member.node
      rmSync(storeDir, { recursive: true })
      await copy(join(dir, 'built'), storeDir)
      member.refusal = null
      if (site.topology === 'pair') member.isMaster = member === members[0]
    }
  }
}

/** Judges a case by all findings, apart from those in the topics of other cases. */
function resultOf(trial: Trial, title: string, others: readonly string[] = []): Result {
  const findings = trial.findings.filter(({ topic = '' }) => !others.includes(topic))
  const verdict = trial.verdictOf(findings)
  const cause = findings.find((one) => trial.verdictOf([one]) === verdict)
  const refusal = trial.session.site.members.find((member) => member.refusal !== null)?.refusal
  const detail = cause === undefined ? (refusal?.message ?? '') : `${cause.member}: ${cause.text}`
  return { title, verdict, detail }
}

function streamOf(one: Case): Stream | undefined {
  const kind = one.stream
  return kind === undefined ? undefined : { topic: `${kind}-${CASES.indexOf(one)}`, kind }
}

function batchesOf(topology: Topology, cases: readonly Case[]): Case[][] {
  // A lost system record excuses any missing message of its kind, so damaged queues get runs of their own.
  const isApart = ({ title }: Case): boolean => topology === 'single' && /entry|^queue/.test(title)
  const shared = cases.filter(({ stream }) => stream !== undefined)
  const batches: Case[][] = []
  for (const rest of [shared.filter((one) => !isApart(one)), shared.filter(isApart)])
    while (rest.length > 0) batches.push(rest.splice(0, CASES_PER_RUN))
  return [...batches, ...cases.filter(({ stream }) => stream === undefined).map((one) => [one])]
}

/** Keeps the modification times exactly, and the holes of sparse files. */
async function copy(from: string, to: string): Promise<void> {
  await mustRun({ command: 'cp', args: ['-a', from, to], timeoutMs: PATIENCE_MS })
}

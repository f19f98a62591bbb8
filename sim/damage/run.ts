// Fills a cluster, damages its files, and checks what clients and the operator observe under each leader.
import { Breach } from '@apogee/base/testing/breach'
import {
  NAMESRV_PORT,
  nameServerHost,
  SECURED,
  sendRequest,
  topicRequest,
} from '@apogee/broker/testing'
import { sleep } from '@apogee/env'
import { Cluster } from '../cluster.ts'
import { breachOf, countKinds, type Outcome } from '../outcome.ts'
import { Saboteur, type Version, versionOf } from './faults.ts'
import { STREAM_KINDS } from './ledger.ts'
import { logFiles, type StoredRecord, storedRecords } from './log-records.ts'
import type { Plan } from './plan.ts'
import { SimulatedMember } from './simulated-member.ts'
import { LOG_FILE_BYTES, type Member, SETTINGS, type Site } from './site.ts'
import { SCRUB_BYTES_PER_SECOND, Trial } from './trial.ts'
import { delayLevels, FILLER, Workload } from './workload.ts'

const PATIENCE_MS = 60_000
/** Brokers save their tables and move their checkpoints within this time. */
const SAVED_MS = 2500
export const FINDINGS_SHOWN = 6
const SERVERS = {
  single: { shape: 'multi-master', brokers: 1 },
  pair: { shape: 'sync-replica', brokers: 2 },
  raft: { shape: 'dledger', brokers: 3 },
  witness: { shape: 'dledger', brokers: 3, hasWitness: true },
} as const

export async function runPlan(plan: Plan, onLine?: (line: string) => void): Promise<Outcome> {
  const run = new Run(plan)
  const { cluster } = run
  cluster.trace.onLine = onLine ?? null
  const breach = await breachOf(cluster, run.perform())
  return { breach, hash: cluster.trace.digest(), counts: countKinds(run.events) }
}

export function simulatedSite(plan: Pick<Plan, 'scrubsFirst' | 'seed' | 'topology' | 'waitMs'>): {
  cluster: Cluster
  site: Omit<Site, 'members'> & { members: SimulatedMember[] }
} {
  const { scrubsFirst, seed, topology, waitMs } = plan
  const sizes = { fileSize: LOG_FILE_BYTES, messageMax: SETTINGS.maxMessageSize }
  const servers = { ...SERVERS[topology], ...sizes, seed, hasNames: false, faults: [] }
  const settings = {
    ...SETTINGS,
    ...SECURED,
    messageDelayLevel: delayLevels(waitMs),
    namesrvAddr: `${nameServerHost(1)}:${NAMESRV_PORT}`,
    scrubBytesPerSecond: scrubsFirst ? SCRUB_BYTES_PER_SECOND : 0,
  }
  const cluster = new Cluster(servers, settings, SECURED)
  const { world } = cluster
  const members = cluster.members.map((one) => new SimulatedMember(one, world.clock))
  const env = world.host('10.0.2.1').boot()
  return { cluster, site: { topology, members, env, patienceMs: PATIENCE_MS } }
}

class Run {
  readonly cluster: Cluster
  readonly events: string[] = []
  private readonly plan: Plan
  private readonly members: SimulatedMember[]
  private readonly trial: Trial
  private readonly earlier = new Map<Member, Version[]>()

  constructor(plan: Plan) {
    const { cluster, site } = simulatedSite(plan)
    this.plan = plan
    this.cluster = cluster
    this.members = site.members
    const streams = [FILLER, ...STREAM_KINDS.map((kind) => ({ topic: kind, kind }))]
    this.trial = new Trial(site, { streams, sent: [], seen: new Map(), tables: new Map() })
  }

  async perform(): Promise<void> {
    const { plan, trial } = this
    await this.fill()
    const { history, intact } = await this.damage()
    const hasCopy =
      plan.topology !== 'single' && plan.faults.every(({ member }) => member !== 'all')
    const judge = (): void => this.judge(hasCopy || history.length === 0, history)
    await trial.start()
    if (plan.scrubsFirst) await trial.scrub()
    await trial.leadInTurn()
    await trial.scrub()
    await trial.checkKeys()
    if (hasCopy) trial.checkLogs(intact)
    judge()

    this.note('restart')
    await trial.stop()
    const reported = new Set([...trial.reported.values()].flatMap((kinds) => [...kinds]))
    for (const kind of reported) this.events.push(`found ${kind}`)
    // Repairs are durable, so every member now counts as undamaged.
    if (hasCopy) {
      await trial.checkAlarms()
      trial.reported.clear()
      trial.victims.clear()
    }
    await trial.start()
    const { brokers } = trial.session
    const last = brokers.find(({ name }) => history.some((line) => line.endsWith(name)))
    if (brokers.length > 0) await trial.lead(last ?? brokers[0]!)
    await trial.scrub()
    await trial.checkAlarms()
    judge()
    this.events.push(history.length === 0 ? 'undamaged' : trial.verdictOf(trial.findings))
  }

  private async fill(): Promise<void> {
    const { members, plan, trial } = this
    const keepVersion = (): void => {
      for (const member of members)
        this.earlier.set(member, [...(this.earlier.get(member) ?? []), versionOf(member.files)])
    }
    this.cluster.start()
    if (plan.hasExpired) await this.expireFirstFile()
    await trial.fill(plan.waitMs, async () => {
      keepVersion()
      await this.sleep(SAVED_MS)
      keepVersion()
    })
    await this.sleep(SAVED_MS)
  }

  private async expireFirstFile(): Promise<void> {
    const { session } = this.trial
    const master = await session.leader()
    const topic = 'expired'
    await session.call(master, topicRequest(topic, 1))
    const request = sendRequest({ topic }, Buffer.alloc(SETTINGS.maxMessageSize))
    for (let count = 0; count < 4; count++) await session.ask(master, request)
    await session.untilReplicated()
    const expire = async ({ files, process }: SimulatedMember): Promise<void> => {
      const { store } = process.broker!.services!
      const { retention } = store.options
      Object.assign(store.options, { retention: { ...retention, reservedMs: 0 } })
      const [first] = logFiles(files)
      const isDeleted = (): boolean => {
        store.deleteExpiredNow()
        return logFiles(files)[0] !== first
      }
      if (!(await session.comesTrue(isDeleted)))
        throw new Breach('stuck: retention deletes no file')
      Object.assign(store.options, { retention })
    }
    await Promise.all(this.members.filter(({ isWitness }) => !isWitness).map(expire))
  }

  /** Brings the members into the planned state, and applies the faults. */
  private async damage(): Promise<{ history: string[]; intact: StoredRecord[] }> {
    const { members, plan, trial } = this
    const { session } = trial
    const isHit = (index: number): boolean =>
      plan.faults.some(({ member }) => member === index || member === 'all')
    const down = members.filter((_, index) => plan.isOutage || isHit(index))
    // Without a replica, damage to records after the last checkpoint cannot be told from a torn write.
    const isEverywhere = plan.faults.some(({ member }) => member === 'all')
    if (plan.topology !== 'single' && !isEverywhere) await this.sendMore(session.brokers)
    const intact = storedRecords(members[0]!.files)
    await this.takeDown(down)
    if (session.isRaft && down.length === 1 && plan.state !== 'running')
      await this.sendMore(session.brokers.filter((one) => one !== down[0]))
    const saboteur = new Saboteur(intact, this.earlier)
    saboteur.isAfterCrash = plan.state === 'killed' || plan.state === 'power-cut'
    for (const member of members.filter((_, index) => isHit(index))) {
      for (const entry of plan.lostEntries ?? []) saboteur.deleteEntry(member, entry)
    }
    for (const fault of plan.faults) {
      const victims = fault.member === 'all' ? session.brokers : [members[fault.member]!]
      if (fault.member === 'all') saboteur.damageEverywhere(victims, fault)
      else if (!saboteur.damage(victims[0]!, fault)) continue
      for (const { name } of victims) trial.victims.add(name)
    }
    for (const line of saboteur.history) this.note(line)
    this.events.push(...saboteur.kinds)
    return { history: saboteur.history, intact }
  }

  private async sendMore(candidates: readonly Member[]): Promise<void> {
    const { ledger, session } = this.trial
    const workload = new Workload(session, ledger, await session.leader(candidates))
    for (let count = 0; count < 2; count++) await workload.send({ topic: 'plain', kind: 'plain' })
  }

  private async takeDown(members: readonly SimulatedMember[]): Promise<void> {
    const { state } = this.plan
    await this.trial.collectReports()
    this.note(`${state}: ${members.map(({ name }) => name).join(', ')}`)
    if (state === 'stopped') await Promise.all(members.map((member) => member.stop()))
    else if (state !== 'running')
      for (const member of members) member.end(state === 'killed' ? 'kill' : state)
  }

  /** Throws unless all is well or, where no intact copy exists, the operator has been told about every problem. */
  private judge(mustRepair: boolean, history: readonly string[]): void {
    const { members, trial } = this
    const problems = trial.findings
      .filter((one) => mustRepair || !trial.isReported(one))
      .map(({ kind, member, text }) => `${kind}: ${member}: ${text}`)
    for (const { name, refusal } of members) {
      if (refusal === null || (!mustRepair && refusal.code !== null)) continue
      problems.unshift(`refused: ${name} does not start: ${refusal.code} ${refusal.message}`)
    }
    if (problems.length === 0) return
    const shown = [...new Set(problems)].slice(0, FINDINGS_SHOWN)
    throw new Breach([...shown, `after ${history.join('; ') || 'no damage'}`].join('\n  '))
  }

  private note(text: string): void {
    this.cluster.trace.add('damage', text)
  }

  private sleep(ms: number): Promise<void> {
    return sleep(this.cluster.world.clock, ms)
  }
}

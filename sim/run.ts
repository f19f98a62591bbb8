import { AdminError, AdminErrorCode } from '@apogee/admin'
import { isMalformed, Prng, silentLogger } from '@apogee/base'
import { Breach } from '@apogee/base/testing/breach'
import { NAMESRV_PORT, pullRequest } from '@apogee/broker/testing'
import type { HaSlaveStatus } from '@apogee/ha'
import { decodeRecords, RequestCode, ResponseCode } from '@apogee/protocol'
import { RemotingClient } from '@apogee/remoting'
import { topicsOfGroups } from './aging.ts'
import type { BrokerProcess } from './broker-process.ts'
import { produce } from './clients.ts'
import { Cluster } from './cluster.ts'
import { commitOffsets } from './commit-offsets.ts'
import { consume } from './consume.ts'
import { Faults } from './faults.ts'
import { COMMITTER, GROUPS, nameOf, QUEUES, TOPIC } from './names.ts'
import { resolveDivergence } from './operations/resolve-divergence.ts'
import { countKinds, describeError, type Outcome } from './outcome.ts'
import type { Fault, Plan, ReceiveMode } from './plan.ts'
import { Truth } from './truth.ts'
import { failOver, isRedundant, overruleBlankWitness, replaceWitness } from './witness.ts'

const POLL_MS = 20
const STEP_MS = 50
const START_MS = 30_000
/** Time after the last fault in which all brokers must start, hold the same log, and deliver all messages. */
const HEAL_MS = 180_000

/** Time in which the links between running servers must work again. */
const LINK_MS = 20_000
/** The same with slow DNS: a broker resolves only two names at a time, and each takes up to five seconds. */
const SLOW_LINK_MS = 60_000
const REPAIR_MS = 65_000

/** Runs a plan and checks the result. */
export async function runPlan(plan: Plan, onLine?: (line: string) => void): Promise<Outcome> {
  const cluster = new Cluster(plan)
  if (onLine !== undefined) cluster.trace.onLine = onLine
  const truth = new Truth(cluster.wallClocks, groupsOf(plan))
  cluster.trace.onLog = (fields) => truth.takeEvent(fields)
  const run = new Run(plan, cluster, truth)
  let breach: string | null = null
  try {
    await run.play()
  } catch (error) {
    if (!(error instanceof Error)) throw error
    breach = describeError(error)
    cluster.trace.add('breach', error.message)
  }
  // A fault that needs a certain state of the cluster may never begin.
  const counts = { ...countKinds(run.faults.begun), acknowledged: truth.acknowledgedCount }
  return { breach, hash: cluster.trace.digest(), counts }
}

/** Names of the groups that read the messages. */
function groupsOf({ hasPop }: Plan): string[] {
  return Object.values(GROUPS).filter((name) => hasPop || name !== GROUPS.popped)
}

class Run {
  private readonly plan: Plan
  private readonly cluster: Cluster
  private readonly truth: Truth
  readonly faults: Faults
  private readonly client: RemotingClient
  private isOver = false
  /** How the group any-order receives. */
  private mode: ReceiveMode
  /** A violation that a client has seen. */
  private breach: unknown = null

  constructor(plan: Plan, cluster: Cluster, truth: Truth) {
    this.plan = plan
    this.mode = plan.modes[0]!
    this.cluster = cluster
    this.truth = truth
    this.faults = new Faults(cluster, plan, truth)
    const env = cluster.world.host('10.0.2.201').boot()
    this.client = new RemotingClient({}, { env, log: silentLogger })
  }

  async play(): Promise<void> {
    const { cluster, plan } = this
    cluster.start([TOPIC, ...topicsOfGroups(groupsOf(plan), [TOPIC])])
    const masters = plan.shape === 'multi-master' ? plan.brokers : 1
    await this.expect(() => cluster.masters.length === masters, START_MS, 'no master')
    await this.createTopic()
    if (plan.shape === 'dledger') await cluster.settle(cluster.admin.groups.create(COMMITTER))
    if (plan.faults.some(({ kind }) => kind === 'restored-store')) cluster.backUp()
    const producers = this.startClients()
    if (plan.hasWitness && plan.seed % 2 === 0) await failOver(cluster, (ms) => this.pass(ms))
    if (plan.hasWitness && plan.seed % 8 === 5)
      await replaceWitness(cluster, this.client, (ms) => this.pass(ms))
    await this.live()
    this.isOver = true
    await cluster.settle(producers, HEAL_MS)
    await this.heal()
    await this.judge()
  }

  /** Creates the topic. The NameServers know a master of a Raft group a few milliseconds after its election. */
  private async createTopic(): Promise<void> {
    const { admin, world } = this.cluster
    const endMs = world.clock.monotonicMs() + START_MS
    for (;;) {
      try {
        await this.cluster.settle(admin.topics.create(TOPIC, { queues: QUEUES }))
        return
      } catch (error) {
        const isEarly =
          error instanceof AdminError && error.code === AdminErrorCode.BROKER_NOT_FOUND
        if (!isEarly || world.clock.monotonicMs() > endMs) throw error
        await this.cluster.pass(POLL_MS)
      }
    }
  }

  private startClients(): Promise<unknown> {
    const { cluster, plan, truth } = this
    const isOver = (): boolean => this.isOver
    const failed = (error: unknown): void => {
      this.breach ??= error
    }
    cluster.startConsumer = (place) => {
      const prng = new Prng(plan.seed + place)
      const { hasPop } = plan
      const { mode } = this
      consume(cluster, truth, { place, prng, mode, hasPop, isCalm: isOver }).catch(failed)
    }
    for (const place of [0, 1]) cluster.startConsumer(place)
    const works = Array.from({ length: plan.producers }, (_, place) => {
      const prng = new Prng(plan.seed * 7 + place)
      const hasTransactions = plan.hasTransactions && place === 0
      const { hasPop, hasTimers, paddingMax, pauseMs } = plan
      const retries = hasPop || hasTimers ? 0 : 2
      const kinds = { hasTimers, hasTransactions, paddingMax, retries }
      return produce(cluster, truth, { place, pauseMs, ...kinds, prng, isOver })
    })
    if (plan.shape === 'dledger') works.push(commitOffsets(cluster, truth, isOver))
    return Promise.all(works).catch(failed)
  }

  /** Starts and ends each fault at its time. */
  private async live(): Promise<void> {
    const { clock } = this.cluster.world
    const startMs = clock.monotonicMs()
    const begin = (fault: Fault) => (): void => {
      const end = this.faults.begin(fault)
      events.push({ atMs: fault.atMs + fault.forMs, run: end })
    }
    const events = this.plan.faults.map((fault) => ({ atMs: fault.atMs, run: begin(fault) }))
    const { changeMs, modes } = this.plan
    if (modes.length > 1) events.push({ atMs: changeMs, run: () => this.changeMode(modes[1]!) })
    while (events.length > 0) {
      const next = events.reduce((first, one) => (one.atMs < first.atMs ? one : first))
      await this.pass(startMs + next.atMs - clock.monotonicMs())
      events.splice(events.indexOf(next), 1)
      next.run()
    }
    await this.pass(500)
  }

  /** Kills all consumers. They start again, and the group any-order receives in the other way. */
  private changeMode(mode: ReceiveMode): void {
    const { cluster } = this
    this.mode = mode
    cluster.trace.add('consumers', `change to ${mode}`)
    for (const place of [0, 1]) {
      cluster.killConsumer(place)
      cluster.startConsumer(place)
    }
  }

  private async heal(): Promise<void> {
    const { cluster, truth } = this
    const { brokers } = cluster
    await this.expect(
      () => brokers.every(({ isSteady }) => isSteady),
      HEAL_MS,
      'a broker does not start',
    )
    await this.expect(() => cluster.masters.length > 0, HEAL_MS, 'no master after the faults')
    const isWhole = (): boolean => {
      if (this.plan.shape !== 'dledger' || cluster.isGroupWhole) return true
      cluster.changeMembers(cluster.group)
      return false
    }
    await this.expect(isWhole, HEAL_MS, 'a member does not come back')
    if (this.plan.hasWitness)
      await this.expect(
        () => isWhole() && isRedundant(cluster),
        HEAL_MS,
        'the group stays degraded',
      )
    await this.expectRegistered()
    if (this.plan.shape.endsWith('replica')) await this.expectFollowing()
    for (const group of groupsOf(this.plan)) {
      const isDone = (): boolean => truth.divergence.isPossible || truth.missing(group).size === 0
      const told = (): string =>
        `${group} never got ${truth.missing(group).size} messages: ${[...truth.missing(group)].slice(0, 5).join(', ')}`
      await this.expect(isDone, HEAL_MS, told)
    }
    if (this.plan.shape === 'multi-master') return
    const ends = (): number[] =>
      brokers.map(({ broker }) => broker?.services?.store.watermarks.dispatched ?? -1)
    const isCaughtUp = (): boolean => new Set(ends()).size === 1 && ends()[0]! >= 0
    await this.expect(isCaughtUp, HEAL_MS, () => `the brokers are not level: ${ends().join(', ')}`)
  }

  private get linkMs(): number {
    return this.plan.faults.some(({ kind }) => kind === 'slow-dns') ? SLOW_LINK_MS : LINK_MS
  }

  /** Waits until the slave follows. When the two logs have diverged, chooses a side as an operator does. */
  private async expectFollowing(): Promise<void> {
    const { cluster, plan, truth } = this
    const status = (): HaSlaveStatus | undefined =>
      cluster.brokers[1]!.broker?.services?.ha.slave?.status
    const isFollowing = (): boolean => status()?.state === 'following'
    const isDiverged = (): boolean => status()?.problem?.code === 'HA_DIVERGED_TOO_FAR'
    await this.expect(() => isFollowing() || isDiverged(), this.linkMs, 'the slave does not follow')
    truth.divergence.checkSlave(status()!.maxOffset, isDiverged())
    if (isFollowing()) return
    // Unless the master has lost its store, the slave's part holds nothing that a producer was promised.
    const keep = truth.divergence.isPossible && plan.seed % 2 === 0 ? 'slave' : 'master'
    cluster.trace.add('operator', `keeps the ${keep}`)
    const { brokerName } = cluster.brokers[1]!.broker!.config.values
    await cluster.settle(resolveDivergence(cluster, brokerName, keep), HEAL_MS)
    await this.expect(
      isFollowing,
      this.linkMs,
      'the slave does not follow after the choice of a side',
    )
  }

  /** Waits until each NameServer knows each broker at its present address. */
  private async expectRegistered(): Promise<void> {
    const { cluster } = this
    const endMs = cluster.world.clock.monotonicMs() + this.linkMs
    for (const host of cluster.nameServerAddresses) {
      for (;;) {
        const request = { code: RequestCode.GET_BROKER_CLUSTER_INFO }
        const { body } = await cluster.settle(
          this.client.invoke(`${host}:${NAMESRV_PORT}`, request, 5000),
        )
        const unknown = cluster.brokers.find(({ address }) => !body.includes(`"${address}:`))
        if (unknown === undefined) break
        if (cluster.world.clock.monotonicMs() > endMs)
          throw new Breach(`${host} does not know ${unknown.name}`)
        await this.pass(500)
      }
    }
  }

  private async judge(): Promise<void> {
    const { brokers } = this.cluster
    // A power cut can have left the connection of `replaceWitness` half open.
    for (const { node } of brokers) this.client.peek(node.address)?.close('unused')
    if (this.truth.divergence.isPossible) {
      // One side was given up. Both brokers must show the other one.
      this.truth.replacePlaces(await this.shown(brokers.slice(0, 1)))
    }
    const isShared = this.plan.shape === 'multi-master'
    for (const group of isShared ? [brokers] : brokers.map((one) => [one])) {
      const who = group.map(({ name }) => name).join(', ')
      let wrong = this.truth.differs(await this.shown(group), who)
      if (wrong !== null) {
        // A damaged message is requested from the other copies again after a minute, if none could provide it at first.
        await this.cluster.pass(REPAIR_MS)
        wrong = this.truth.differs(await this.shown(group), who)
      }
      if (wrong !== null) throw new Breach(wrong)
    }
  }

  /** Returns all messages that these brokers deliver: body by broker name, queue and offset. */
  private async shown(brokers: readonly BrokerProcess[]): Promise<Map<string, string>> {
    const shown = new Map<string, string>()
    await this.expect(
      () => brokers.every(({ isSteady }) => isSteady),
      HEAL_MS,
      'a broker is down again',
    )
    for (const { address, broker } of brokers) {
      const { config, store } = broker!.services!
      const { brokerName } = config.values
      for (let queueId = 0; queueId < QUEUES; queueId++) {
        for (let next = store.minOffset(TOPIC, queueId); next >= 0; ) {
          next = await this.readFrom(address, { brokerName, queueId, next }, shown)
        }
      }
    }
    return shown
  }

  /** Reads some messages of a queue. Returns the offset of the next one, or −1 when there are no more. */
  private async readFrom(
    address: string,
    { brokerName, next, queueId }: { brokerName: string; queueId: number; next: number },
    shown: Map<string, string>,
  ): Promise<number> {
    const place = { topic: TOPIC, queueId, queueOffset: next }
    const request = pullRequest({ consumerGroup: 'judge', ...place })
    const answer = await this.cluster.settle(this.client.invoke(`${address}:10911`, request, 5000))
    if (answer.code !== ResponseCode.SUCCESS) return -1
    const records = decodeRecords(answer.body)
    if (isMalformed(records))
      throw new Breach(`${address} shows a damaged message: ${records.detail}`)
    for (const { body, queueOffset } of records) {
      shown.set(`${brokerName} ${queueId} ${queueOffset}`, nameOf(body ?? new Uint8Array()))
    }
    return records.at(-1)!.queueOffset + 1
  }

  private async pass(ms: number): Promise<void> {
    const { clock } = this.cluster.world
    const endMs = clock.monotonicMs() + ms
    while (clock.monotonicMs() < endMs) {
      await this.cluster.pass(Math.min(POLL_MS, endMs - clock.monotonicMs()))
      this.observe()
    }
  }

  private observe(): void {
    if (this.breach !== null) throw this.breach
    if (this.faults.begun.some((kind) => /lost-disk|store/.test(kind)))
      overruleBlankWitness(this.cluster)
    this.truth.observe(this.cluster.masters, this.cluster.world.clock.monotonicMs())
  }

  private async expect(
    check: () => boolean,
    limitMs: number,
    what: string | (() => string),
  ): Promise<void> {
    const looked = (): boolean => {
      this.observe()
      return check()
    }
    const isSo = await this.cluster.comesTrue(looked, limitMs, STEP_MS)
    if (!isSo) throw new Breach(typeof what === 'string' ? what : what())
  }
}

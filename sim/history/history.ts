// Performs the steps of one history, brings all servers back, and asks the oracle.
import { createHash } from 'node:crypto'
import { demand } from '@apogee/base/testing/breach'
import { doctor, followAdvice, followOfflineAdvice } from './advice.ts'
import { Client, CONSUMER_KINDS, Consumer, type ConsumerKind, Producer } from './applications.ts'
import type { SiteName } from './layouts.ts'
import { TOPICS } from './ledger.ts'
import { Oracle } from './oracle.ts'
import type { Scene } from './scene.ts'
import type { Server } from './server.ts'
import { stepsOf } from './steps.ts'
import { mount } from './store-steps.ts'

/** The operator follows advice, or waits, at most this often. */
const ADVICE_ROUNDS = 24
const SAVE_MS = 1500
const SWITCH_WAIT_MS = 10_000

export class History {
  readonly scene: Scene
  readonly oracle: Oracle
  readonly producer: Producer
  readonly consumers: readonly Consumer[]
  /** The side that the operator keeps when the product offers a choice. */
  readonly keepsMaster: boolean
  private readonly reader: Client

  constructor(scene: Scene, keepsMaster: boolean) {
    this.scene = scene
    this.keepsMaster = keepsMaster
    this.oracle = new Oracle(scene)
    this.producer = new Producer(scene)
    this.reader = new Client(scene, '10.9.0.2')
    this.consumers = CONSUMER_KINDS.map((kind) => new Consumer(scene, kind))
  }

  /** The texts of the steps that are possible now. */
  get possibleSteps(): string[] {
    const steps = [...stepsOf(this.scene.layout).values()]
    return steps.filter(({ isPossible }) => isPossible?.(this) ?? true).map(({ text }) => text)
  }

  /** Two histories with the same result are continued only once. It ignores times, IDs and derived files that were rebuilt. */
  get state(): string {
    const { consumers, oracle, scene } = this
    const servers = scene.servers.map((server) => {
      const { changes, isDown, isMaster, refusal, services, unmounted, values, volume } = server
      const log = [
        volume.logFiles,
        [...oracle.inLog(server)],
        volume.filesIn('/store/diverged').length,
      ]
      const tables = services && [
        services.replicaState.slaves,
        services.siteFile.state.role,
        services.logBreaks.all.filter(({ kind }) => kind === 'loss').length,
        services.store.damageReport.open.length,
        [...services.offsets.all()]
          .map(({ group, offsets }) => `${group} ${offsets.get(0)}`)
          .sort(),
      ]
      const hasCrashed = isDown && volume.disk.exists('/store/abort')
      return [
        isDown,
        hasCrashed,
        isMaster,
        refusal?.code,
        values.brokerRole,
        unmounted,
        changes,
        log,
        tables,
      ]
    })
    const messages = [...scene.ledger.messages.values()].map(({ deletion, isExpired }) => [
      deletion === 'none',
      isExpired,
    ])
    const positions = consumers.map((one) => [...one.positions])
    const text = JSON.stringify([servers, messages, positions, [...scene.cuts], scene.primary])
    return createHash('sha256').update(text).digest('hex').slice(0, 16)
  }

  async start(): Promise<void> {
    const { producer, scene } = this
    await scene.boot()
    for (const name of scene.brokerNames)
      for (const topic of TOPICS) await producer.createTopic(scene.masterOf(name)!, topic)
  }

  /** Resolves to false if the step is not possible. */
  async perform(text: string): Promise<boolean> {
    const { oracle, scene } = this
    const step = stepsOf(scene.layout).get(text)
    demand(step !== undefined, 'script: there is no such step', text)
    if (step.isPossible?.(this) === false) return false
    scene.trace.add('STEP', text)
    await step.perform(this)
    await scene.calm()
    await this.consumer('prompt').consume(false)
    oracle.checkConservation()
    // A later restart may clear the finding.
    if (oracle.awaitsReport) oracle.checkFindings(await doctor(this))
    return true
  }

  async consume(): Promise<void> {
    await this.consumer('restarted').consume(false)
    // The commits of the others cause a further save, so that the offset table's earlier version has this one.
    await this.scene.sleep(SAVE_MS)
    for (const kind of ['push', 'lite', 'broadcast'] as const)
      await this.consumer(kind).consume(false)
  }

  /** Runs a change of a store for which the servers are not to blame. */
  async byOperator(change: () => Promise<void> | void): Promise<void> {
    this.oracle.checkConservation()
    await change()
    this.oracle.storeChanged()
  }

  /** `isConfirmed`: the broker has responded with success. */
  topicDeleted(master: Server, topic: string, isConfirmed: boolean): void {
    const { brokerName } = master
    this.scene.ledger.topicDeleted(
      brokerName,
      topic,
      isConfirmed ? this.oracle.inLog(master) : new Set(),
    )
    this.consumer('restarted').positions.delete(`${brokerName} ${topic}`)
  }

  async switchTo(site: SiteName, acceptsLoss: boolean): Promise<void> {
    const { scene } = this
    const outcome = await scene
      .admin(site)
      .standby.switch({ acceptsLoss, waitMs: SWITCH_WAIT_MS })
      .then(({ problems, results }) =>
        [...results.map(({ action }) => action), ...problems.map(({ message }) => message)].join(),
      )
      .catch((error: Error) => error.message)
    scene.trace.add('operator', `switch: ${outcome}`)
    if (outcome.includes('promote')) scene.ledger.note('failover')
    if (scene.at(site).some(({ services }) => services?.siteFile.state.role === 'primary'))
      scene.primary = site
  }

  /** Repairs the cluster as its operator would, and checks all rules. */
  async finish(): Promise<void> {
    const { consumers, oracle, producer, scene } = this
    await this.consumer('late').consume(false)
    scene.trace.add('STEP', 'the operator brings everything back')
    scene.heal()
    for (const server of scene.servers.filter(({ unmounted }) => unmounted !== null))
      await scene.whileStopped(server, () => this.byOperator(() => mount(server)))
    for (const server of scene.servers) if (server.refusal === null) server.resume()
    await this.followAllAdvice()
    for (const name of scene.brokerNames) {
      const accepting = []
      for (const server of scene.brokers.filter(({ brokerName }) => brokerName === name)) {
        // A follower forwards sends to its leader.
        const isFollower = server.services?.ha.raft != null && !server.isMaster
        if (!isFollower && (await producer.send(server, server.isMaster ? undefined : 1)))
          accepting.push(server.name)
      }
      if (accepting.length !== 1)
        oracle.violate(
          { rule: 'one-writer', text: 'sends are accepted by' },
          accepting.join() || 'nobody',
        )
    }
    await (scene.ledger.has('fault') ? scene.scrub() : scene.calm())
    await this.followAllAdvice(false)
    const served = await this.readAll()
    oracle.checkServed(served)
    for (const consumer of consumers) {
      const isAtEnd = (await consumer.consume(true)) || (await consumer.consume(true))
      demand(isAtEnd, 'stuck: a consumer does not reach the end of its queues', consumer.kind)
      oracle.checkConsumer(consumer, served)
    }
    if (scene.ledger.has('fault', 'rollback')) return
    await scene.stop(...scene.servers)
    for (const server of scene.brokers) await followOfflineAdvice(this, server)
  }

  private consumer(kind: ConsumerKind): Consumer {
    return this.consumers[CONSUMER_KINDS.indexOf(kind)]!
  }

  /** Rule 5. */
  private async followAllAdvice(hasChanged = true): Promise<void> {
    const { oracle, scene } = this
    for (let round = 0; ; round++) {
      if (hasChanged || round > 0) await scene.calm()
      oracle.checkConservation()
      const [master] = scene.servers.filter(({ isMaster }) => isMaster)
      if (master !== undefined && scene.at(scene.primary).every(({ isMaster }) => !isMaster))
        scene.primary = master.site
      const findings = await followAdvice(this, round > 0)
      if (findings?.length === 0) return
      if (round < ADVICE_ROUNDS) continue
      const refusal = scene.servers.find((one) => one.refusal !== null)?.refusal?.message
      return oracle.violate(
        { rule: 'advice', text: 'a finding does not end' },
        findings?.[0]?.text ?? `${refusal}`,
      )
    }
  }

  private async readAll(): Promise<Set<string>> {
    const { reader, scene } = this
    const served = new Set<string>()
    for (const master of scene.brokerNames.flatMap((name) => scene.masterOf(name) ?? [])) {
      for (const topic of TOPICS)
        await reader.read(master, 0, () => ({ consumerGroup: 'TOOLS_CONSUMER', topic }), served)
    }
    return served
  }
}

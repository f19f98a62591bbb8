// The cluster, the applications and the oracle of one history, on which its steps act.
import { createHash } from 'node:crypto'
import { CONSUMER_KINDS, Consumer, type ConsumerKind, Producer } from './applications.ts'
import type { SiteName } from './layouts.ts'
import { TOPICS } from './ledger.ts'
import { Oracle } from './oracle.ts'
import type { Scene } from './scene.ts'
import type { Server } from './server.ts'
import { checkSwitch } from './site-oracle.ts'

const SAVE_MS = 1500
const SWITCH_WAIT_MS = 10_000

export class History {
  readonly scene: Scene
  readonly oracle: Oracle
  readonly producer: Producer
  readonly consumers: readonly Consumer[]
  /** Whether the operator resolves a divergence by keeping the master's log. */
  readonly keepsMaster: boolean
  /** The broker names whose standby the operator has promoted in order to keep the standby's log. */
  readonly switchedNames: Set<string> = new Set()
  advisedSwitches = 0
  /** The Raft member that should be started with an empty store, according to the latest advice in a server's log. */
  memberToEmpty: string | null = null

  constructor(scene: Scene, keepsMaster: boolean) {
    this.scene = scene
    this.keepsMaster = keepsMaster
    this.oracle = new Oracle(scene)
    this.producer = new Producer(scene)
    this.consumers = CONSUMER_KINDS.map((kind) => new Consumer(scene, kind))
  }

  /** A hash of the state, ignoring times, IDs and rebuilt files. Of histories with equal hashes, only one is continued. */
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
        server.savesBeforeCrash,
        server.crashedAfter,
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
    const text = JSON.stringify([
      servers,
      messages,
      positions,
      [...scene.cuts],
      scene.primary,
      scene.apacheRuns,
      [...scene.hindrances].map(([name, { cause }]) => [name, cause]),
      scene.staging?.volume.logFiles,
    ])
    return createHash('sha256').update(text).digest('hex').slice(0, 16)
  }

  async start(): Promise<void> {
    const { producer, scene } = this
    await scene.boot()
    for (const name of scene.brokerNames)
      for (const topic of TOPICS) await producer.createTopic(scene.masterOf(name)!, topic)
  }

  async consume(): Promise<void> {
    await this.consumer('restarted').consume(false)
    // Wait for this commit to be saved. The other consumers' commits then move it into the offset table's .bak file.
    await this.scene.sleep(SAVE_MS)
    for (const kind of ['push', 'lite', 'broadcast'] as const)
      await this.consumer(kind).consume(false)
  }

  /** Runs an external change to a store. The oracle does not blame the servers for the messages that it destroys. */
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

  /** `isDisturbed`: the caller makes a server fail meanwhile. */
  async switchTo(site: SiteName, acceptsLoss: boolean, isDisturbed = false): Promise<void> {
    const { scene } = this
    const run = async (): Promise<boolean> => {
      const { problems, results } = await scene
        .admin(site)
        .standby.switch({ acceptsLoss, waitMs: SWITCH_WAIT_MS })
        .catch((error: Error) => ({ problems: [error], results: [] }))
      const actions = results.map(({ action }) => action)
      scene.trace.add(
        'operator',
        `switch: ${[...actions, ...problems.map(({ message }) => message)].join()}`,
      )
      if (actions.includes('promote')) scene.ledger.note('failover', 'promotion')
      return problems.length === 0
    }
    await (acceptsLoss ? run() : checkSwitch(this, site, run, isDisturbed))
    if (scene.at(site).some(({ services }) => services?.siteFile.state.role === 'primary'))
      scene.primary = site
  }

  consumer(kind: ConsumerKind): Consumer {
    return this.consumers[CONSUMER_KINDS.indexOf(kind)]!
  }
}

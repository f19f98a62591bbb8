import type { ApogeeError } from '@apogee/base'
import type { Timer } from '@apogee/env'
import type { HaSlaveStatus } from '@apogee/ha'
import { RemotingError } from '@apogee/remoting'
import type { BrokerConfig } from '../../config/broker-config.ts'
import type { BrokerOuterApi } from '../../name-servers/broker-outer-api.ts'
import { mismatch } from '../../peers/addressee.ts'
import { askIdentity } from '../../peers/peer-identity.ts'
import type { MasterWatch } from '../master-watch.ts'
import { type LogFollower, MasterLink, type MasterLinkDeps } from './master-link.ts'
import {
  type FollowedMaster,
  SlaveSynchronize,
  type SlaveSynchronizeDeps,
} from './slave-synchronize.ts'

/** How often the slave checks whether its master is still there. It notices a lost connection at once. */
const CHECK_MS = 1000
const PROBE_TIMEOUT_MS = 3000

export interface SlaveServiceDeps
  extends Omit<SlaveSynchronizeDeps, 'answering' | 'replication'>,
    Omit<MasterLinkDeps, 'master' | 'replication'> {
  replication: LogFollower & { readonly status: Pick<HaSlaveStatus, 'masterStoreId'> }
  outer: Pick<BrokerOuterApi, 'master' | 'onMaster' | 'searching'>
  /** Holds whether the master is there; this service updates it. */
  watch: MasterWatch
  /** Creates the topics that have queues in the store but are missing in the topic table. */
  recoverTopics: () => Promise<unknown>
}

/**
 * Makes a slave follow its master: finds the master, copies its log and its tables. Clients can commit offsets to the slave
 * whether the master is there or not. The slave remembers these offsets until the master has them.
 */
export class SlaveService {
  private readonly deps: SlaveServiceDeps
  private readonly config: BrokerConfig
  private readonly link: MasterLink
  private readonly synchronize: SlaveSynchronize
  private timer: Timer | null = null
  private wasFollowing = false
  private isProbing = false
  private isStopped = false

  constructor(config: BrokerConfig, deps: SlaveServiceDeps) {
    this.deps = deps
    this.config = config
    const { outer } = deps
    this.link = new MasterLink(config, { ...deps, master: () => outer.master.addresses })
    this.synchronize = new SlaveSynchronize(config, {
      ...deps,
      answering: (isAnswering, isSilent) => this.answering(isAnswering, isSilent),
    })
  }

  start(): void {
    const { committed, offsets, outer } = this.deps
    offsets.onCommit = (group, topic, queueId, offset) =>
      committed.committed(group, topic, queueId, offset)
    outer.onMaster = () => this.replicationChanged()
    this.replicationChanged()
    this.scheduleCheck()
  }

  stop(): void {
    this.isStopped = true
    this.timer?.cancel()
    this.link.stop()
    this.synchronize.stop()
  }

  /** Why the slave cannot even try to follow its master; null when nothing is wrong. */
  get problem(): { code: string; message: string } | null {
    return this.link.problem
  }

  get tables(): Pick<
    SlaveSynchronize,
    'completeAsOfMs' | 'failure' | 'fetchedAsOfMs' | 'hasFetched' | 'hurry'
  > {
    return this.synchronize
  }

  /** Reacts to a change in the state of replication. */
  replicationChanged(): void {
    if (this.isStopped) return
    const isFollowing = this.deps.replication.status.state === 'following'
    // When the master dies just after it created a topic, the slave may have the messages but not the topic. Create it,
    // so that consumers can read them.
    if (this.wasFollowing && !isFollowing) void this.recoverTopics()
    this.wasFollowing = isFollowing
    this.link.reconcileTarget()
    this.synchronize.follow(this.followed())
    this.search()
  }

  private followed(): FollowedMaster | null {
    const { masterStoreId: storeId, state } = this.deps.replication.status
    const address = this.deps.outer.master.addresses?.masterAddr
    return state === 'following' && address !== undefined ? { address, storeId } : null
  }

  private async recoverTopics(): Promise<void> {
    try {
      await this.deps.recoverTopics()
    } catch (error) {
      // The messages of these topics stay unreadable until the master is back, or until the next start.
      this.deps.log.error(
        { event: 'topic_recovery_failed', err: error },
        'Topics that have messages but no configuration could not be recreated; the slave serves them when its master is back',
      )
    }
  }

  private scheduleCheck(): void {
    this.timer = this.deps.clock.after(CHECK_MS, () => {
      this.replicationChanged()
      void this.probe()
      this.scheduleCheck()
    })
  }

  /** Checks whether a master whose log the slave cannot copy is there all the same, because consumers then belong to it. */
  private async probe(): Promise<void> {
    const { client, outer } = this.deps
    const address = outer.master.addresses?.masterAddr
    if (address === undefined || this.isProbing || this.followed() !== null) return
    const { brokerClusterName: clusterName, brokerName } = this.config.values
    this.isProbing = true
    const [isAnswering, isSilent] = await askIdentity(client, address, PROBE_TIMEOUT_MS).then(
      (peer) => [mismatch({ clusterName, brokerName, brokerId: 0 }, peer) === null, false] as const,
      (error: ApogeeError) => [false, error.code === RemotingError.TIMEOUT] as const,
    )
    this.isProbing = false
    if (!this.isStopped && this.followed() === null) this.answering(isAnswering, isSilent)
  }

  private answering(isAnswering: boolean, isSilent: boolean): void {
    const { watch } = this.deps
    watch.isAnswering = isAnswering
    // After a request timed out, the master counts as silent until it answers again, also when later requests fail for
    // another reason. An open replication connection does not prove that the master works.
    watch.isSilent = !isAnswering && (isSilent || watch.isSilent)
    this.search()
  }

  /** Lets the broker ask the NameServers for the master more often while the master is gone. */
  private search(): void {
    this.deps.outer.searching = !this.deps.watch.isAlive
  }
}

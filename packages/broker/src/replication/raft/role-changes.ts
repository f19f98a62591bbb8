import { assert, type Logger } from '@apogee/base'
import { type Clock, inSlices } from '@apogee/env'
import type { Handler, HandlerRegistry } from '@apogee/remoting'
import type { BrokerConfig } from '../../config/broker-config.ts'
import { followerId } from '../../config/raft-group.ts'
import type { BrokerOuterApi } from '../../name-servers/broker-outer-api.ts'
import type { BrokerAddresses } from '../../name-servers/registration.ts'
import type { ConsumerOffsetManager } from '../../offset/consumer-offset-manager.ts'
import { discardOffsets } from '../../offset/discard-offsets.ts'
import type { MissingLog } from '../../persist/missing-log.ts'
import { recoverTopics, type TopicRecoveryDeps } from '../../topic/topic-recovery.ts'
import { forJoiningMember, forRole, install } from '../master-only.ts'
import type { MasterServices } from '../master-services.ts'
import type { RaftMember } from './raft-member.ts'
import type { RequestForwarder } from './request-forwarder.ts'

/**
 * The requests that a broker of a Raft group serves:
 *
 * - `joining`: no messages. Its queues may contain messages that are not committed, it lacks the tables of its log, or
 *   the group has removed the broker.
 * - `follower`: reads. Its tables are the leader's, to which it passes on the requests that only a master serves.
 * - `leader`: everything.
 */
export type RaftMemberRole = 'joining' | 'follower' | 'leader'

/** The services that run differently on a master and on a follower. */
interface RoleServices extends Omit<TopicRecoveryDeps, 'clock' | 'log'> {
  config: BrokerConfig
  outer: BrokerOuterApi
  claim: { readonly hasMessages: boolean }
  masterServices: MasterServices
  missingLog: MissingLog
  offsets: ConsumerOffsetManager
  site: { readonly writes: { readonly isStopped: boolean; onChange: () => void } }
  stats: { restartRates(): void }
  fenceLog: { catchUpWithLog(isOver: () => boolean): Promise<void> }
}

export interface RoleChangesDeps {
  services: RoleServices
  member: RaftMember
  forwarder: RequestForwarder
  /** The handlers of a master, and the registries of the ports that serve them. */
  handlers: readonly Handler[]
  registries: readonly HandlerRegistry[]
  addresses: BrokerAddresses
  /**
   * Rewinds the consumers and services that skipped lost messages which this member now has again. Does not rewind once
   * `isOver` reports the end of the term.
   */
  rewindReturned: (isOver: () => boolean) => Promise<void>
  log: Logger
  clock: Clock
}

/**
 * Makes a broker of a Raft group the master, or a follower, while it runs. Services that only a master runs, such as
 * delayed delivery, start anew with each term from what the log and the tables say.
 */
export class RoleChanges {
  role: RaftMemberRole = 'joining'
  private readonly deps: RoleChangesDeps
  /** Whether the services that only a master runs have started. */
  private hasBegun = false
  /** Whether this broker serves the requests that only a master serves; otherwise it passes them on. */
  isServing = false
  onServingChanged: () => void = () => {}
  /** Whether the installed handlers are those for a leadership transfer. */
  private isTransferring = false
  private isRegistered = false
  private isStopped = false

  constructor(deps: RoleChangesDeps) {
    this.deps = deps
    deps.forwarder.onDrained = () => this.reconcileRole()
    deps.services.site.writes.onChange = () => deps.clock.soon(() => this.reconcileRole())
    deps.services.outer.onAnswer(() => this.reconcileRole())
    deps.member.beforeTransfer = () => deps.services.masterServices.finishWork()
    this.serve()
  }

  /** Called when the node's role or its leader may have changed. */
  reconcileRole(): void {
    if (this.isStopped) return
    const { node, tables } = this.deps.member
    const isSettled = node.isSettled && !node.hasLeft
    if (isSettled && !tables.recover(() => this.reconcileRole())) return
    const isFollower = isSettled && node.tables.isComplete
    const role = node.isLeading ? 'leader' : isFollower ? 'follower' : 'joining'
    if (role !== this.role) this.become(role)
    else if (this.isServing !== this.mayServe || this.isTransferring !== node.isTransferring)
      this.serve()
    else if (!this.isServing) this.deps.forwarder.dispatchWaiting()
    if (this.isRegistered !== this.mayRegister) this.register()
  }

  /**
   * A joining broker registers only when it waits for its tables, or has no leader and needs an operator: doctor and the
   * admin commands find brokers through the NameServers, and no other member may be left to report that.
   */
  private get mayRegister(): boolean {
    const { member } = this.deps
    const { node } = member
    if (this.role !== 'joining') return true
    const isWaiting = node.isSettled || (node.leader === null && member.needsOperator)
    return !node.hasLeft && (this.isRegistered || isWaiting)
  }

  private get mayServe(): boolean {
    const { forwarder, member, services } = this.deps
    if (services.site.writes.isStopped) return false
    // An empty group whose name belongs to other brokers must stay empty: with messages, it could claim that name.
    if (services.outer.holders.length > 0 && !services.claim.hasMessages) return false
    // A founder accepts no message before its snapshot is committed, because no other member could take over.
    if (member.node.tables.current.source !== 'group') return false
    return this.hasBegun && !member.node.isTransferring && forwarder.isDrained
  }

  stop(): void {
    this.isStopped = true
    this.deps.forwarder.stop()
  }

  private become(role: RaftMemberRole): void {
    const wasLeader = this.role === 'leader'
    this.role = role
    if (wasLeader) this.endTerm()
    if (role === 'leader') void this.beginTerm()
    else {
      this.serve()
      this.register()
    }
  }

  /**
   * Starts what only a master runs. First makes missing topics from their queues: when a topic was made just before the
   * last leader died, this node may have got its messages without the topic itself.
   */
  private async beginTerm(): Promise<void> {
    const { clock, log, member, services } = this.deps
    const { config, topics } = services
    const { term } = member.node
    await inSlices(clock, member.tables.awaitSweep())
    let cleaned: string[] = []
    try {
      cleaned = await recoverTopics({ ...services, clock, log })
    } catch (error) {
      log.error(
        { event: 'topic_recovery_failed', err: error },
        'Topics that have messages but no configuration could not be recreated; the new leader does not serve them',
      )
    }
    const isOver = (): boolean =>
      this.isStopped || this.role !== 'leader' || member.node.term !== term
    await services.fenceLog.catchUpWithLog(isOver)
    if (isOver()) return
    await inSlices(clock, member.tables.prepareTerm())
    if (isOver()) return
    config.setRaftRole('SYNC_MASTER', 0)
    // With the higher state version NameServers refuse an older leader that still registers.
    topics.dataVersion.stateVersion = Math.max(topics.dataVersion.stateVersion, term)
    topics.dataVersion.next()
    member.tables.beginTerm()
    // The Raft group may have taken its consumer offsets from a member that missed the deletion of these topics.
    for (const topic of cleaned) discardOffsets({ ...services, log }, topic)
    services.stats.restartRates()
    await this.startServices(isOver)
  }

  /**
   * Starts the master's services. If a repair later restores lost messages, the services are stopped and started again,
   * because the rewind changes their progress.
   */
  private async startServices(isOver: () => boolean): Promise<void> {
    const { masterServices, missingLog } = this.deps.services
    if (!missingLog.isEmpty) await this.deps.rewindReturned(isOver)
    if (isOver()) return
    masterServices.start()
    this.hasBegun = true
    this.serve()
    this.register()
    missingLog.whenReturned(() => {
      if (isOver() || !this.hasBegun) return
      this.hasBegun = false
      this.serve()
      masterServices.stepDown()
      void this.startServices(isOver)
    })
  }

  private endTerm(): void {
    this.hasBegun = false
    const { member, services } = this.deps
    const { config, masterServices } = services
    member.tables.endTerm()
    masterServices.stepDown()
    services.stats.restartRates()
    config.setRaftRole('SLAVE', followerId(config.values.dLegerSelfId))
  }

  private serve(): void {
    const { forwarder, handlers, registries, services } = this.deps
    this.isServing = this.mayServe
    this.isTransferring = this.deps.member.node.isTransferring
    assert(!this.isServing || this.role === 'leader', 'only the leader serves writes', this.role)
    const served =
      this.role === 'joining'
        ? forJoiningMember(handlers, services.config)
        : forRole(handlers, services.config)
    const current = this.isServing ? served : served.map((one) => forwarder.insteadOf(one))
    install(registries, current)
    forwarder.dispatchWaiting(this.isServing)
    this.onServingChanged()
  }

  private register(): void {
    const { addresses, services } = this.deps
    if (!this.mayRegister) this.leave()
    else if (this.isRegistered) {
      // A broker that stops has left its NameServers already, and its role may change once more after that.
      if (services.outer.nameServerCount > 0) services.outer.roleChanged()
    } else {
      this.isRegistered = true
      services.outer.start(addresses)
    }
  }

  private leave(): void {
    if (!this.isRegistered) return
    this.isRegistered = false
    this.deps.log.warn(
      { event: 'raft_left', code: 'RAFT_LEFT' },
      'This broker is no longer a member of its Raft group and unregisters; stop it, or add it with `apogee broker add-member`',
    )
    void this.deps.services.outer.stop()
  }
}

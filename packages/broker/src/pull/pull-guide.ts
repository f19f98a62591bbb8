import type { GetQuery, MessageStore } from '@apogee/store'
import type { BrokerConfig } from '../config/broker-config.ts'
import type { Role } from '../config/role.ts'
import type { ReadResult } from '../delivery/read-result.ts'
import type { ConsumerOffsetManager } from '../offset/consumer-offset-manager.ts'
import type { HaServices } from '../replication/ha-services.ts'
import type { MasterWatch } from '../replication/master-watch.ts'
import type { SubscriptionGroupConfig } from '../subscription/subscription-group-config.ts'
import type { SubscriptionGroupManager } from '../subscription/subscription-group-manager.ts'
import type { TopicConfigManager } from '../topic/topic-config-manager.ts'
import { advise, PullAdvice, PullSituation } from './core/pull-advice.ts'
import { ReturnToMaster } from './return-to-master.ts'

export interface PullGuideDeps {
  config: BrokerConfig
  role: Role
  store: MessageStore
  offsets: ConsumerOffsetManager
  topics: TopicConfigManager
  groups: SubscriptionGroupManager
  ha: HaServices
  masterWatch: MasterWatch
  /** Physical memory, bytes. Infinity when it is unknown; then no consumer is sent to a slave for being far behind. */
  memoryBytes: number
}

/** Collects the facts about this broker and its master or slaves with which `advise` decides. */
export class PullGuide {
  private readonly deps: PullGuideDeps
  private readonly situation = new PullSituation()
  private readonly advice = new PullAdvice()
  private readonly returnToMaster = new ReturnToMaster()

  constructor(deps: PullGuideDeps) {
    this.deps = deps
    deps.topics.onChange(({ deleted }) => {
      for (const topic of deleted) this.returnToMaster.forget(topic, null)
    })
    deps.groups.onChange(({ deleted = [] }) => {
      for (const group of deleted) this.returnToMaster.forget(null, group)
    })
  }

  /** Returns where the consumer that got `result` for `query` reads next. The object is valid until the next call. */
  advise(result: ReadResult, query: GetQuery, group: SubscriptionGroupConfig): PullAdvice {
    const { advice, deps, situation } = this
    const { values } = deps.config
    situation.status = result.status
    situation.isHung = result.isHung
    situation.offset = query.offset
    situation.nextBeginOffset = result.nextBeginOffset
    situation.brokerId = deps.role.isReplica ? values.brokerId : 0
    situation.memoryBytes = (deps.memoryBytes * values.accessMessageInMemoryMaxRatio) / 100
    situation.slavesAreRead = values.slaveReadEnable
    situation.checksOffset = values.offsetCheckInSlave
    situation.groupBrokerId = group.brokerId
    situation.groupSlowBrokerId = group.whichBrokerWhenConsumeSlowly
    if (deps.role.isReplica) this.assessMaster(result.endPhysicalOffset, query, group.groupName)
    else this.assessSlaves(result.endPhysicalOffset)
    advise(advice, situation)
    return advice
  }

  private assessSlaves(readTo: number): void {
    const { deps, situation } = this
    situation.bytesBehind = deps.store.maxPhysicalOffset - readTo
    // Nearly all consumers read near the end of the log and stay here. Look at the slaves only for the others.
    const isOld = situation.status === 'FOUND' && situation.bytesBehind > situation.memoryBytes
    const isAsked = isOld || situation.isHung || situation.groupBrokerId !== 0
    const peers = isAsked ? (deps.ha.master?.peers ?? []) : []
    situation.slaveHasIt = peers.some(({ ackOffset }) => ackOffset >= readTo)
  }

  private assessMaster(readTo: number, query: GetQuery, group: string): void {
    const { deps, situation } = this
    const { masterOffset, state } = deps.ha.slave!.status
    const { maxPhysicalOffset } = deps.store
    situation.bytesBehind = Math.max(masterOffset, maxPhysicalOffset) - readTo
    situation.isMasterAlive = deps.masterWatch.isAlive
    // A slave that does not follow its master does not learn what the master has, so it counts as behind.
    situation.isBehindMaster = state !== 'following' || masterOffset > maxPhysicalOffset
    const { offset, queueId, topic } = query
    const committed = deps.offsets.queryOffset(group, topic, queueId)
    situation.isCalledBack = this.returnToMaster.decide(group, topic, queueId, committed, offset)
  }
}

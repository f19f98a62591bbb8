import { forEachSteps, type Steps } from '@apogee/base'
import {
  DataVersion,
  DEDUPLICATED,
  EXTERNAL_ADDR,
  EXTERNAL_STABLE_ADDR,
  type ExtFields,
  encodeBody,
  encodeClaim,
  encodeHeader,
  encodeRegisterBrokerSteps,
  LISTEN_PORT,
  PARTIAL_REGISTRATION,
  PermName,
  QueryDataVersionRequestHeader,
  RegisterBrokerRequestHeader,
  registerBodyCrc32,
  STABLE_ADDR,
  type StoreClaim,
  WRITES_PAUSED,
  ZONE_NAME,
} from '@apogee/protocol'
import type { BrokerConfig } from '../config/broker-config.ts'
import type { TopicConfig } from '../topic/topic-config.ts'
import type { TopicConfigManager } from '../topic/topic-config-manager.ts'
import { type RegistrationPart, RegistrationPlan } from './registration-plan.ts'

/** The addresses of this broker, which are known once its ports are open. */
export interface BrokerAddresses {
  /** host:port for clients. It may change while the broker runs. */
  readonly brokerAddr: string
  /** host:port for slaves. */
  readonly haServerAddr: string
  /** The main port in use, which a port mapping may hide from clients. */
  readonly listenPort?: number
}

/** A REGISTER_BROKER request. */
export interface Registration {
  readonly fields: ExtFields
  readonly body: Buffer
}

const READ_WRITE = PermName.READ | PermName.WRITE

/** Builds registrations. */
export class RegistrationBuilder {
  private readonly config: BrokerConfig
  private readonly topics: TopicConfigManager
  private readonly addresses: BrokerAddresses
  private readonly claim: { readonly current: StoreClaim }
  /** While true, topics are registered as not writable: the broker is about to stop, or does not take messages yet. */
  isRetired = false
  /** Like `isRetired`, for a master that keeps its role but temporarily cannot store messages. */
  isPaused = false

  constructor(
    config: BrokerConfig,
    topics: TopicConfigManager,
    addresses: BrokerAddresses,
    claim: { readonly current: StoreClaim },
  ) {
    this.claim = claim
    this.config = config
    this.topics = topics
    this.addresses = addresses
  }

  /** Creates the plan for one NameServer. */
  plan(): RegistrationPlan<TopicConfig> {
    // NameServers refuse a first registration that has only one topic.
    const partSize = (): number => Math.max(2, this.config.values.splitRegistrationSize)
    const alwaysSplits = (): boolean => this.config.values.enableSplitRegistration
    return new RegistrationPlan({
      topics: this.topics,
      partSize,
      alwaysSplits,
      epoch: () => this.epoch,
    })
  }

  /** Builds a request. The broker's state is read in the first step. */
  *build(part: RegistrationPart<TopicConfig>): Steps<Registration> {
    const { topics, version } = part
    // The compressed form has no topicSysFlag, and would lose WRITES_PAUSED and DEDUPLICATED.
    const hasFlags = this.isRetired || this.isPaused || topics.some(({ dedup }) => dedup !== null)
    const compressed = this.config.values.compressedRegister && !hasFlags
    const fields = this.fields(compressed)
    if (!part.isWhole) fields.set(PARTIAL_REGISTRATION, ['', ...part.deleted, ''].join(';'))
    const seen = this.view()
    const topicConfigTable = new Map<string, TopicConfig>()
    yield* forEachSteps(topics, (topic) => topicConfigTable.set(topic.topicName, seen(topic)))
    const topicConfigSerializeWrapper = {
      topicConfigTable,
      dataVersion: version,
      topicQueueMappingInfoMap: new Map(),
      topicQueueMappingDetailMap: new Map(),
      mappingDataVersion: { stateVersion: 0, timestamp: version.timestamp, counter: 0 },
    }
    const content = { topicConfigSerializeWrapper, filterServerList: [] }
    const body = yield* encodeRegisterBrokerSteps(content, compressed)
    return { body, fields: fields.set('bodyCrc32', String(registerBodyCrc32(body))) }
  }

  /** A slave does not register single changes, so each of them counts. */
  private get epoch(): string {
    const { dataVersion, touches } = this.topics
    const { brokerId } = this.config.values
    const changes = brokerId === 0 ? touches : `${dataVersion.timestamp}.${dataVersion.counter}`
    return [
      brokerId,
      dataVersion.stateVersion,
      changes,
      this.permission,
      this.addresses.brokerAddr,
    ].join()
  }

  private fields(compressed: boolean): Map<string, string> {
    const all = new Map([...this.header(compressed), ...encodeClaim(this.claim.current)])
    const { values } = this.config
    const { dLegerClientAddress, dLegerExternalClientAddress, externalAddress } = values
    const { listenPort } = this.addresses
    if (externalAddress !== '') all.set(EXTERNAL_ADDR, externalAddress)
    if (values.zone !== '') all.set(ZONE_NAME, values.zone)
    if (listenPort !== undefined) all.set(LISTEN_PORT, String(listenPort))
    if (values.enableDLegerCommitLog) {
      if (dLegerClientAddress !== '') all.set(STABLE_ADDR, dLegerClientAddress)
      if (dLegerExternalClientAddress !== '')
        all.set(EXTERNAL_STABLE_ADDR, dLegerExternalClientAddress)
    }
    return all
  }

  private header(compressed: boolean): ExtFields {
    const { brokerName, brokerClusterName, brokerId } = this.config.values
    return encodeHeader(RegisterBrokerRequestHeader, {
      brokerName,
      clusterName: brokerClusterName,
      brokerId,
      brokerAddr: this.addresses.brokerAddr,
      haServerAddr: this.addresses.haServerAddr,
      enableActingMaster: false,
      heartbeatTimeoutMillis: this.heartbeatTimeoutMs,
      compressed,
      bodyCrc32: 0,
    })
  }

  /**
   * Builds the QUERY_DATA_VERSION request that serves as heartbeat. Unlike the response to BROKER_HEARTBEAT, its response
   * shows whether the NameServer still knows this broker.
   */
  heartbeat(): Registration {
    const { brokerName, brokerClusterName: clusterName, brokerId } = this.config.values
    const { stateVersion, timestamp, counter } = this.topics.dataVersion
    const header = { brokerName, clusterName, brokerId, brokerAddr: this.addresses.brokerAddr }
    const body = encodeBody(DataVersion, { stateVersion, timestamp, counter })
    return { fields: encodeHeader(QueryDataVersionRequestHeader, header), body }
  }

  private get heartbeatTimeoutMs(): number {
    const { brokerHeartbeatInterval, brokerNotActiveTimeoutMillis } = this.config.values
    return Math.max(brokerNotActiveTimeoutMillis, 3 * brokerHeartbeatInterval)
  }

  /**
   * The broker's permission as NameServers get it. A slave's topics are never writable: clients use them only while no
   * master is registered, and then only for reading.
   */
  private get permission(): number {
    const { brokerId, brokerPermission } = this.config.values
    const isWritable =
      brokerId === 0 && !this.isRetired && !this.isPaused && this.topics.retirementStage === 0
    return isWritable ? brokerPermission : brokerPermission & ~PermName.WRITE
  }

  /** Returns a function that limits the permissions of a topic to those that the broker has now. */
  private view(): (topic: TopicConfig) => TopicConfig {
    const { permission } = this
    const { brokerPermission } = this.config.values
    const { retirementStage } = this.topics
    const isOpen = (permission & READ_WRITE) === READ_WRITE
    return (topic) => {
      if (isOpen && topic.dedup === null) return topic
      const withheld = topic.perm & brokerPermission & ~permission
      const isPaused = withheld !== 0 && retirementStage === 0
      const topicSysFlag =
        topic.topicSysFlag | (isPaused ? WRITES_PAUSED : 0) | (topic.dedup ? DEDUPLICATED : 0)
      return topic.with({ perm: isOpen ? topic.perm : topic.perm & permission, topicSysFlag })
    }
  }
}

import { ApogeeError, isMalformed } from '@apogee/base'
import { Broker, type BrokerConfig, type BrokerServices } from '@apogee/broker'
import type { Env } from '@apogee/env'
import {
  isDlqTopic,
  isRetryTopic,
  PermName,
  RETRY_GROUP_TOPIC_PREFIX,
  validateTopic,
} from '@apogee/protocol'
import { usableMemoryBytes } from '../../config/place-defaults.ts'
import { nodeNameOf } from '../../node-names.ts'
import { programBuild } from '../../own-package.ts'
import { openAclFiles } from '../../process/broker-acl.ts'
import { DEFAULT_TLS_STATUS } from '../../tls/default-tls.ts'
import { defaultIdentity } from '../../tls/self-signed.ts'
import type { BrokerPlace, ClusterTopicOptions } from '../options/cluster-options.ts'
import { invalid } from '../options/settings.ts'
import { type ClusterNode, EmbeddedNode, type NodeDeps, type Server } from './node.ts'

const REGISTERED_POLL_MS = 2
/** Less than the 3 s after which clients give up on a route lookup. */
const LOOKUP_WAIT_MS = 2000

export interface BrokerServer extends Server {
  readonly services: BrokerServices
}

/** A broker of a cluster. A test can kill, stop, restart and pause it. */
export interface ClusterBroker extends ClusterNode {
  /** Name that a master shares with its slaves, for example `broker-a`. In contrast, `name` is unique to each node. */
  readonly brokerName: string
  /**
   * Id within the brokerName: 0 for the master, and 1, 2 and so on for slaves. In mode `'raft'`, any member can be the
   * master regardless of its id.
   */
  readonly brokerId: number
  /** Whether the broker is a master or a slave. In mode `'raft'` elections change it. A standby is a slave. */
  readonly role: 'master' | 'slave'
}

export interface BrokerNodeDeps extends NodeDeps {
  readonly brokerName: string
  readonly place: BrokerPlace
  /** Returns the port on which the other members of the Raft group reach this broker; null when it is in no group. */
  readonly peerPort: () => number | null
  /** Returns a new configuration for each start: that of the test, without what was changed while the broker ran. */
  readonly config: () => BrokerConfig
  /** Topics that a master creates when it starts. */
  readonly topics: ReadonlyMap<string, ClusterTopicOptions>
}

/** Runs a broker as a node of the embedded cluster. */
export class BrokerNode
  extends EmbeddedNode<BrokerServer, BrokerNodeDeps>
  implements ClusterBroker
{
  readonly brokerName: string
  readonly brokerId: number
  /** Index of the broker's master: 0 for broker-a. */
  readonly index: number

  constructor(deps: BrokerNodeDeps) {
    const { brokerName, place } = deps
    super(nodeNameOf(brokerName, place.brokerId), deps)
    this.brokerName = brokerName
    this.brokerId = place.brokerId
    this.index = place.index
  }

  get isStandby(): boolean {
    return this.services?.site.status()?.role === 'standby'
  }

  get role(): 'master' | 'slave' {
    if (this.isStandby) return 'slave'
    const isGroup = this.deps.peerPort() !== null
    const brokerId = isGroup ? this.services?.config.values.brokerId : this.brokerId
    return brokerId === 0 ? 'master' : 'slave'
  }

  get isStale(): boolean {
    return this.services?.ha.raft?.node.admission.witnesses.isStale === true
  }

  /** Builds the configuration with which the broker starts. */
  newConfig(): BrokerConfig {
    return this.deps.config()
  }

  get services(): BrokerServices | null {
    return this.server?.services ?? null
  }

  /**
   * Creates or changes topics. Resolves when they are on disk and the NameServers know them. Does nothing when the
   * broker is down. Rejects with CLUSTER_TOPIC_REFUSED.
   */
  async createTopics(topics: Iterable<readonly [string, ClusterTopicOptions]>): Promise<void> {
    const { services } = this
    if (services !== null) await createTopics(services, topics)
  }

  /**
   * Creates a topic that a client has looked up, unless it exists or must not be created. Resolves when the NameServers
   * know it.
   */
  async createForLookup(topic: string): Promise<void> {
    const { services } = this
    if (services === null || this.isPaused) return
    const { config, groups, outer, retryOwners, topics } = services
    if (validateTopic(topic) !== null || topics.isSystemTopic(topic)) return
    if (topics.select(topic) === undefined) {
      if (isRetryTopic(topic)) {
        const group = topic.slice(RETRY_GROUP_TOPIC_PREFIX.length)
        retryOwners.createForPull(group, groups.select(group)?.retryQueueNums ?? 1)
      } else if (isDlqTopic(topic)) {
        topics.createInSendBack(topic, 1, PermName.READ | PermName.WRITE)
      } else if (config.values.autoCreateTopicEnable) {
        topics.update([topicUpdate(services, topic, { type: 'mixed' })])
      }
    }
    await outer.waitUntilRegistered(LOOKUP_WAIT_MS)
  }

  /** Whether this slave has all topics of its master, with the same numbers of queues. */
  hasTopicsOf(master: BrokerServices): boolean {
    const own = this.services?.topics
    if (own === undefined) return false
    for (const { readQueueNums, topicName, writeQueueNums } of master.topics.all()) {
      const copy = own.select(topicName)
      const isSame = copy?.readQueueNums === readQueueNums && copy.writeQueueNums === writeQueueNums
      if (!isSame) return false
    }
    return true
  }

  /**
   * Waits until `count` NameServers know this broker. Resolves to false when they do not within `timeoutMs`, and to
   * true when the broker is down or paused, since there is nothing to wait for.
   */
  async waitForRegistration(count: number, timeoutMs: number): Promise<boolean> {
    const endMs = performance.now() + timeoutMs
    while (this.services !== null && !this.isPaused) {
      if (this.services.outer.registeredCount >= count) return true
      if (performance.now() > endMs) return false
      await new Promise((resolve) => setTimeout(resolve, REGISTERED_POLL_MS))
    }
    return true
  }

  protected async boot(env: Env): Promise<BrokerServer> {
    const { log, topics } = this.deps
    const config = this.newConfig()
    const zoneOffsetMs = -new Date().getTimezoneOffset() * 60_000
    const broker = new Broker(config, {
      env,
      log,
      tls: defaultIdentity,
      keepsHistory: true,
      accessFacts: () => ({ tls: DEFAULT_TLS_STATUS }),
      machine: {
        processId: process.pid,
        zoneOffsetMs,
        memoryBytes: usableMemoryBytes(),
        build: programBuild(),
      },
    })
    // The `apogee` program does the same: a broker whose store has failed ends, and a slave whose log was cut starts
    // again.
    broker.onFailure(() => void this.kill())
    broker.onRestartNeeded(() => void this.reboot())
    const peerPort = this.deps.peerPort()
    if (peerPort !== null) this.deps.faults.cables.replicates(peerPort)
    const { access } = broker
    const acl = await openAclFiles(
      config.values,
      { path: undefined, environment: process.env },
      log,
    )
    if (acl?.accountCount === 0)
      throw invalid('config: the ACL 1.0 files contain no account; see rocketmqHome and aclFile')
    acl?.serve('broker', access!)
    const { haPort } = await broker.start()
    acl?.migrate(access!)
    if (haPort > 0) this.deps.faults.cables.replicates(haPort)
    const services = broker.services!
    // A slave copies the topics of its master.
    if (config.values.brokerRole !== 'SLAVE') await createTopics(services, topics)
    await services.outer.waitUntilRegistered()
    const address = broker.advertised.brokerAddr
    return { address, access, services, stop: (graceMs) => broker.stop(graceMs) }
  }
}

function topicUpdate(
  { config, topics }: BrokerServices,
  topicName: string,
  options: ClusterTopicOptions,
) {
  const { order = false, queues = config.values.defaultTopicQueueNums, type } = options
  const messageType = type === undefined ? options.messageType : String(type).toUpperCase()
  return {
    topicName,
    readQueueNums: queues,
    writeQueueNums: queues,
    perm: PermName.READ | PermName.WRITE,
    topicFilterType: 'SINGLE_TAG' as const,
    topicSysFlag: 0,
    order,
    attributes: typeAttribute(messageType, topics.select(topicName)?.attributes),
  }
}

async function createTopics(
  services: BrokerServices,
  wanted: Iterable<readonly [string, ClusterTopicOptions]>,
): Promise<void> {
  const { files, outer, topics } = services
  const updates = [...wanted].map(([name, options]) => topicUpdate(services, name, options))
  if (updates.length === 0) return
  for (const { topicName, writeQueueNums } of updates) {
    const problem = validateTopic(topicName)
    if (problem !== null) throw refused(topicName, problem.detail)
    if (topics.isSystemTopic(topicName)) throw refused(topicName, 'it is a system topic')
    if (!Number.isInteger(writeQueueNums) || writeQueueNums < 1) {
      throw refused(topicName, `the queue count must be a positive integer, got ${writeQueueNums}`)
    }
  }
  const problem = topics.update(updates)
  if (isMalformed(problem))
    throw refused(updates.map((one) => one.topicName).join(), problem.detail)
  await Promise.all([files.topics.saveSoon(), outer.waitUntilRegistered()])
}

/** Returns the change that gives a topic its `message.type`; an empty one when the topic has this type already. */
function typeAttribute(
  messageType: string | undefined,
  existing: ReadonlyMap<string, string> | undefined,
): Map<string, string> {
  if (messageType === undefined || existing?.get('message.type') === messageType) return new Map()
  return new Map([['+message.type', messageType]])
}

function refused(topic: string, reason: string): ApogeeError {
  return new ApogeeError('CLUSTER_TOPIC_REFUSED', `topic ${topic}: ${reason}`)
}

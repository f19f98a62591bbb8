import { lazyMap, type Steps } from '@apogee/base'
import {
  NO_CLAIM,
  PopTopicKind,
  popTopicKindOf,
  STANDBY_ID_BASE,
  type StoreClaim,
  WRITES_PAUSED,
} from '@apogee/protocol'
import {
  type BrokerMember,
  memberAt,
  minBrokerId,
  type ReplicaSet,
  stableLeader,
} from './broker-table.ts'
import type { RouteTable } from './route-table.ts'
import {
  type BrokerRegistration,
  DEFAULT_HEARTBEAT_TIMEOUT_MS,
  MASTER_ID,
  PERM_WRITE,
  type RegisterOutcome,
  sameDataVersion,
} from './route-types.ts'

/**
 * Handles REGISTER_BROKER (103). All checks come before the first change, so that a registration that is not taken leaves
 * no trace. There is one exception: a broker that claims an id with an outdated state version loses the id that it had.
 */
export function registerBroker(
  table: RouteTable,
  registration: BrokerRegistration,
  nowMs: number,
): RegisterOutcome {
  const { brokerName, brokerId, brokerAddr } = registration
  const known = table.brokers.replicaSet(brokerName)
  const owner = known?.members.get(brokerId) ?? null
  const previous = known === null ? null : memberAt(known, brokerAddr)

  if (owner !== null && isStaleClaim(owner, registration)) {
    if (previous !== null) table.leave([previous], 'broker_unregistered')
    table.report('broker_register_conflict', registration)
    return { kind: 'ignored' }
  }
  const bringsTopics = isTopicSource(registration, known, nowMs)
  const refusal = reasonToRefuse(table, registration, owner, previous, bringsTopics)
  if (refusal !== null) return { kind: 'refused', reason: refusal }

  const isPaused = registration.topics.some(({ topicSysFlag }) => topicSysFlag & WRITES_PAUSED)
  const part = registration.deletedTopics
    ? lazyMap(registration.topics, ({ topicName }) => topicName)
    : null
  if (isPaused || brokerId !== MASTER_ID) table.keyQueues.remember(brokerName, part)
  if (known === null) table.keyQueues.drainFormerNames(brokerName, claimIn(registration).storeId)
  const lowestBefore = known === null ? null : minBrokerId(known)
  const replicaSet = table.brokers.join(brokerName)
  replicaSet.enableActingMaster = registration.enableActingMaster === true
  // If every member set the zone, a slave in another zone would move the route with each registration.
  if (known === null || brokerId === MASTER_ID) replicaSet.zoneName = registration.zoneName
  // An address has only one id: a slave that becomes master gives up its old one, and the other way round.
  if (previous !== null && previous.brokerId !== brokerId) table.brokers.removeMember(previous)
  if (owner !== null && owner !== previous) table.report('broker_address_replaced', owner)
  const member = memberOf(registration, previous, nowMs)
  table.brokers.put(member)
  const isWritable = registration.topics.some(({ perm }) => perm & PERM_WRITE)
  // A standby is never writable. It pauses its topics unless it is retiring, and gets new ones only from a running primary.
  const hasNewTopics =
    previous !== null && !sameDataVersion(previous.dataVersion, registration.dataVersion)
  const isStandbyInService = brokerId >= STANDBY_ID_BASE && isPaused && hasNewTopics
  table.roster.add(member, isStandbyInService || (isWritable && brokerId === MASTER_ID))
  if (previous === null) table.report('broker_registered', member)

  const isReadOnly = brokerId !== MASTER_ID && replicaSet.enableActingMaster
  if (bringsTopics)
    table.work.add(mergeTopics(table, registration, isReadOnly, owner === null ? null : previous))
  if (lowestBefore !== null && brokerId < lowestBefore) {
    table.notifyMinBrokerId(brokerName, null, member.haServerAddr)
  }
  return outcomeFor(replicaSet, brokerId, bringsTopics)
}

/** Returns the claim of a registration. Every broker tells its state version, also one that tells nothing else. */
export function claimIn({ claim = NO_CLAIM, dataVersion }: BrokerRegistration): StoreClaim {
  return { ...claim, stateVersion: dataVersion.stateVersion }
}

/** Whether the id belongs to another address with a newer state version. `blockerOf` decides between different stores. */
function isStaleClaim(owner: BrokerMember, registration: BrokerRegistration): boolean {
  return (
    owner.brokerAddr !== registration.brokerAddr &&
    owner.claim.storeId === claimIn(registration).storeId &&
    owner.dataVersion.stateVersion > registration.dataVersion.stateVersion
  )
}

/**
 * Whether the topics of a registration are taken. A master's topics always are. A slave's topics are taken if its version
 * knows acting masters and no other member has a lower id, which means that there is no master.
 */
function isTopicSource(
  registration: BrokerRegistration,
  known: ReplicaSet | null,
  nowMs: number,
): boolean {
  if (registration.brokerId === MASTER_ID) return true
  if (registration.enableActingMaster === null) return false
  // A follower's topics are read-only, but the stable address stays writable during an election.
  if (stableLeader(known, nowMs) !== null) return false
  for (const member of known?.members.values() ?? []) {
    const isOther = member.brokerAddr !== registration.brokerAddr
    // A member on an empty disk has no topics to offer.
    const isEmptier =
      member.claim.hasMessages === false && claimIn(registration).hasMessages === true
    if (
      isOther &&
      member.brokerId < registration.brokerId &&
      (member.brokerId === MASTER_ID || !isEmptier)
    )
      return false
  }
  return true
}

function reasonToRefuse(
  table: RouteTable,
  registration: BrokerRegistration,
  owner: BrokerMember | null,
  previous: BrokerMember | null,
  bringsTopics: boolean,
): string | null {
  // A broker registers all its topics first and single new ones later. A single one that came first would pass for all.
  if (owner === null && registration.topics.length === 1) return 'register broker failed'
  const { brokersMax, topicsMax } = table.options
  if (owner === null && previous === null && table.brokers.size >= brokersMax) {
    return `too many brokers: brokersMax=${brokersMax}`
  }
  const mayOverflow = table.topics.size + registration.topics.length > topicsMax
  const newTopics = bringsTopics && mayOverflow ? table.topics.countNew(registration.topics) : 0
  if (table.topics.size + newTopics > topicsMax) {
    return `too many topics: topicsMax=${topicsMax}`
  }
  return null
}

function memberOf(
  registration: BrokerRegistration,
  previous: BrokerMember | null,
  nowMs: number,
): BrokerMember {
  const claim = claimIn(registration)
  const isHeld =
    previous?.brokerId === registration.brokerId && previous.claim.storeId === claim.storeId
  return {
    clusterName: registration.clusterName,
    brokerName: registration.brokerName,
    brokerId: registration.brokerId,
    brokerAddr: registration.brokerAddr,
    externalAddr: registration.externalAddr ?? null,
    stableAddr: registration.stableAddr ?? null,
    externalStableAddr: registration.externalStableAddr ?? null,
    listenAddr: registration.listenAddr ?? null,
    haServerAddr: registration.haServerAddr,
    heartbeatTimeoutMs: registration.heartbeatTimeoutMs ?? DEFAULT_HEARTBEAT_TIMEOUT_MS,
    dataVersion: registration.dataVersion,
    filterServers: registration.filterServers ?? previous?.filterServers ?? [],
    connectionId: registration.connectionId,
    claim,
    heldSinceMs: Math.min(isHeld ? previous.heldSinceMs : nowMs, nowMs - (claim.servingMs ?? 0)),
    lastSeenMs: nowMs,
  }
}

/**
 * Writes the topics of a registration into the table: all of them if the data version of the broker has changed, otherwise
 * only those that the table does not have for this broker. `previous` is null for a broker that is new under its id.
 */
function* mergeTopics(
  table: RouteTable,
  registration: BrokerRegistration,
  isReadOnly: boolean,
  previous: BrokerMember | null,
): Steps {
  const { brokerName, dataVersion } = registration
  const hasMappings = registration.topicQueueMappings.length > 0
  const isChanged =
    previous === null ||
    previous.claim.storeId !== claimIn(registration).storeId ||
    !sameDataVersion(previous.dataVersion, dataVersion)
  // Tools delete a topic only from the NameServers of the primary site.
  const isCopy = isChanged && registration.brokerId >= STANDBY_ID_BASE
  if ((table.options.deleteTopicWithBrokerRegistration || isCopy) && !hasMappings) {
    yield* deleteMissingTopics(table, registration, () => true)
  } else if (isChanged && claimIn(registration).storeId !== null) {
    // Only Apogee's brokers have a store ID. Apache's register single topics without saying so.
    yield* deleteMissingTopics(table, registration, isPopRetryTopic)
  }
  for (const topic of registration.topics) {
    yield
    if (!isChanged && table.topics.has(topic.topicName, brokerName)) continue
    table.topics.put(brokerName, topic, isReadOnly ? topic.perm & ~PERM_WRITE : topic.perm)
  }
  for (const mapping of registration.topicQueueMappings) {
    if (isChanged || !table.topics.hasMapping(mapping)) table.topics.putMapping(mapping)
    yield
  }
}

/** A broker deletes these with their topic or group, and no tool deletes their routes. */
function isPopRetryTopic(topic: string): boolean {
  return popTopicKindOf(topic) === PopTopicKind.RETRY_V2
}

function* deleteMissingTopics(
  table: RouteTable,
  registration: BrokerRegistration,
  isDeletable: (topic: string) => boolean,
): Steps {
  const { brokerName, deletedTopics, topics } = registration
  const named = new Set<string>()
  for (const topic of topics) {
    if (isDeletable(topic.topicName)) named.add(topic.topicName)
    yield
  }
  for (const topic of deletedTopics ?? table.topics.ofBroker(brokerName)) {
    if (isDeletable(topic) && !named.has(topic)) table.topics.remove(topic, brokerName)
    yield
  }
}

/** Tells a slave where its master is, and where the master serves replication. */
function outcomeFor(
  replicaSet: ReplicaSet,
  brokerId: number,
  takesTopics: boolean,
): RegisterOutcome {
  const master = brokerId === MASTER_ID ? undefined : replicaSet.members.get(MASTER_ID)
  return {
    kind: 'registered',
    masterAddr: master?.brokerAddr ?? null,
    haServerAddr: master?.haServerAddr ?? null,
    takesTopics,
  }
}

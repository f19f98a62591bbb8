// The checks of `apogee doctor`. A server that fails becomes a result of its check, and rejects none.

import { shellWord } from '@apogee/base'
import { inSlices } from '@apogee/env'
import {
  ClusterInfo,
  GetBrokerMemberGroupRequestHeader,
  GetBrokerMemberGroupResponseBody,
  GetBrokerRuntimeInfoRequestHeader,
  isReadable,
  isWriteable,
  KVTable,
  REJECTED_TABLES_KEY,
  RequestCode,
  type TopicRouteData,
} from '@apogee/protocol'
import type { Admin } from '../../admin.ts'
import { AdminError, AdminErrorCode } from '../../admin-error.ts'
import { tryEach } from '../../operations/answers.ts'
import { isApogee, softwareOf } from '../../operations/broker-identity.ts'
import { firstNames, NAMED_MAX } from '../../operations/first-names.ts'
import { ROSTER_REQUEST } from '../../operations/missing-brokers.ts'
import { retiredNames } from '../../operations/name-roster.ts'
import { type ReplicaStatus, replicaStatuses } from '../../operations/replica-status.ts'
import { isStandby } from '../../operations/standby/site-status.ts'
import type { BrokerTarget } from '../../operations/where.ts'
import { ProxyRefusal } from '../../transport/proxy-refusal.ts'
import { examineAccess, keysCheck } from './access-checks.ts'
import {
  type AddressDeps,
  type AddressedBroker,
  checkExternalAddresses,
  examineAddresses,
  examineFastPort,
  withAddresses,
} from './address-checks.ts'
import { unreachableHint } from './advertised-address.ts'
import {
  brokerTarget,
  type Check,
  type ConfiguredBroker,
  ok,
  problem,
  skipped,
  warning,
} from './check.ts'
import { checkClientIds } from './client-checks.ts'
import { checkReplicaSets, conflictCheck, conflictsOf } from './identity-checks.ts'
import { checkDamage, checkRejectedTables, checkScrub } from './integrity-checks.ts'
import { checkLoad } from './load-checks.ts'
import { checkAbsent, checkSlaveCounts } from './missing-checks.ts'
import { checkPeriods } from './period-checks.ts'
import { clusterBehindProxy, examineBrokerProxies, examineProxy } from './proxy-checks.ts'
import { examineReplicaLogs } from './replica-log-checks.ts'
import { checkGroups, checkReplication } from './replication-checks.ts'
import { checkRetention } from './retention-checks.ts'
import { checkClock, checkDisk, checkVersions, type RuntimeInfo } from './runtime-checks.ts'
import { checkSends } from './send-checks.ts'
import { checkUnsupportedSettings, checkZones, examineOtherSettings } from './settings-checks.ts'
import { examineStableAddresses } from './stable-address-checks.ts'
import { examineStandby } from './standby-checks.ts'

const START_NAMESERVER =
  'start one with `apogee start` or `apogee namesrv`, or specify another with -n'
const HUNG_NAMESERVER =
  'if its process is running, check whether it is suspended or overloaded, and restart it; otherwise check the address and firewalls'

export type ExamineDeps = AddressDeps & {
  /** Replaces `admin.topics.list`, for a caller that reads the list anyway. */
  readonly listTopics?: () => ReturnType<AddressDeps['admin']['topics']['list']>
}

/** Runs all checks of a cluster. Returns them in the order in which they are to be read. */
export async function examine(deps: ExamineDeps): Promise<Check[]> {
  const nameservers = await deps.admin.transport.allNamesrvs(deps.nameservers)
  const answers = await Promise.all(nameservers.map((address) => askNameserver(deps, address)))
  const checks = answers.map(({ check }) => check)
  if (checks.some(({ id }) => id === 'proxy-address')) return [...checks, clusterBehindProxy()]
  const infos = answers.flatMap(({ address, info }) => (info === null ? [] : [{ address, info }]))
  for (const { address, info } of infos)
    checks.push(...checkRejectedTables(address, info.rejectedTables?.join(', ')))
  const agree = checkAgreement(infos)
  if (agree !== null) checks.push(agree)
  if (infos.length === 0) return checks
  checks.push(...(await examineOtherSettings(deps.admin.transport, infos)))
  const views = infos.map(({ info }) => info)
  const absent = checkAbsent(views)
  const brokers = await deps.admin.cluster.brokers()
  if (brokers.length === 0) {
    const hint =
      'a broker registers within seconds with the NameServers listed in its namesrvAddr; if one is running, its log shows why it has not'
    return [...checks, problem('cluster', 'cluster', 'no broker is registered', hint), ...absent]
  }
  const rivals = await checkRivals(deps, brokers)
  const addressed = await withAddresses(deps, brokers)
  const [access, seen] = await Promise.all([
    examineAccess(deps),
    Promise.all(addressed.map((broker) => examineBroker(deps, broker))),
  ])
  const refusal = seen.find((one) => one.refusal !== undefined)?.refusal
  if (refusal !== undefined && seen.every(({ runtime }) => runtime === null)) {
    return [...checks, ...absent, ...access, keysCheck('cluster', refusal)]
  }
  const statuses = brokers.map((broker, i) => ({ ...broker, runtime: seen[i]!.runtime }))
  const replicas = replicaStatuses(statuses)
  checks.push(...checkMasters(replicas, absent), ...rivals, ...seen.flatMap((one) => one.checks))
  checks.push(...checkSlaveCounts(views, replicas), ...checkExternalAddresses(addressed))
  const members = addressed.map((broker, i) => ({
    ...broker,
    runtime: seen[i]!.runtime,
    config: seen[i]!.config ?? new Map(),
  }))
  const reachable = { ...deps, nameservers: infos.map(({ address }) => address) }
  const shared = [examineStableAddresses(reachable, members), examineBrokerProxies(deps, members)]
  checks.push(...(await Promise.all(shared)).flat())
  const versions = replicas.flatMap(({ name }, i) => {
    const software = softwareOf(seen[i]!.runtime)
    return software === null ? [] : [[name, software] as const]
  })
  const alike = checkVersions(new Map(versions))
  if (alike !== null) checks.push(alike)
  const retired = retiredNames(views)
  const inService = statuses.filter(({ brokerName }) => !retired.includes(brokerName))
  checks.push(
    ...checkReplication(
      replicas,
      members.map(({ config }) => config),
    ),
    ...checkGroups(statuses),
    ...(await examineStandby(deps.admin.transport, inService, deps.now())),
    ...checkZones(views[0]!, members),
    ...(await examineReplicaLogs(deps.admin, members, deps.now())),
  )
  checks.push(...checkReplicaSets(statuses), ...(await examineTopics(deps, members)))
  checks.push(...checkSends(members, checks, deps.now()))
  return withNames([...checks, ...access], replicas)
}

/** Adds the name of the broker to each check of one broker. */
function withNames(checks: readonly Check[], replicas: readonly ReplicaStatus[]): Check[] {
  const names = new Map(replicas.map((replica) => [brokerTarget(replica), replica.name]))
  return checks.map((check) => {
    const name = names.get(check.target)
    return name === undefined ? check : { ...check, name }
  })
}

interface NameserverAnswer {
  readonly address: string
  readonly info: ClusterInfo | null
  readonly check: Check
}

async function askNameserver(deps: ExamineDeps, address: string): Promise<NameserverAnswer> {
  const { admin, timeoutMs, now } = deps
  const beganMs = now()
  try {
    const request = { ...ROSTER_REQUEST, timeoutMs }
    const info = await admin.transport.callBody(address, request, ClusterInfo)
    const count = [...info.brokerAddrTable.values()].reduce(
      (sum, one) => sum + one.brokerAddrs.size,
      0,
    )
    const text = `responds in ${now() - beganMs} ms, lists ${count} broker${count === 1 ? '' : 's'}`
    return { address, info, check: ok('nameserver', address, text) }
  } catch (error) {
    if (error instanceof ProxyRefusal) {
      return { address, info: null, check: await examineProxy(deps, address, error.proxyAddress) }
    }
    const hint = error instanceof AdminError ? error.hint : null
    const reason = reasonOf(error)
    const advice = /timed out|not respond/.test(reason) ? HUNG_NAMESERVER : START_NAMESERVER
    const check = problem('nameserver', address, reason, hint ?? advice)
    return { address, info: null, check }
  }
}

/** Checks that every broker is registered with every NameServer, because a client asks only one of them. */
export function checkAgreement(
  infos: readonly { address: string; info: ClusterInfo }[],
): Check | null {
  if (infos.length < 2) return null
  const lists = infos.map(({ address, info }) => ({ address, brokers: new Set(addressesOf(info)) }))
  const all = new Set(lists.flatMap(({ brokers }) => [...brokers]))
  const missing = lists.flatMap(({ address, brokers }) =>
    [...all]
      .filter((broker) => !brokers.has(broker))
      .map((broker) => `${address} does not list ${broker}`),
  )
  if (missing.length === 0)
    return ok('nameservers-agree', 'NameServers', 'all list the same brokers')
  const hint =
    "each broker's namesrvAddr must list all NameServers; if it does, the broker's log shows why it cannot register, such as a firewall, TLS or credentials"
  return problem('nameservers-agree', 'NameServers', firstNames(missing, '; '), hint)
}

function addressesOf(info: ClusterInfo): string[] {
  return [...info.brokerAddrTable].flatMap(([name, { brokerAddrs }]) =>
    [...brokerAddrs].map(([id, address]) => `${name}/${id} ${address}`),
  )
}

/**
 * Checks that every brokerName has a master, without which it accepts no messages. Also finds addresses that stand
 * under two names, because a broker was renamed.
 */
export function checkMasters(
  brokers: readonly (BrokerTarget & Partial<Pick<ReplicaStatus, 'raftRole'>>)[],
  absent: readonly Check[] = [],
): Check[] {
  const checks = [...absent]
  const names = [
    ...new Set(brokers.filter((one) => !isStandby(one)).map(({ brokerName }) => brokerName)),
  ]
  const masterNames = brokers
    .filter(({ brokerId }) => brokerId === 0)
    .map(({ brokerName }) => brokerName)
  const compareNames =
    masterNames.length === 0
      ? ''
      : `. A slave must have the same brokerName as its master; the registered masters are ${firstNames(masterNames, ', ')}`
  for (const name of names) {
    if (brokers.some(({ brokerId, brokerName }) => brokerName === name && brokerId === 0)) continue
    const isRaft = brokers.some(({ brokerName, raftRole }) => brokerName === name && raftRole)
    const [text, remedy] = isRaft
      ? [
          'has no leader',
          'start a quorum of its members; if they are running, check their logs and the network between them',
        ]
      : [
          'has no master',
          `start its master, or a quorum of its Raft group; if it is running, its log shows why it is not registered${compareNames}`,
        ]
    checks.push(problem('master', name, text, `it serves reads, but rejects sends: ${remedy}`))
  }
  for (const [address, owners] of Map.groupBy(brokers, (broker) => broker.address)) {
    if (owners.length < 2) continue
    const list = owners.map(({ brokerId, brokerName }) => `${brokerName}/${brokerId}`).join(' and ')
    const hint =
      "each broker needs its own address (brokerIP1 and listenPort); a renamed broker's old name expires within two minutes"
    checks.push(problem('master', address, `is advertised by ${list}`, hint))
  }
  if (checks.length > 0) return checks
  if (brokers.length > 0 && names.length === 0)
    return [ok('master', 'cluster', 'is a standby site, which needs no master')]
  const masters = `${names.length} broker name${names.length === 1 ? '' : 's'}`
  return [
    ok(
      'master',
      'cluster',
      names.length === 1 ? `${masters}, with its master` : `${masters}, each with its master`,
    ),
  ]
}

/**
 * Finds brokers that were refused a brokerId which another broker has: an old master that came back after a promotion, or a
 * copied configuration. No list of brokers contains them.
 */
async function checkRivals(
  { admin, nameservers, timeoutMs }: ExamineDeps,
  brokers: readonly BrokerTarget[],
): Promise<Check[]> {
  const names = new Map(brokers.map(({ brokerName, clusterName }) => [brokerName, clusterName]))
  const checks = new Map<string, Check>()
  for (const nameserver of nameservers) {
    const questions = [...names].map(async ([brokerName, clusterName]) => {
      const request = {
        code: RequestCode.GET_BROKER_MEMBER_GROUP,
        header: GetBrokerMemberGroupRequestHeader,
        values: { clusterName, brokerName },
        timeoutMs,
      }
      const { brokerMemberGroup: group } = await admin.transport.callBody(
        nameserver,
        request,
        GetBrokerMemberGroupResponseBody,
      )
      for (const conflict of group === null ? [] : conflictsOf(group, brokers)) {
        checks.set(conflict.refused.brokerAddr, conflictCheck(brokerName, conflict))
      }
    })
    // NameServers before RocketMQ 5 do not know this request. A NameServer that does not answer has a check of its own.
    await Promise.allSettled(questions)
  }
  return [...checks.values()]
}

interface BrokerSeen {
  readonly checks: readonly Check[]
  /** The broker's information about itself; null when it did not answer. */
  readonly runtime: RuntimeInfo | null
  readonly config?: ReadonlyMap<string, string>
  /** The reason for which its access control has refused the request. */
  readonly refusal?: string
}

async function examineBroker(deps: ExamineDeps, broker: AddressedBroker): Promise<BrokerSeen> {
  const { checks, reachedAt: address } = await examineAddresses(deps, broker)
  if (address === null) return { checks, runtime: null }
  const target = brokerTarget(broker)
  const beganMs = deps.now()
  let runtime: RuntimeInfo
  try {
    runtime = await runtimeOf(deps, address)
  } catch (error) {
    if (error instanceof AdminError && error.code === AdminErrorCode.NO_PERMISSION) {
      return { checks: [keysCheck(target, error.message)], runtime: null, refusal: error.message }
    }
    const text = `advertises ${address}, which this machine cannot reach: ${reasonOf(error)}`
    const hint = unreachableHint(address, broker.brokerName, deps.nameservers)
    return {
      checks: [problem('broker-address', target, text, hint)],
      runtime: null,
    }
  }
  const endedMs = deps.now()
  if (address === broker.address) checks.push(await examineFastPort(deps, broker, runtime))
  const config = await configOf(deps, address)
  checks.push(checkClock(target, runtime, (beganMs + endedMs) / 2, (endedMs - beganMs) / 2))
  checks.push(checkDisk(target, runtime, config), ...(await examineRetention(deps, broker)))
  checks.push(...checkRejectedTables(target, runtime.get(REJECTED_TABLES_KEY)))
  checks.push(...checkDamage(target, runtime), ...checkScrub(broker, runtime))
  checks.push(...checkLoad(target, runtime), ...checkClientIds(target, runtime))
  if (isApogee(runtime)) checks.push(...checkUnsupportedSettings({ ...broker, config }, runtime))
  const software = softwareOf(runtime)
  if (software !== null) checks.push(ok('versions', target, `runs ${software}`))
  return { checks, runtime, config }
}

/** Asks in a request of its own, because a slow answer about many groups would spoil the check of the clock. */
async function examineRetention(deps: ExamineDeps, broker: BrokerTarget): Promise<Check[]> {
  try {
    return checkRetention(broker, await runtimeOf(deps, broker.address, { withUnread: true }))
  } catch (error) {
    return [skipped('retention', brokerTarget(broker), reasonOf(error))]
  }
}

/** Returns the configuration of a broker. It is empty when the broker does not show it, for example without permission. */
async function configOf(
  { admin }: ExamineDeps,
  brokerAddr: string,
): Promise<ReadonlyMap<string, string>> {
  try {
    const { results } = await admin.brokers.config({ brokerAddr })
    return results[0]?.value ?? new Map()
  } catch (error) {
    if (!(error instanceof AdminError)) throw error
    return new Map()
  }
}

async function runtimeOf(
  { admin, timeoutMs }: ExamineDeps,
  address: string,
  values: { withUnread?: boolean } = {},
): Promise<RuntimeInfo> {
  const header = GetBrokerRuntimeInfoRequestHeader
  const request = { code: RequestCode.GET_BROKER_RUNTIME_INFO, header, values, timeoutMs }
  return (await admin.transport.callBody(address, request, KVTable)).table
}

/** Checks the queues and retention of topics, and the write permission of brokers, which wipeWritePerm removes. */
async function examineTopics(
  deps: ExamineDeps,
  brokers: readonly ConfiguredBroker[],
): Promise<Check[]> {
  const { admin } = deps
  try {
    const { results } = await (deps.listTopics?.() ?? admin.topics.list())
    const users = results.filter(({ kind }) => kind === 'normal')
    const bad = users.filter(({ perm, readQueues, writeQueues }) => {
      const canWrite = isWriteable(perm) && writeQueues > 0
      return !canWrite && !(isReadable(perm) && readQueues > 0)
    })
    const checks = [
      queuesCheck(
        users.length,
        bad.map(({ topic }) => topic),
      ),
      ...(await inSlices(admin.transport.clock, checkPeriods(brokers, users))),
    ]
    const masters = brokers.filter(({ brokerId }) => brokerId === 0)
    const sample = results.find(({ perm }) => isWriteable(perm))
    if (sample === undefined) return checks
    for (const broker of masters) {
      const hosted = results.filter(
        (one) => isWriteable(one.perm) && one.brokers.includes(broker.brokerName),
      )
      const own = await firstWritable(admin, broker, hosted.slice(0, NAMED_MAX))
      if (own === undefined) continue
      const [route, config] = await Promise.all([
        routeOf(admin, own.topic),
        configOf(deps, broker.address),
      ])
      checks.push(permissionCheck(broker, own.topic, route, config))
    }
    return checks
  } catch (error) {
    return [skipped('topic-queues', 'topics', `could not be listed: ${reasonOf(error)}`)]
  }
}

function queuesCheck(count: number, bad: readonly string[]): Check {
  if (bad.length === 0)
    return ok(
      'topic-queues',
      'topics',
      count === 0 ? 'there are none yet' : `all ${count} have queues`,
    )
  const hint =
    'clients cannot send to or read from them: add queues with `apogee topic create`, or permissions with `apogee topic perm`'
  return warning(
    'topic-queues',
    'topics',
    `without queues or permission: ${firstNames(bad, ', ')}`,
    hint,
  )
}

/** A topic that is read-only on this one broker says nothing about the broker's permission. */
async function firstWritable(
  admin: Admin,
  { address }: BrokerTarget,
  topics: readonly { readonly topic: string }[],
): Promise<{ readonly topic: string } | undefined> {
  for (const one of topics) {
    const ask = (): Promise<{ perm: number }> => admin.topics.config(address, one.topic)
    // Older Apache brokers cannot return a single topic.
    const [config] = (await tryEach([address], String, ask)).results
    if (config === undefined || isWriteable(config.perm)) return one
  }
  return undefined
}

async function routeOf(admin: Admin, topic: string): Promise<TopicRouteData | null> {
  try {
    return await admin.topics.route(topic)
  } catch (error) {
    if (error instanceof AdminError) return null
    throw error
  }
}

/**
 * Checks the write permission of a broker, which has a topic that may be written to. If the topic's route does not allow
 * that, the cause is the configuration of the broker, or the permission was wiped at the NameServer.
 */
export function permissionCheck(
  { address, brokerName }: Pick<BrokerTarget, 'address' | 'brokerName'>,
  topic: string,
  route: TopicRouteData | null,
  config: ReadonlyMap<string, string>,
): Check {
  const queues = route?.queueDatas.find((data) => data.brokerName === brokerName)
  if (queues === undefined) {
    return skipped(
      'write-permission',
      brokerName,
      `is missing from the NameServer's route for ${topic}`,
    )
  }
  if (isWriteable(queues.perm)) return ok('write-permission', brokerName, 'is writable')
  const permission = Number(config.get('brokerPermission') ?? '6')
  const isConfigured = !isWriteable(permission)
  const text = isConfigured
    ? `producers do not send to it, because its brokerPermission is ${permission}`
    : 'its write permission was wiped at the NameServer, or it is being retired'
  const hint = isConfigured
    ? `run \`apogee broker set-config brokerPermission 6 -b ${address}\` to allow sends again`
    : `run \`apogee broker undrain ${shellWord(brokerName)}\` to undo a drain, or \`apogee broker retire ${shellWord(brokerName)} --cancel\` to undo a retirement`
  return warning('write-permission', brokerName, text, hint)
}

function reasonOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error)
}

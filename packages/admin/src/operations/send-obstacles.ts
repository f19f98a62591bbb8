// Decides whether a broker would accept a send. Every check of whether a broker serves or can take over uses this.

import {
  GetRouteInfoRequestHeader,
  isWriteable,
  RequestCode,
  SEND_OBSTACLE_KEY,
  SystemTopic,
  TopicRouteData,
  WRITE_REFUSAL_KEY,
} from '@apogee/protocol'
import type { AdminTransport } from '../transport/admin-transport.ts'
import { tryEach } from './answers.ts'
import { firstNames } from './first-names.ts'
import { diskUsed, runtimeNumber } from './runtime-values.ts'
import { configAt } from './server-config.ts'
import { siteOf } from './standby/site-status.ts'
import type { BrokerStatus } from './where.ts'

export interface SendObstacle {
  /** `disk` and `setting` do not depend on the role, so they also show whether a replica could take over. */
  readonly kind: 'down' | 'disk' | 'setting' | 'switch' | 'replicas' | 'route'
  /** A clause that follows "because" in a message. */
  readonly reason: string
}

/** Facts that are not in a broker's runtime info. If one is missing, its check passes. */
export interface SendFacts {
  readonly config?: ReadonlyMap<string, string> | undefined
  /** Whether the NameServer's routes have no writable queue for this broker name. */
  readonly isUnrouted?: boolean
  readonly nowMs?: number
}

type Broker = Pick<BrokerStatus, 'brokerId' | 'runtime'>

/** The default of diskSpaceWarningLevelRatio, in percent. */
const DISK_FULL = 90

/** Returns why a master does not accept sends, or why a replica would not as the master. Null if nothing prevents it. */
export function sendObstacleOf(broker: Broker, facts: SendFacts = {}): SendObstacle | null {
  const { brokerId, runtime } = broker
  if (runtime === null) return { kind: 'down', reason: 'it does not respond' }
  const problem = runtime.get('replicationProblem')
  if (isDiskProblem(problem)) return { kind: 'disk', reason: problem }
  const own = runtime.has(SEND_OBSTACLE_KEY) ? reported(runtime) : inferred(runtime, facts)
  return own ?? (brokerId === 0 ? ofMaster(runtime, facts) : null)
}

/** Reads the facts of the brokers that have responded, by address. It is not an error if a server reports none. */
export async function readSendFacts(
  transport: AdminTransport,
  brokers: readonly Omit<BrokerStatus, 'clusterName'>[],
): Promise<Map<string, SendFacts>> {
  const up = brokers.filter(({ runtime }) => runtime !== null)
  const [unrouted, configs] = await Promise.all([
    unroutedNames(transport),
    tryEach(
      up,
      String,
      async ({ address }) => [address, await configAt(transport, address)] as const,
    ),
  ])
  const config = new Map(configs.results)
  const nowMs = transport.clock.wallMs()
  return new Map(
    up.map(({ address, brokerName }) => [
      address,
      { config: config.get(address), isUnrouted: unrouted.has(brokerName), nowMs },
    ]),
  )
}

/** Adds the obstacle to each broker. */
export async function withSendObstacles<T extends Omit<BrokerStatus, 'clusterName'>>(
  transport: AdminTransport,
  brokers: readonly T[],
): Promise<(T & { readonly obstacle: SendObstacle | null })[]> {
  const facts = await readSendFacts(transport, brokers)
  return brokers.map((one) => ({ ...one, obstacle: sendObstacleOf(one, facts.get(one.address)) }))
}

/** Whether the `problem` of a replica is that its disk hangs, fails or is full. */
export function isDiskProblem(problem: string | null | undefined): problem is string {
  return problem?.startsWith('REPLICA_DISK_') === true
}

/** Whether a replica would be a worse leader than the current one. A drained Raft group may change leaders. */
export function hindersTakeOver(
  replica: SendObstacle | null,
  leader: SendObstacle | null,
): replica is SendObstacle {
  return replica?.kind === 'disk' || (replica?.kind === 'setting' && leader?.kind !== 'setting')
}

/** For example ` (broker-b: its disk is full)`. Empty if no broker has an obstacle. */
export function obstaclesText(
  brokers: readonly { readonly name: string; readonly obstacle: SendObstacle | null }[],
): string {
  const texts = brokers.flatMap(({ name, obstacle }) =>
    obstacle ? `${name}: ${obstacle.reason}` : [],
  )
  return texts.length === 0 ? '' : ` (${firstNames(texts, '; ')})`
}

function reported(runtime: ReadonlyMap<string, string>): SendObstacle | null {
  const [, kind, reason] = /^(\w+): (.*)$/s.exec(runtime.get(SEND_OBSTACLE_KEY)!) ?? []
  return reason === undefined ? null : { kind: kind === 'disk' ? kind : 'setting', reason }
}

/** For Apache's brokers, and Apogee's up to 0.9.0. */
function inferred(
  runtime: ReadonlyMap<string, string>,
  { config, nowMs = Number.POSITIVE_INFINITY }: SendFacts,
): SendObstacle | null {
  const limit = Number(config?.get('diskSpaceWarningLevelRatio')) || DISK_FULL
  if ((diskUsed(runtime) ?? 0) * 100 > limit) return { kind: 'disk', reason: 'its disk is full' }
  const permission = Number(config?.get('brokerPermission') ?? 6)
  if (!isWriteable(permission))
    return { kind: 'setting', reason: `it has brokerPermission=${permission}, and needs 6` }
  const opensAtMs = runtimeNumber(runtime, 'startAcceptSendRequestTimeStamp') ?? 0
  if (opensAtMs <= nowMs) return null
  return { kind: 'setting', reason: `it has startAcceptSendRequestTimeStamp=${opensAtMs}` }
}

function ofMaster(
  runtime: ReadonlyMap<string, string>,
  { config, isUnrouted }: SendFacts,
): SendObstacle | null {
  if (siteOf(runtime)?.isSwitching)
    return { kind: 'switch', reason: 'a site switch has stopped its writes' }
  const refusal = runtime.get(WRITE_REFUSAL_KEY)
  if (refusal) return { kind: 'replicas', reason: refusal }
  if (runtimeNumber(runtime, 'retirementStage'))
    return { kind: 'route', reason: 'it is being retired' }
  if (isUnrouted) return { kind: 'route', reason: 'its routes are read-only, as after a drain' }
  const inSync = runtimeNumber(runtime, 'inSyncReplicas') ?? Number.POSITIVE_INFINITY
  const needed = Number(config?.get('minInSyncReplicas') ?? 1)
  // For earlier versions. With fewer than inSyncReplicas, a master still stores messages.
  const isSync = refusal === undefined && config?.get('brokerRole') === 'SYNC_MASTER'
  if (!isSync || inSync >= needed) return null
  return { kind: 'replicas', reason: `it has ${inSync} of minInSyncReplicas=${needed}` }
}

/** Every broker registers the self-test topic as writable, so its route shows which names have lost write permission. */
async function unroutedNames(transport: AdminTransport): Promise<Set<string>> {
  const request = {
    code: RequestCode.GET_ROUTEINFO_BY_TOPIC,
    header: GetRouteInfoRequestHeader,
    values: { topic: SystemTopic.SELF_TEST, acceptStandardJsonOnly: true },
  }
  const { results } = await tryEach(['NameServer'], String, () =>
    transport.askNamesrvBody(request, TopicRouteData),
  )
  const closed = results.flatMap(({ queueDatas }) =>
    queueDatas.filter(({ perm }) => !isWriteable(perm)),
  )
  return new Set(closed.map(({ brokerName }) => brokerName))
}

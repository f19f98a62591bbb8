import { type Clock, within } from '@apogee/env'
import { KVTable, RequestCode } from '@apogee/protocol'
import type { RemotingClient } from '@apogee/remoting'
import type { BrokerConfig } from '../config/broker-config.ts'
import { askIdentity } from '../peers/peer-identity.ts'
import { query, queryListedMembers, queryMembers } from '../peers/queries.ts'
import { APOGEE_HA_VERSION } from './replication-info.ts'

/** How long a registered broker has to describe itself. */
export const BROKER_TIMEOUT_MS = 2000

type Client = Pick<RemotingClient, 'invoke'>

/** A broker's description of its store, from GET_BROKER_RUNTIME_INFO (28). */
export interface StoreFacts {
  readonly isApogee: boolean
  /** Null for Apache's brokers and earlier versions. */
  readonly storeId: string | null
  readonly replicaSetId: string | null
  readonly minOffset: number
  readonly end: number
  /** Store time of the first message, ms; −1 without one. */
  readonly firstMs: number
  /** mappedFileSizeCommitLog; 0 if the broker does not report it. */
  readonly fileSize: number
  /** Whether the broker takes the file size of its replicas while its log is empty. */
  readonly followsFileSize: boolean
}

export interface ListedReplica {
  readonly brokerId: number
  readonly address: string
  /** Null when the broker does not answer. */
  readonly facts: StoreFacts | null
}

export interface Survey {
  /** False when no NameServer has answered. */
  readonly isAnswered: boolean
  /** Another broker runs as the master of this name, so that the slaves are not this broker's. */
  readonly hasOtherMaster: boolean
  readonly slaves: readonly ListedReplica[]
}

export interface SurveyDeps {
  advertised: { isOwn(address: string): boolean }
  client: Pick<RemotingClient, 'expand' | 'invoke'>
  clock: Clock
}

/**
 * Asks the NameServers which brokers have this broker's name, and these brokers how long their logs are. A NameServer that
 * has not answered within `timeoutMs` is left out.
 */
export async function listReplicas(
  config: BrokerConfig,
  { advertised, client, clock }: SurveyDeps,
  timeoutMs: number,
): Promise<{ isAnswered: boolean; replicas: ListedReplica[] }> {
  // Names are resolved before the timeouts begin, which slow DNS would use up.
  const servers = await client.expand(config.nameServers)
  const lists = await Promise.all(
    servers.map((address) =>
      within(clock, timeoutMs, membersAt(address, config, { client, clock }, timeoutMs), null),
    ),
  )
  const listed = new Map(
    lists.flatMap((list) => [...(list ?? [])].map(([id, address]) => [address, id] as const)),
  )
  for (const address of listed.keys()) if (advertised.isOwn(address)) listed.delete(address)
  await client.expand([...listed.keys()])
  const replicas = await Promise.all(
    [...listed].map(async ([address, brokerId]) => {
      const asking = storeFactsAt(address, config, client)
      const facts = await within(clock, BROKER_TIMEOUT_MS, asking, null)
      return { brokerId, address, facts }
    }),
  )
  return { isAnswered: lists.some((list) => list !== null), replicas }
}

/** Lists the replicas for a starting master. */
export async function surveyReplicas(
  config: BrokerConfig,
  deps: SurveyDeps,
  timeoutMs: number,
): Promise<Survey> {
  const { isAnswered, replicas } = await listReplicas(config, deps, timeoutMs)
  return {
    isAnswered,
    hasOtherMaster: replicas.some(({ brokerId, facts }) => brokerId === 0 && facts !== null),
    slaves: replicas.filter(({ brokerId }) => brokerId !== 0),
  }
}

/** Resolves to null when the broker at `address` does not answer, or says that it has another name. */
async function storeFactsAt(
  address: string,
  { values }: BrokerConfig,
  client: Client,
): Promise<StoreFacts | null> {
  const { brokerClusterName: clusterName, brokerName } = values
  const request = { code: RequestCode.GET_BROKER_RUNTIME_INFO }
  const [peer, runtime] = await Promise.all([
    askIdentity(client, address, BROKER_TIMEOUT_MS).catch(() => null),
    query(client, address, request, KVTable, BROKER_TIMEOUT_MS),
  ])
  if (peer?.clusterName !== clusterName || peer.brokerName !== brokerName || runtime === null)
    return null
  const info = runtime.table
  return {
    isApogee: info.has(APOGEE_HA_VERSION),
    storeId: info.get('storeId') ?? null,
    replicaSetId: info.get('replicaSetId') ?? null,
    minOffset: Number(info.get('commitLogMinOffset')),
    end: Number(info.get('commitLogMaxOffset')),
    firstMs: Number(info.get('earliestMessageTimeStamp')),
    fileSize: peer.fileSize ?? 0,
    followsFileSize: info.get('followsFileSize') === 'true',
  }
}

/** Resolves to the addresses by brokerId; null when the NameServer does not answer. */
async function membersAt(
  nameServer: string,
  config: BrokerConfig,
  deps: Pick<SurveyDeps, 'client' | 'clock'>,
  timeoutMs: number,
): Promise<ReadonlyMap<number, string> | null> {
  const body =
    (await queryMembers(deps, nameServer, config, timeoutMs)) ??
    (await queryListedMembers(deps.client, nameServer, config, timeoutMs))
  return body && (body.brokerMemberGroup?.brokerAddrs ?? new Map())
}

import { type ExtFields, ResponseCode } from '@apogee/protocol'
import { type Answer, refuse } from '@apogee/remoting'
import type { BrokerConfig } from '../config/broker-config.ts'
import type { StoreIdentity } from '../versions/store-identity.ts'

/** Code of the error, and of the refusal, when a request has reached another broker than the one it is meant for. */
export const IDENTITY_WRONG = 'BROKER_IDENTITY_WRONG'

/** The broker for which a request of another broker is meant. A fact that is missing or null is not compared. */
export interface Addressee {
  readonly clusterName: string
  readonly brokerName: string
  readonly brokerId?: number | null
  readonly replicaSetId?: string | null
  readonly storeId?: string | null
}

/** The fields of a request that name its addressee. Apache's broker and earlier versions ignore them. */
const FIELDS = [
  ['clusterName', 'toCluster'],
  ['brokerName', 'toBrokerName'],
  ['brokerId', 'toBrokerId'],
  ['replicaSetId', 'toReplicaSetId'],
  ['storeId', 'toStoreId'],
] as const

/** Marks the response of a broker that is not the addressee, and has not served the request. */
const MISDIRECTED_FIELD = 'misdirected'

export interface OwnIdentity {
  config: BrokerConfig
  identity: Pick<StoreIdentity, 'replicaSetId' | 'storeId'>
}

/** Describes every broker that has a copy of this broker's log. */
export function anyReplica({ config, identity }: OwnIdentity): Addressee {
  const { brokerClusterName: clusterName, brokerName } = config.values
  return { clusterName, brokerName, replicaSetId: identity.replicaSetId }
}

/** Adds the addressee to the fields of a request, and returns them. */
export function address(fields: ExtFields, addressee: Addressee): ExtFields {
  for (const [fact, field] of FIELDS) {
    const value = addressee[fact] ?? null
    if (value !== null) fields.set(field, String(value))
  }
  return fields
}

/** Says in what a broker differs from the addressee; null when it does not. */
export function mismatch(
  addressee: Addressee,
  found: { readonly [Fact in keyof Addressee]: Addressee[Fact] | null },
): string | null {
  for (const [fact] of FIELDS) {
    const wanted = addressee[fact] ?? null
    const actual = found[fact] ?? null
    // A store that has not joined a replica set yet may join this one. A broker that has told its store always tells it.
    if (wanted === null || (actual === null && fact !== 'storeId')) continue
    if (wanted !== actual) return `its ${fact} is ${actual ?? 'unknown'}, not ${wanted}`
  }
  return null
}

/**
 * Returns the refusal of a client's request that names another broker, or null. A client uses an address for up to 30 s
 * after another broker has got it. An offset of that broker's queue would make the client skip messages of its own.
 */
export function refuseOtherName(named: string, { values }: BrokerConfig): Answer | null {
  if (named === '' || named === values.brokerName) return null
  const remark = `[${IDENTITY_WRONG}] this is ${values.brokerName}, not ${named}: refresh the route from the NameServer`
  return refuse(ResponseCode.SERVICE_NOT_AVAILABLE, remark)
}

/** Returns the refusal of a request that is meant for another broker than this one; null for all other requests. */
export function refuseMisdirected(fields: ExtFields, own: OwnIdentity): Answer | null {
  const clusterName = fields.get('toCluster')
  if (clusterName === undefined) return refuseOtherName(fields.get('bname') ?? '', own.config)
  const brokerId = fields.get('toBrokerId')
  const addressee = {
    clusterName,
    brokerName: fields.get('toBrokerName') ?? '',
    brokerId: brokerId === undefined ? null : Number(brokerId),
    replicaSetId: fields.get('toReplicaSetId') ?? null,
    storeId: fields.get('toStoreId') ?? null,
  }
  const { storeId } = own.identity
  const self = { ...anyReplica(own), brokerId: own.config.values.brokerId, storeId }
  const difference = mismatch(addressee, self)
  if (difference === null) return null
  const remark = `[${IDENTITY_WRONG}] the request is meant for another broker: ${difference}`
  const marked = new Map([[MISDIRECTED_FIELD, 'true']])
  return { ...refuse(ResponseCode.NO_PERMISSION, remark), fields: marked }
}

/** Whether a response is the refusal of `refuseMisdirected`. */
export function isMisdirected(fields: ExtFields): boolean {
  return fields.has(MISDIRECTED_FIELD)
}

/** Whether a request has failed because the peer has the expected names, but a different commit log. */
export function isOfOtherReplicaSet(error: Error): boolean {
  return 'code' in error && error.code === IDENTITY_WRONG && error.message.includes('replicaSetId')
}

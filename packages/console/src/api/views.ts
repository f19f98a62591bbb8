// The results of the API that differ from those of `admin`, or that `admin` does not have.
import type { Check, FoundMessage, RaftCuts, ReplicaStatus, ScrubState } from '@apogee/admin'
import {
  type DamageSummary,
  type LoadSummary,
  MessageConst,
  type SiteStatus,
  sentTopicOf,
} from '@apogee/protocol'

export interface SessionView {
  /** Whether the cluster has access control. */
  readonly needsLogin: boolean
  readonly user: string | null
  readonly isReadOnly: boolean
  /** Null until a login that is needed has taken place. */
  readonly cluster: {
    readonly nameservers: readonly string[]
    readonly consoleVersion: string
  } | null
}

/** One check of `apogee doctor`. The API does not enumerate the ids, so that a new check breaks no generated client. */
export interface DoctorCheck extends Omit<Check, 'id'> {
  readonly id: string
}

/** One value for each of `timesMs`; null where it is not known. */
type Series = readonly (number | null)[]

export interface ClusterHistory {
  readonly timesMs: readonly number[]
  /** Messages a second that all masters have stored, and that all brokers have delivered. */
  readonly sent: Series
  readonly delivered: Series
  /** The sum of the lags that are known. */
  readonly lag: Series
  /** The used part of each broker's disk, from 0 to 1. */
  readonly disks: ReadonlyMap<string, Series>
}

export interface GroupHistory {
  readonly timesMs: readonly number[]
  readonly lag: Series
  /** By `topic brokerName queueId`. */
  readonly queues: ReadonlyMap<string, Series>
}

export interface ReplicaView extends Omit<ReplicaStatus, 'raftRole'> {
  /** Null outside Raft groups, and for a data member that does not respond. */
  readonly raftRole: ReplicaStatus['raftRole'] | 'witness'
  /** The id in its Raft group, and the term that the broker is in; null outside Raft groups. */
  readonly memberId: string | null
  readonly term: number | null
  readonly software: string | null
  readonly startedAtMs: number | null
  /** From 0 to 1. */
  readonly diskUsed: number | null
  /** Messages a second in the last ten seconds. */
  readonly sendTps: number | null
  /** Null for Apache brokers, earlier versions, and brokers that do not respond. */
  readonly scrub: ScrubState | null
  /** Null unless the broker reports damage. */
  readonly damage: DamageSummary | null
  /** Absent for Apache brokers, earlier versions, and brokers that do not respond. */
  readonly load?: LoadSummary
  /** Present for a Raft member that is down. */
  readonly lastContact?: LastContact
  /** Present for a Raft leader whose members cannot all reach each other. */
  readonly cuts?: RaftCuts
  /** Present for a broker that knows another site. */
  readonly site?: SiteStatus
}

/** The last contact of the running members of a Raft group with one that is down. */
export interface LastContact {
  /** The time since it answered any of them; null if it has not since they started. */
  readonly agoMs: number | null
  /** The address that it had for clients at that time. */
  readonly address: string | null
  /** Its address in dLegerPeers. */
  readonly raftAddress: string | null
}

/** Figures are null when a broker has not answered. */
export interface TopicFigures {
  readonly topic: string
  readonly messages: number | null
  readonly sendTps: number | null
}

export interface DeadLetterCount {
  readonly group: string
  /** Null when a broker has not answered; `problem` then says why. */
  readonly open: number | null
  readonly problem?: string
}

export interface MessageView extends Omit<FoundMessage, 'body'> {
  /** The beginning of the decompressed body. @contentEncoding base64 */
  readonly body: string
  /** The topic that the producer sent it to, also for a retry, a dead letter or a message in a lite topic. */
  readonly sentTo: string
  /** The size of the whole body. */
  readonly bodyBytes: number
  /** The names of the properties that the application has set, and not its client or a broker. */
  readonly userProperties: readonly string[]
  /** Present if the call has `decode`. */
  readonly decoded?: DecodedView
  /** The reason that a consumer reported for a dead letter. */
  readonly deadLetterReason?: string | undefined
}

export interface DecodeInput {
  /** Comma-separated paths in JSON or Protobuf bodies, such as `order.id,items[0].sku`. @maxLength 2048 */
  readonly fields?: string | undefined
  /** A FileDescriptorSet. Without it, Protobuf fields are numbered. @contentEncoding base64 @maxLength 2000000 */
  readonly descriptorSet?: string | undefined
  /** The full name of a message type in `descriptorSet`. */
  readonly messageType?: string | undefined
}

/** Values are text, so that clients do not round numbers. Long ones are truncated like the body, and end with `…`. */
export interface DecodedView {
  /** A Protobuf body as JSON; null for other bodies. */
  readonly protobuf: string | null
  /** `text` is null if the body lacks the field. */
  readonly fields: readonly { readonly path: string; readonly text: string | null }[]
  /** BODY_INVALID, BODY_TOO_LARGE, BODY_TOO_DEEP or BODY_TIME_LIMIT. */
  readonly error: { readonly code: string; readonly message: string } | null
}

export interface DeadLetterView extends MessageView {
  readonly originTopic: string | null
  readonly state: 'open' | 'resent' | 'resolved'
}

/** Bytes of each body in a list. */
export const PREVIEW_BYTES = 512
const SYSTEM_PROPERTIES: ReadonlySet<string> = new Set(Object.values(MessageConst))

export function messageView<M extends FoundMessage>(
  { body, ...message }: M,
  bodyMax: number = PREVIEW_BYTES,
): Omit<M, 'body'> & Pick<MessageView, 'body' | 'bodyBytes' | 'sentTo' | 'userProperties'> {
  return {
    ...message,
    body: Buffer.from(body.subarray(0, bodyMax)).toString('base64'),
    bodyBytes: body.length,
    sentTo: sentTopicOf(message.topic, message.properties),
    userProperties: [...message.properties.keys()].filter((name) => !SYSTEM_PROPERTIES.has(name)),
  }
}

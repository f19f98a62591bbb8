import { type Decoded, Malformed } from '@apogee/base'
import type { Env } from '@apogee/env'
import type { Addresses, Members, NodeId } from '@apogee/raft'
import type { PeerTrust } from '../peer-trust.ts'
import { type ConvertedMember, isConvertedMember } from './converted-members.ts'
import type { LogGreeting } from './log-comparison.ts'
import type { LogRecord } from './log-records.ts'
import type { LogPlace, LogSummary } from './log-summary.ts'
import type { TablesAt } from './state-files.ts'

/** The code with which a node is refused that does not belong to the group. */
export const PEER_UNKNOWN = 'RAFT_PEER_UNKNOWN'

/** Version of the protocol between nodes; both sides must have the same. */
const NODE_VERSION = 1

/** Revision of the control records that a node understands. From 1 on, no record needs to hold a whole table. */
const CONTROL_REVISION = 3
/** From this revision on, a node can work with a witness. */
export const WITNESS_REVISION = 2
/** From this revision on, a node accepts NODE_LINKS frames. */
export const LINKS_REVISION = 3

export interface WitnessGreeting {
  readonly mark: LogPlace
  /** How far the last two terms are committed, if a leader has told since the witness started. */
  readonly committed: readonly LogPlace[]
  /** The witness may have lost a mark, and votes only in a new group. */
  readonly isBlank: boolean
}

/** A node's introduction, as JSON: the payload of NODE_HELLO, and that of NODE_WELCOME in front of its proof. */
export interface NodeGreeting extends LogGreeting {
  readonly version: number
  /** CONTROL_REVISION. Absent in greetings of earlier versions. */
  readonly controlRevision?: number | undefined
  /** dLegerGroup. */
  readonly group: string
  readonly id: NodeId
  /** Size of the log's files, which must be the same everywhere, bytes. */
  readonly fileSize: number
  /** host:port where clients find this node. */
  readonly clientAddress: string
  /** Hex, new for each connection. */
  readonly nonce: string
  /** host:port of each member of the group, as far as the node knows. Absent in greetings of earlier versions. */
  readonly members?: Addresses | undefined
  /** The store of this node: see PersistentState. Absent in greetings of earlier versions. */
  readonly store?: number | undefined
  /** In the answer to a greeting: the store that the other node had when both met last. Absent: they never met. */
  readonly storeBefore?: number | undefined
  /** brokerClusterName and brokerName. These and the following members are absent in greetings of earlier versions. */
  readonly cluster?: string | undefined
  readonly name?: string | undefined
  /** The id of the store's replica set, if it has one: see ReplicaSet. */
  readonly replicaSet?: string | undefined
  /** The current start of this node: see PersistentState.starts. */
  readonly start?: number | undefined
  /** In the answer to a greeting: the start of the other node when both met last. */
  readonly startBefore?: number | undefined
  /** In the answer to a greeting: the part of the committed log that the other node has acknowledged to this one. */
  readonly acknowledged?: LogPlace | undefined
  /**
   * In the answer to a greeting: this node has found that the logs of the two nodes have diverged. Damage to a log can keep
   * the other node from detecting the divergence itself.
   */
  readonly hasDiverged?: boolean | undefined
  /** dLegerBootstrap. */
  readonly bootstraps?: boolean
  /** Whether this node leads, or hears a leader. */
  readonly isLed?: boolean
  /** Whether this node serves as the leader. */
  readonly isLeading?: boolean
  readonly tables?: TablesAt
  readonly converted?: ConvertedMember | undefined
  /** Present for a witness. Its log and `clientAddress` are empty, and its `fileSize` means nothing. */
  readonly witness?: WitnessGreeting
}

/** The last time that JavaScript has a date for, ms. */
const LAST_MS = 8.64e15

/** Most bytes of the members in a greeting, which has at most 4 KB. A greeting names none rather than some of them. */
const MEMBERS_BYTES_MAX = 1024

/** The part of a greeting that does not describe the log. */
export function greetingOf(
  node: { admission: { greeting: Partial<NodeGreeting> }; env: Env; trust: PeerTrust },
  { clientAddress, group, id }: Pick<NodeGreeting, 'clientAddress' | 'group' | 'id'>,
  members: Members,
): Omit<NodeGreeting, 'fileSize'> {
  const nonce = Buffer.from(node.trust.newNonce(node.env.random)).toString('hex')
  const own = { controlRevision: CONTROL_REVISION, version: NODE_VERSION, group, id, clientAddress }
  return { ...node.admission.greeting, ...own, nonce, ...namedMembers(members) }
}

function namedMembers({ addresses }: Members): Pick<NodeGreeting, 'members'> {
  const size = Buffer.byteLength(JSON.stringify(addresses ?? {}))
  return size > MEMBERS_BYTES_MAX ? {} : { members: addresses }
}

export function encodeGreeting(greeting: NodeGreeting): Buffer {
  return Buffer.from(JSON.stringify(greeting))
}

export function decodeGreeting(bytes: Buffer): Decoded<NodeGreeting> {
  try {
    const found = JSON.parse(bytes.toString()) as NodeGreeting
    const {
      atEnd,
      atFork,
      beforeEnd,
      clientAddress,
      fileSize,
      group,
      id,
      log,
      members = {},
      nonce,
      old,
      store = 0,
      storeBefore = 0,
      version,
    } = found
    const texts: unknown[] = [clientAddress, group, id, nonce]
    const areTexts = texts.every((one) => typeof one === 'string')
    const areAddresses = Object.values(members).every((one) => /^[^/]+:\d{1,5}$/.test(one))
    const areStores = [store, storeBefore].every(isTime)
    const areNumbers = areStores && fileSize > 0 && version > 0
    const isGood =
      areTexts && areAddresses && areNumbers && hasValidIdentity(found) && hasValidMark(found)
    if (isGood && [old, atEnd, beforeEnd, atFork].every(isRecord) && isSummary(log)) return found
  } catch {
    // Not JSON: malformed.
  }
  return new Malformed('RAFT_GREETING_MALFORMED', 'greeting')
}

function hasValidIdentity(greeting: NodeGreeting): boolean {
  const { cluster = '', name = '', replicaSet, start = 0, startBefore = 0 } = greeting
  const { end, term } = greeting.acknowledged ?? { end: 0, term: 0 }
  const { converted, tables = { at: 0 } } = greeting
  if (converted !== undefined && !isConvertedMember(converted)) return false
  const isId = typeof replicaSet === 'string' && /^[0-9a-f]{24}$/.test(replicaSet)
  const areTexts = typeof cluster === 'string' && typeof name === 'string'
  const areNumbers =
    [start, startBefore].every(isTime) && [end, term, tables.at].every(Number.isSafeInteger)
  return areTexts && areNumbers && (isId || replicaSet === undefined)
}

function hasValidMark({ witness }: NodeGreeting): boolean {
  const places = witness === undefined ? [] : [witness.mark, ...witness.committed]
  return places.flatMap(({ end, term }) => [end, term]).every(Number.isSafeInteger)
}

function isTime(ms: number): boolean {
  return Number.isInteger(ms) && Math.abs(ms) <= LAST_MS
}

function isRecord(record: LogRecord | undefined): boolean {
  return record === undefined || (typeof record.bytes === 'string' && record.offset >= 0)
}

function isSummary(log: LogSummary | undefined): boolean {
  if (log === undefined) return true
  const numbers: unknown[] = [log.min, log.end, log.kept, ...log.terms.flat()]
  return numbers.every((one) => Number.isSafeInteger(one) && Number(one) >= 0)
}

/** Returns why two nodes cannot belong to the same group; null when they can. */
export function mismatchOf(
  own: Omit<NodeGreeting, 'nonce'>,
  other: NodeGreeting,
): { code: string; message: string } | null {
  const about = `${other.id} of Raft group ${other.group}`
  if (other.version !== own.version) {
    const message = `${about} uses version ${other.version} of the Raft protocol, but ${own.id} uses version ${own.version}`
    return { code: 'RAFT_VERSION_MISMATCH', message }
  }
  if (other.group !== own.group) {
    const message = `${about} connected to a member of Raft group ${own.group}: dLegerGroup must be the same on all members`
    return { code: 'RAFT_GROUP_MISMATCH', message }
  }
  if (other.cluster !== undefined && other.cluster !== own.cluster) {
    const message = `${about} belongs to cluster ${other.cluster}, but ${own.id} belongs to ${own.cluster}: check the addresses in dLegerPeers; brokerClusterName must be the same on all members`
    return { code: 'RAFT_CLUSTER_MISMATCH', message }
  }
  if (other.name !== undefined && other.name !== own.name) {
    const message = `${about} has the broker name ${other.name}, but ${own.id} has ${own.name}: check the addresses in dLegerPeers; brokerName must be the same on all members`
    return { code: 'RAFT_NAME_MISMATCH', message }
  }
  if (own.witness !== undefined && (other.controlRevision ?? 0) < WITNESS_REVISION) {
    const message = `${own.id} is a witness, which the version of ${about} does not support: upgrade all data members first`
    return { code: 'RAFT_VERSION_MISMATCH', message }
  }
  if (other.fileSize === own.fileSize || (own.witness ?? other.witness) !== undefined) return null
  const message = `${about} has commit log files of ${other.fileSize} bytes, but ${own.id} uses ${own.fileSize}: mappedFileSizeCommitLog must be the same on all members`
  return { code: 'RAFT_FILE_SIZE_MISMATCH', message }
}

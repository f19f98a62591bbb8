import {
  ApogeeRequestCode,
  CopyRangeResponseHeader,
  encodeHeader,
  HOLDING_TOPICS,
  ListWaitingRequestHeader,
  ListWaitingResponseHeader,
  QueryMessageRequestHeader,
  QueryMessageResponseHeader,
  RECORD_BLANK_MIN_SIZE,
  RequestCode,
  ResponseCode,
  ViewMessageRequestHeader,
} from '@apogee/protocol'
import {
  Action,
  type Answer,
  type Caller,
  type Handler,
  handler,
  needs,
  type Request,
  refuse,
  success,
} from '@apogee/remoting'
import { type KeyQueryResult, ReadFor } from '@apogee/store'
import type { BrokerConfig } from '../config/broker-config.ts'
import type { Role } from '../config/role.ts'
import type { RehearsalHosts } from '../delivery/rehearsal-hosts.ts'
import { listWaiting } from '../lag/waiting-list.ts'
import {
  findWaiting,
  type WaitingMessagesDeps,
  waitingOf,
  waitingRecord,
} from '../lag/waiting-messages.ts'
import { readMessage } from '../redelivery/read-message.ts'
import type { ReplicaState } from '../replication/replica-state.ts'
import { type SiteFile, sharedEndOf } from '../replication/standby/site-state.ts'
import { realTopicOf } from '../rights/source-topics.ts'
import { firstDenied, refusalOfStored } from '../rights/stored-rights.ts'

export interface QueryMessageDeps extends WaitingMessagesDeps {
  siteFile: Pick<SiteFile, 'state'>
  replicaState: Pick<ReplicaState, 'promotedAt'>
  config: BrokerConfig
  rehearsalHosts: RehearsalHosts | null
  role: Role
  stats: { readonly duplicates: ReadonlyMap<number, number> }
}

/** Limits of an answer in messages (Java: maxMsgsNumBatch) and in bytes; the newest messages come first. */
const MESSAGES_MAX = 64
const BYTES_MAX = 8 * 1024 * 1024
/** Extension field of lookups by unique key (Java: MixAll.UNIQUE_MSG_QUERY_FLAG). */
const UNIQUE_KEY_QUERY = '_UNIQUE_KEY_QUERY'
/** Index type of lookups by tag (Java: MessageConst.INDEX_TAG_TYPE). */
const BY_TAG = 'T'

/** QUERY_MESSAGE (12), VIEW_MESSAGE_BY_ID (33), LIST_WAITING_MESSAGES; Java: QueryMessageProcessor. */
export function queryMessageHandlers(deps: QueryMessageDeps): Handler[] {
  return [
    handler({
      code: RequestCode.QUERY_MESSAGE,
      lane: 'admin',
      access: [needs.topic(Action.Sub | Action.Get, 'topic')],
      header: QueryMessageRequestHeader,
      handle: (request) => (request.header.heldOnly ? queryHeld : queryMessage)(deps, request),
    }),
    handler({
      code: RequestCode.VIEW_MESSAGE_BY_ID,
      lane: 'admin',
      access: [needs.optionalTopic(Action.Get, 'topic'), needs.inHandler('Topic', Action.Get)],
      header: ViewMessageRequestHeader,
      handle: (request) => viewMessage(deps, request),
    }),
    handler({
      code: ApogeeRequestCode.LIST_WAITING_MESSAGES,
      lane: 'admin',
      access: [needs.topic(Action.Sub | Action.Get, 'topic')],
      header: ListWaitingRequestHeader,
      handle: ({ caller, header }) =>
        waitingMessages(deps, caller, header.topic, header.belowOffset),
    }),
  ]
}

async function waitingMessages(
  deps: QueryMessageDeps,
  caller: Caller,
  topic: string,
  belowOffset: number | null,
): Promise<Answer> {
  if (!deps.role.isMaster) {
    return refuse(
      ResponseCode.SERVICE_NOT_AVAILABLE,
      'pending messages can be queried only on a master',
    )
  }
  const below = belowOffset ?? Number.POSITIVE_INFINITY
  const { records, restBelowOffset } = await listWaiting(deps, topic, below)
  const fields = encodeHeader(ListWaitingResponseHeader, { restBelowOffset })
  const body = Buffer.concat(records)
  deps.rehearsalHosts?.replace(body)
  const denied = firstDenied(caller, topic, body, Action.Sub | Action.Get)
  return denied?.refusal ?? { code: ResponseCode.SUCCESS, fields, body }
}

async function viewMessage(
  deps: QueryMessageDeps,
  { caller, header }: Request<ViewMessageRequestHeader>,
): Promise<Answer> {
  const { store } = deps
  const { asWaiting, copyEnd, differentSize, isForCopy, offset } = header
  if (copyEnd !== null) {
    const sharedEnd = header.mayHaveDiverged === true ? deps.replicaState.promotedAt : copyEnd
    return caller.superRefusal() ?? (await copyRange(deps, offset, copyEnd, sharedEnd))
  }
  // Replicas that compare their logs send this field. It can make the broker replace a record.
  const forbidden = differentSize === null ? null : caller.superRefusal()
  if (forbidden !== null) return forbidden
  const record = await (differentSize === null
    ? store.readRecord(
        offset,
        0,
        isForCopy === true,
        isForCopy === true ? ReadFor.repair : ReadFor.idQuery,
      )
    : store.readRecordAnew(offset, differentSize))
  if (record === null) {
    return refuse(ResponseCode.SYSTEM_ERROR, `can not find message by the offset, ${offset}`)
  }
  // Only a comparison gets an end-of-file marker.
  if (record.length === RECORD_BLANK_MIN_SIZE) return success(record)
  const refusal = refusalOfStored(store, caller, readMessage(record), Action.Get)
  if (refusal !== null) return refusal
  const waiting = asWaiting === true ? await waitingOf(deps, record) : null
  const body = waiting === null ? record : waitingRecord(store, waiting)
  if (differentSize === null && isForCopy !== true) deps.rehearsalHosts?.replace(body)
  const answer = success(body)
  const count = deps.stats.duplicates.get(offset)
  return count ? { ...answer, fields: new Map([['duplicates', String(count)]]) } : answer
}

/** Answers a replica that is repairing a range of its log. The two logs may differ from `sharedEnd` on. */
async function copyRange(
  { siteFile, store }: QueryMessageDeps,
  from: number,
  to: number,
  sharedEnd: number,
): Promise<Answer> {
  if (from < 0 || to <= from) {
    return refuse(ResponseCode.SYSTEM_ERROR, `copyEnd ${to} must be above the offset ${from}`)
  }
  const end = sharedEndOf(siteFile.state, Math.min(to, sharedEnd))
  try {
    const piece = await store.readPiece(from, end)
    const fields = encodeHeader(CopyRangeResponseHeader, {
      copyFrom: piece.from < end ? piece.from : to,
      ...(piece.from > from && store.isRepairPending(from, piece.from) && { isPending: true }),
    })
    return { code: ResponseCode.SUCCESS, fields, body: Buffer.from(piece.bytes) }
  } catch (error) {
    const remark = `the commit log cannot be read now: ${(error as Error).message}`
    return refuse(ResponseCode.SERVICE_NOT_AVAILABLE, remark)
  }
}

async function queryMessage(
  deps: QueryMessageDeps,
  request: Request<QueryMessageRequestHeader>,
): Promise<Answer> {
  const { topic, key, maxNum, beginTimestamp, endTimestamp, indexType } = request.header
  const isUnique = request.fields.get(UNIQUE_KEY_QUERY) === 'true'
  const wanted = isUnique ? deps.config.values.defaultQueryMaxNum : maxNum
  const count = Math.max(1, Math.min(wanted, MESSAGES_MAX))
  const below = request.header.belowOffset ?? Number.POSITIVE_INFINITY
  const found =
    indexType === BY_TAG && !isUnique
      ? await deps.store.queryByTag(topic, key, count, beginTimestamp, endTimestamp, below)
      : await byKey(deps, request.header, count, below)
  const taken = firstOf(found.records)
  const lastTaken = taken.length < found.records.length ? readMessage(taken.at(-1)!) : null
  const fields = encodeHeader(QueryMessageResponseHeader, {
    indexLastUpdateTimestamp: found.lastUpdateTimestamp,
    indexLastUpdatePhyoffset: found.lastUpdatePhysicalOffset,
    restBelowOffset: lastTaken?.physicalOffset ?? found.restBelowOffset,
  })
  if (found.records.length === 0) {
    const remark = 'can not find message, maybe time range not correct'
    return { code: ResponseCode.QUERY_NOT_FOUND, remark, fields }
  }
  const body = Buffer.concat(taken)
  deps.rehearsalHosts?.replace(body)
  const denied = firstDenied(request.caller, topic, body, Action.Sub | Action.Get)
  return denied?.refusal ?? { code: ResponseCode.SUCCESS, fields, body }
}

/** Finds the messages of a topic with a key, and those that still wait for the topic, newest first. */
async function byKey(
  deps: QueryMessageDeps,
  header: QueryMessageRequestHeader,
  count: number,
  belowOffset: number,
): Promise<KeyQueryResult> {
  const { beginTimestamp: beginMs, endTimestamp: endMs, key, topic } = header
  const withTransactions = header.withTransactions === true
  // The waiting messages are searched first. A message that is delivered in between is then found twice, and not never.
  const query = { topic, key, count, beginMs, endMs, belowOffset, withTransactions }
  const { found, isGivenUp } = await findWaiting(deps, query)
  const stored = await deps.store.queryByKey(topic, key, count, beginMs, endMs, belowOffset)
  if (found.length === 0 && !isGivenUp) return stored
  const all = [
    ...stored.records.map((record) => ({ record, at: readMessage(record)!.physicalOffset })),
    ...found
      // Older ones belong to the next answer.
      .filter(({ message }) => message.physicalOffset >= stored.restBelowOffset)
      .map((one) => ({ record: waitingRecord(deps.store, one), at: one.message.physicalOffset })),
  ]
  const page = all.sort((a, b) => b.at - a.at).slice(0, count)
  const rest = stored.restBelowOffset === 0 && isGivenUp ? -1 : stored.restBelowOffset
  const restBelowOffset = page.length === count ? page.at(-1)!.at : rest
  return { ...stored, records: page.map(({ record }) => record), restBelowOffset }
}

/** Finds a topic's newest records with a key in the topics for delayed and transactional messages. */
async function queryHeld(
  { deleted, rehearsalHosts, store, transactions }: QueryMessageDeps,
  { caller, header: { endTimestamp, key, topic } }: Request<QueryMessageRequestHeader>,
): Promise<Answer> {
  const held: Buffer[] = []
  const rolledBack: number[] = []
  for (const place of HOLDING_TOPICS.toReversed()) {
    const { records } = await store.queryByKey(place, key, MESSAGES_MAX, 0, endTimestamp)
    for (const record of records) {
      const message = readMessage(record)!
      if (realTopicOf(message) !== topic) continue
      if (message.physicalOffset >= (deleted.endOf(topic) ?? 0)) held.push(record)
      if (await transactions.isRolledBack(message)) rolledBack.push(message.physicalOffset)
    }
  }
  const fields = new Map([['rolledBack', rolledBack.join() || 'none']])
  const body = Buffer.concat(firstOf(held))
  rehearsalHosts?.replace(body)
  const denied = firstDenied(caller, topic, body, Action.Sub | Action.Get)
  return denied?.refusal ?? { code: ResponseCode.SUCCESS, fields, body }
}

function firstOf(records: readonly Buffer[]): Buffer[] {
  const taken: Buffer[] = []
  let bytes = 0
  for (const record of records) {
    bytes += record.length
    if (taken.length > 0 && bytes > BYTES_MAX) break
    taken.push(record)
  }
  return taken
}

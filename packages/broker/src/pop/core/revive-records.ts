import { type CheckPoint, type Lease, type OrderLock, POINT_MESSAGES_MAX } from './check-point.ts'

// The records of a revive topic. Their bodies are JSON with short names, in the order of fastjson:
//
//   tag ck     {"bm":0,"bn":"broker-a","c":"group","d":[0,1],"it":60000,"n":2,"pt":…,"q":0,"ro":0,"so":7,"t":"orders"}
//   tag ack    {"ao":8,"bn":"broker-a","c":"group","pt":…,"q":0,"so":7,"t":"orders"}
//   tag bAck   the same with "aol":[7,8]; "ao" is then −1
//
// so start offset, pt pop time, it invisible time, n number of messages, d their offsets counted from so, bm bits of
// those that are done, ao and aol acknowledged offsets, bn broker, c group, t topic, q queue, ro unused. Since 5.5,
// "sp":true says that the messages come again without counting as one more attempt. Java: PopCheckPoint, AckMsg,
// BatchAckMsg. A `ck` without messages says that the group goes on at `so`; Apache's broker skips it. With "sp" it
// follows a fence, and serves only brokers that read no fences.
//
// After a change of the invisible time, Apogee adds the time at which the consumer got the message ("rt"), and "f":true
// if the consumer has failed. Both serve only figures, and other brokers skip them.
//
// A check point is written again when messages of it are leased, with the consumer ("lc"), the bits of the messages
// ("lb") and the longest time of the lease ("lm"). Other brokers skip these, and deliver the messages again after "it".
//
// An `order` is a `ck` for messages that were received in order. It also has the id of the request ("a"), how often each
// message has failed before ("oc"; −1 for one that the consumer has not got), and the times at which the messages become
// visible again ("ot").
//
// The body of a `copy` is no JSON, but the whole record of a message in flight whose file is about to be deleted. The next
// `ck` of that message has the offsets of such copies in the log ("cp"), by the places of the messages, and 0 for none.

export const CK_TAG = 'ck'
export const ACK_TAG = 'ack'
export const BATCH_ACK_TAG = 'bAck'
/** Only Apogee writes and reads this tag: Apache's broker keeps the locks of ordered consumption in a file. */
export const ORDER_TAG = 'order'
/** Apache's broker and earlier versions skip records with this tag. */
export const COPY_TAG = 'copy'

export interface OrderFields {
  readonly attemptId: string
  /** By the places of the messages. */
  readonly times: readonly number[]
  readonly visibleAtMs: readonly number[]
}

/** The content of a record of a revive topic. */
export type ReviveRecord =
  | {
      readonly kind: 'point'
      readonly topic: string
      readonly group: string
      readonly queueId: number
      readonly startOffset: number
      readonly popTime: number
      readonly invisibleMs: number
      readonly offsets: readonly number[]
      readonly done: number
      readonly isSuspended: boolean
      /** See CheckPoint.receivedMs and CheckPoint.isFailed. */
      readonly receivedMs?: number
      readonly isFailed?: boolean
      readonly lease?: Lease
      /** See CheckPoint.copies. */
      readonly copies?: ReadonlyMap<number, number>
      /** Null when the messages were not received in order. */
      readonly order: OrderFields | null
    }
  | {
      readonly kind: 'ack'
      readonly topic: string
      readonly group: string
      readonly queueId: number
      readonly startOffset: number
      readonly popTime: number
      readonly offsets: readonly number[]
    }

export function checkPointText(point: CheckPoint, brokerName: string): string {
  const { copies, invisibleMs, isSuspended, offsets, popTime, queue, startOffset } = point
  let diffs = ''
  for (const offset of offsets) diffs += `${diffs === '' ? '' : ','}${offset - startOffset}`
  const names = `"bn":${JSON.stringify(brokerName)},"c":${JSON.stringify(queue.group)}`
  const place = `"q":${queue.queueId},"ro":0,"so":${startOffset}${isSuspended ? ',"sp":true' : ''},"t":${JSON.stringify(queue.topic)}`
  const positions = copies && offsets.map((one) => copies.get(one) ?? 0).join(',')
  const copied = positions === null ? '' : `"cp":[${positions}],`
  const failed = point.isFailed ? '"f":true,' : ''
  const received = point.receivedMs === popTime ? '' : `"rt":${point.receivedMs},`
  return `{"bm":${point.done},${names},${failed}${received}${copied}"d":[${diffs}],"it":${invisibleMs},${leaseText(point)}"n":${offsets.length},"pt":${popTime},${place}}`
}

function leaseText({ lease }: CheckPoint): string {
  if (lease === null) return ''
  return `"lb":${lease.bits},"lc":${JSON.stringify(lease.clientId)},"lm":${lease.maxMs},`
}

/** The text of an `order`. `wallAheadMs`: the difference of the wall clock to the monotonic clock. */
export function orderText(lock: OrderLock, brokerName: string, wallAheadMs: number): string {
  const { attemptId, point, times, visibleMs } = lock
  const counts = point.offsets.map((offset) => times.get(offset) ?? 0)
  const visible = visibleMs.map((ms) => Math.round(ms + wallAheadMs))
  const order = `"a":${JSON.stringify(attemptId)},"oc":[${counts.join(',')}],"ot":[${visible.join(',')}]`
  return `{${order},${checkPointText(point, brokerName).slice(1)}`
}

/** The text of an `ack` for one offset, else of a `bAck`. */
export function ackText(point: CheckPoint, offsets: readonly number[], brokerName: string): string {
  const { popTime, queue, startOffset } = point
  const what = offsets.length === 1 ? `"ao":${offsets[0]}` : `"ao":-1,"aol":[${offsets.join(',')}]`
  const names = `"bn":${JSON.stringify(brokerName)},"c":${JSON.stringify(queue.group)}`
  return `{${what},${names},"pt":${popTime},"q":${queue.queueId},"so":${startOffset},"t":${JSON.stringify(queue.topic)}}`
}

/** Reads the body of a record; null when it is not one of a revive topic. */
export function readReviveRecord(body: string): ReviveRecord | null {
  let json: Record<string, unknown>
  try {
    json = JSON.parse(body) as Record<string, unknown>
  } catch {
    return null
  }
  if (typeof json !== 'object' || json === null) return null
  const place = {
    topic: textOf(json['t'] ?? json['topic']),
    group: textOf(json['c'] ?? json['consumerGroup']),
    queueId: nonNegativeIntOf(json['q'] ?? json['queueId']),
    startOffset: nonNegativeIntOf(json['so'] ?? json['startOffset']),
    popTime: nonNegativeIntOf(json['pt'] ?? json['popTime']),
  }
  const { group, popTime, queueId, startOffset, topic } = place
  if (topic === '' || group === '' || Math.min(queueId, startOffset, popTime) < 0) return null
  if (json['it'] === undefined) {
    const one = nonNegativeIntOf(json['ao'] ?? json['ackOffset'])
    const several = json['aol'] ?? json['ackOffsetList']
    const offsets = Array.isArray(several) ? several.map(nonNegativeIntOf) : [one]
    return offsets.some((offset) => offset < 0) ? null : { kind: 'ack', ...place, offsets }
  }
  const count = nonNegativeIntOf(json['n'])
  // Clients may send to the revive topic, too, so the number can be anything.
  if (count > POINT_MESSAGES_MAX) return null
  const diffs =
    Array.isArray(json['d']) && json['d'].length > 0 ? json['d'].map(nonNegativeIntOf) : null
  // Old records have no list: their messages follow each other.
  const offsets = (diffs ?? Array.from({ length: Math.max(0, count) }, (_, i) => i)).map(
    (diff) => startOffset + diff,
  )
  const invisibleMs = nonNegativeIntOf(json['it'])
  if (invisibleMs < 0 || offsets.length > POINT_MESSAGES_MAX) return null
  const done = Number(json['bm'] ?? 0) | 0
  const isSuspended = json['sp'] === true
  const extras = { order: orderOf(json), ...copiesOf(json['cp'], offsets), ...changeOf(json) }
  return {
    kind: 'point',
    ...place,
    invisibleMs,
    offsets,
    done,
    isSuspended,
    ...extras,
    ...leaseOf(json),
  }
}

function changeOf(json: Record<string, unknown>): { receivedMs?: number; isFailed?: boolean } {
  const receivedMs = nonNegativeIntOf(json['rt'])
  return receivedMs < 0 ? {} : { receivedMs, isFailed: json['f'] === true }
}

function leaseOf(json: Record<string, unknown>): { lease?: Lease } {
  const clientId = textOf(json['lc'])
  if (clientId === '') return {}
  return { lease: { clientId, bits: Number(json['lb']) | 0, maxMs: nonNegativeIntOf(json['lm']) } }
}

function copiesOf(places: unknown, offsets: readonly number[]): { copies?: Map<number, number> } {
  if (!Array.isArray(places)) return {}
  const entries = offsets.map((offset, index) => [offset, nonNegativeIntOf(places[index])] as const)
  return { copies: new Map(entries.filter(([, position]) => position > 0)) }
}

function orderOf(json: Record<string, unknown>): OrderFields | null {
  const { a: attemptId, oc: times, ot: visibleAtMs } = json
  if (!Array.isArray(times) || !Array.isArray(visibleAtMs)) return null
  return {
    attemptId: textOf(attemptId),
    times: times.map(nonNegativeIntOf),
    visibleAtMs: visibleAtMs.map(nonNegativeIntOf),
  }
}

function textOf(value: unknown): string {
  return typeof value === 'string' ? value : ''
}

/** A whole number that is not negative; −1 for everything else. */
function nonNegativeIntOf(value: unknown): number {
  return Number.isSafeInteger(value) && (value as number) >= 0 ? (value as number) : -1
}

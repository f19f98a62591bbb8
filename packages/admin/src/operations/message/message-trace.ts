// The trace topic holds what clients have recorded about messages: contexts, separated by \x02. The fields of a context are
// separated by \x01. The first field tells the kind of the context (Java: TraceDataEncoder).
//
//   Pub            time region group topic msgId tags keys storeHost bodyLength costMs msgType
//                  [offsetMsgId] success [client]
//   SubBefore      time region group requestId msgId retryTimes keys
//   SubAfter       requestId msgId costMs success keys [contextCode] [time group]
//   EndTransaction time region group topic msgId tags keys storeHost msgType transactionId state fromCheck
//   Recall         time region group topic msgId success

type TraceType = 'Pub' | 'SubBefore' | 'SubAfter' | 'EndTransaction' | 'Recall'

/** A record of a client about a message. Members that its kind does not have are null. */
export interface TraceRecord {
  readonly type: TraceType
  readonly msgId: string
  /** Wall clock of the client, milliseconds; null in old SubAfter records. */
  readonly atMs: number | null
  readonly group: string | null
  readonly topic: string | null
  readonly tags: string | null
  readonly keys: string | null
  /** How long the send or the handler took, milliseconds. */
  readonly costMs: number | null
  readonly isSuccess: boolean | null
  readonly storeHost: string | null
  readonly clientHost: string | null
  readonly retryTimes: number | null
  /** Pairs SubBefore with SubAfter. */
  readonly requestId: string | null
  /** The state of a transaction: COMMIT_MESSAGE, ROLLBACK_MESSAGE, UNKNOW. */
  readonly transactionState: string | null
}

const FIELD = '\x01'
const CONTEXT = '\x02'

/** Parses the body of a trace message. Contexts of unknown kinds and incomplete ones are left out. */
export function parseTraces(text: string): TraceRecord[] {
  const records: TraceRecord[] = []
  for (const context of text.split(CONTEXT)) {
    const record = context === '' ? null : parseTrace(context.split(FIELD))
    if (record !== null) records.push(record)
  }
  return records
}

/**
 * Returns the records of one message, oldest first. Older clients, such as Java 4.7, record the end of consumption without
 * a time or group, so these come from the start with the same request id. Records that still have no time come last.
 */
export function orderTraces(records: readonly TraceRecord[]): TraceRecord[] {
  const starts = records.filter(({ type }) => type === 'SubBefore')
  const startOf = new Map(starts.map((start) => [start.requestId, start]))
  const completed = records.map((record) => {
    const start = record.type === 'SubAfter' ? startOf.get(record.requestId) : undefined
    if (start === undefined) return record
    const endMs = start.atMs === null ? null : start.atMs + (record.costMs ?? 0)
    return { ...record, atMs: record.atMs ?? endMs, group: record.group ?? start.group }
  })
  const timeOf = ({ atMs }: TraceRecord): number => atMs ?? Number.MAX_SAFE_INTEGER
  const rankOf = ({ type }: TraceRecord): number => (type === 'SubAfter' ? 1 : 0)
  return completed.sort((a, b) => timeOf(a) - timeOf(b) || rankOf(a) - rankOf(b))
}

const NOTHING = {
  atMs: null,
  group: null,
  topic: null,
  tags: null,
  keys: null,
  costMs: null,
  isSuccess: null,
  storeHost: null,
  clientHost: null,
  retryTimes: null,
  requestId: null,
  transactionState: null,
}

function parseTrace(line: readonly string[]): TraceRecord | null {
  const at = (index: number): string => line[index] ?? ''
  switch (at(0)) {
    case 'Pub':
      return line.length < 13 ? null : parsePublished(line)
    case 'SubBefore':
      return line.length < 8
        ? null
        : {
            ...NOTHING,
            type: 'SubBefore',
            msgId: at(5),
            atMs: numberOf(at(1)),
            group: at(3),
            requestId: at(4),
            retryTimes: numberOf(at(6)),
            // Java's client writes `null` when a message has no keys.
            keys: at(7) === 'null' ? '' : at(7),
          }
    case 'SubAfter':
      return line.length < 6 ? null : parseConsumed(line)
    case 'EndTransaction':
      return line.length < 13
        ? null
        : {
            ...NOTHING,
            type: 'EndTransaction',
            ...common(line),
            tags: at(6),
            keys: at(7),
            storeHost: at(8),
            transactionState: at(11),
          }
    case 'Recall':
      return line.length < 7
        ? null
        : { ...NOTHING, type: 'Recall', ...common(line), isSuccess: at(6) === 'true' }
    default:
      return null
  }
}

function parsePublished(line: readonly string[]): TraceRecord {
  const at = (index: number): string => line[index] ?? ''
  // Old clients leave out the offset id, so the result is one field earlier.
  const isOld = line.length === 13
  return {
    ...NOTHING,
    type: 'Pub',
    ...common(line),
    tags: at(6),
    keys: at(7),
    storeHost: at(8),
    costMs: numberOf(at(10)),
    isSuccess: at(isOld ? 12 : 13) === 'true',
    clientHost: line[14] ?? null,
  }
}

function parseConsumed(line: readonly string[]): TraceRecord {
  const at = (index: number): string => line[index] ?? ''
  const isDated = line.length >= 9
  return {
    ...NOTHING,
    type: 'SubAfter',
    requestId: at(1),
    msgId: at(2),
    costMs: numberOf(at(3)),
    isSuccess: at(4) === 'true',
    keys: at(5),
    atMs: isDated ? numberOf(at(7)) : null,
    group: isDated ? at(8) : null,
  }
}

function common(line: readonly string[]): Pick<TraceRecord, 'atMs' | 'group' | 'topic' | 'msgId'> {
  return {
    atMs: numberOf(line[1] ?? ''),
    group: line[3] ?? '',
    topic: line[4] ?? '',
    msgId: line[5] ?? '',
  }
}

function numberOf(text: string): number | null {
  const value = Number(text)
  return text !== '' && Number.isSafeInteger(value) ? value : null
}

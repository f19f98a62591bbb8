import { insertBounded, readInt32, readInt64 } from '@apogee/base'
import {
  MessageSysFlag,
  RECORD_BLANK_MIN_SIZE,
  RECORD_BORN_HOST,
  RECORD_QUEUE_OFFSET,
  RECORD_SYS_FLAG,
  RecordView,
  recordCrcHolds,
} from '@apogee/protocol'
import { judgeRecord, type LogReplication, lastHead } from '@apogee/store'

/**
 * Size of the beginning of a record that tells it from all others: it reaches from the record's size to the time
 * and the host at which the record was stored.
 */
export const PRINT_SIZE = 80
/** The store host follows an IPv4 born host and the store time. Only hole records have none. */
const STORE_HOST_AT = RECORD_BORN_HOST + 16
/** The first read of a search for a record. Each further one is twice as large, up to WINDOW_SIZE_MAX. */
const WINDOW_SIZE = 128 * 1024
const WINDOW_SIZE_MAX = 1 << 20
const LONG_SEARCHES_MAX = 32
/** A record is searched for in this many bytes: more than the largest one has. */
const SEARCH_BYTES = 64 << 20

/** A record of a log, with the bytes that tell it from all others. */
export interface LogRecord {
  readonly offset: number
  /** The first PRINT_SIZE bytes of the record, hex. */
  readonly bytes: string
}

/** Finds single records of a log, by which two nodes compare their logs. */
export class LogRecords {
  private readonly log: LogReplication
  private readonly view = new RecordView()
  private readonly termBelow: ((offset: number) => number) | undefined
  /** Among large records, a search can outlast a handshake. The next handshake must then use its result. */
  private readonly longSearches = new Map<string, Promise<LogRecord | undefined>>()

  /** `termBelow` returns the Raft term of the bytes that end at an offset. Without it, no search is reused. */
  constructor(log: LogReplication, termBelow?: (offset: number) => number) {
    this.log = log
    this.termBelow = termBelow
  }

  /** Returns what tells the record with these bytes from all others. */
  static printOf(offset: number, record: Buffer): LogRecord {
    return { offset, bytes: record.toString('hex', 0, PRINT_SIZE) }
  }

  /** Returns the record that begins at `offset`; null: the log does not have its bytes. */
  async at(offset: number): Promise<LogRecord | null> {
    const bytes = await this.read(offset, PRINT_SIZE)
    return bytes.length < PRINT_SIZE ? null : { offset, bytes: bytes.toString('hex') }
  }

  /**
   * Whether a record of another log is in this one, too. Null: this log does not have its offset (any more), or one of the
   * logs has a hole there, or this one has known damage there.
   */
  async has(record: LogRecord | undefined): Promise<boolean | null> {
    if (record === undefined || record.offset < this.log.minOffset) return null
    const own = await this.at(record.offset)
    if (own === null) return null
    if (own.bytes === record.bytes) return true
    if (this.log.isDamaged?.(record.offset, record.offset + PRINT_SIZE) === true) return null
    const around = await this.before(record.offset + PRINT_SIZE, this.log.minOffset)
    return [record, around].some((one) => holeEndOf(one) > record.offset) ? null : false
  }

  /**
   * Whether this log has another record than `record` at its place only because one of the two is damaged. To be called
   * when the records before them are the same. Hosts and times may be unchecked, so records that differ in a single byte
   * count as one record: two messages that were stored at different times differ in more.
   */
  async isDamage(record: LogRecord): Promise<boolean> {
    const own = await this.at(record.offset)
    if (own !== null && countDifferent(own.bytes, record.bytes) <= 1) return true
    return !(await this.isIntact(record.offset))
  }

  /** Whether a record, or the blank end of a file, stands at `offset`, and its sizes and its checksum are right. */
  private async isIntact(offset: number): Promise<boolean> {
    const { log, view } = this
    const rules = { fileSize: log.fileSize, holds: log.holds?.bind(log) ?? recordCrcHolds }
    const ofHead = judgeRecord(rules, offset, view, await this.read(offset, RECORD_BLANK_MIN_SIZE))
    if (ofHead !== 'short' || view.totalSize <= 0) return ofHead === 'padding'
    return judgeRecord(rules, offset, view, await this.read(offset, view.totalSize)) === 'intact'
  }

  /**
   * Returns the last record that begins at `min` or above, has its first PRINT_SIZE bytes below `end`, and is not damaged;
   * undefined: none was found.
   */
  async before(end: number, min: number): Promise<LogRecord | undefined> {
    if (this.termBelow === undefined) return await this.search(end, min)
    const key = `${min} ${end} ${this.termBelow(end)} ${this.log.repairedBytes}`
    const known = await this.longSearches.get(key)
    if (known !== undefined && (await this.at(known.offset))?.bytes === known.bytes) return known
    const search = this.search(end, min)
    const found = await insertBounded(this.longSearches, key, search, LONG_SEARCHES_MAX)
    if (found === undefined || end - found.offset <= WINDOW_SIZE) this.longSearches.delete(key)
    return found
  }

  private async search(end: number, min: number): Promise<LogRecord | undefined> {
    const { fileSize } = this.log
    let windowSize = WINDOW_SIZE
    const lowest = Math.max(min, end - SEARCH_BYTES)
    for (let to = end; to - PRINT_SIZE >= lowest; ) {
      const fileStart = to - 1 - ((to - 1) % fileSize)
      const from = Math.max(lowest, fileStart, to - windowSize)
      const window = await this.read(from, to - from)
      const place = lastHead(window, from, window.length - PRINT_SIZE)
      if (place >= 0) {
        const offset = from + place
        const bytes = window.toString('hex', place, place + PRINT_SIZE)
        if (await this.isIntact(offset)) return { offset, bytes }
        to = offset + PRINT_SIZE - 1
      } else {
        // A record may begin in this window and end in the one above.
        to = from === fileStart || from === lowest ? from : from + PRINT_SIZE - 1
        windowSize = Math.min(2 * windowSize, WINDOW_SIZE_MAX)
      }
    }
    return undefined
  }

  /** Resolves to the bytes at `offset`, and to fewer than `length` when the log or the file has no more. */
  private async read(offset: number, length: number): Promise<Buffer> {
    const into = Buffer.allocUnsafe(length)
    for (let done = 0; ; ) {
      const bytesRead = await new Promise<number>((resolve) => {
        this.log.read(offset + done, into, done, length - done, (error, size) => {
          resolve(error === null ? size : 0)
        })
      })
      done += bytesRead
      if (bytesRead === 0 || done === length) return into.subarray(0, done)
    }
  }
}

/** Returns the end of the part that a hole record stands for (see LogHoles), and −1 for every other record. */
function holeEndOf(record: LogRecord | undefined): number {
  const head = Buffer.from(record?.bytes ?? '', 'hex')
  if (head.length < PRINT_SIZE) return -1
  const isHole =
    readInt32(head, RECORD_SYS_FLAG) === MessageSysFlag.TRANSACTION_PREPARED &&
    readInt64(head, STORE_HOST_AT) === 0
  return isHole ? readInt64(head, RECORD_QUEUE_OFFSET) : -1
}

/** Returns how many bytes differ in two texts of hex digits. */
function countDifferent(a: string, b: string): number {
  const [first, second] = [Buffer.from(a, 'hex'), Buffer.from(b, 'hex')]
  return first.filter((byte, place) => byte !== second[place]).length
}

import { createHash, hash } from 'node:crypto'
import { compareText, javaHash } from '@apogee/base'
import type { UserTable } from '../user-table.ts'
import { encodeRecord, type UserRecord } from './user-document.ts'

/** The names are spread over this many buckets. Two servers send each other only the buckets whose digests differ. */
export const BUCKETS = 256
/** A page ends with the record that reaches this size. */
const PAGE_BYTES: number = 1024 * 1024
/** Length of the digest of a record or a bucket, in hexadecimal digits. */
const DIGEST_DIGITS = 24

/** Records in the order of their names. */
export interface Page {
  readonly records: UserRecord[]
  /** The name behind which the next page begins; null on the last page. */
  readonly next: string | null
}

export function bucketOf(name: string): number {
  return javaHash(name) & (BUCKETS - 1)
}

/** The records of a table as they are stored and sent, and their digests. A change costs only the encoding of its user. */
export class UserRecords {
  private readonly table: UserTable
  private readonly records = new Map<string, UserRecord>()
  /** The exclusive or of the digests of the records in each bucket. */
  private readonly buckets = new Array<bigint>(BUCKETS).fill(0n)
  /** Names whose records are out of date. */
  private readonly stale: Set<string>
  private bytes = 0
  private whole: string | null = null
  private shown: string | null = null

  constructor(table: UserTable) {
    this.table = table
    this.stale = new Set(table.names())
    table.onChange((names) => {
      for (const name of names) this.stale.add(name)
      this.whole = null
      this.shown = null
    })
  }

  /** The size of all records. */
  get totalBytes(): number {
    this.update()
    return this.bytes
  }

  /** Equal for equal tables. It depends on passwords, so it is only sent encrypted. */
  get digest(): string {
    this.whole ??= hash('sha256', this.bucketDigests().join())
    return this.whole
  }

  /** A digest for operators. It covers the time at which a password was set, but not the password. */
  get shownDigest(): string {
    if (this.shown !== null) return this.shown
    const sum = createHash('sha256')
    for (const name of [...this.table.names()].sort(compareText)) {
      sum.update(this.table.deletedRecordOf(name) ?? this.withoutPasswords(name))
    }
    this.shown = sum.digest('hex').slice(0, 16)
    return this.shown
  }

  bucketDigests(): string[] {
    this.update()
    return this.buckets.map((digest) => digest.toString(16))
  }

  /** Returns the record of a name; null when the table knows nothing of it. */
  recordOf(name: string): Buffer | null {
    this.update()
    const record = this.records.get(name) ?? null
    return typeof record === 'string' ? Buffer.from(record) : record
  }

  all(): UserRecord[] {
    this.update()
    return [...this.records.values()]
  }

  /** Returns the first records of these buckets whose names come behind `after`. A user is never split between pages. */
  page(buckets: readonly number[], after: string): Page {
    this.update()
    const wanted = new Set(buckets)
    const names = [...this.records.keys()]
      .filter((name) => wanted.has(bucketOf(name)) && compareText(name, after) > 0)
      .sort(compareText)
    const records: UserRecord[] = []
    for (let size = 0; size < PAGE_BYTES && records.length < names.length; ) {
      const record = this.records.get(names[records.length]!)!
      records.push(record)
      size += Buffer.byteLength(record)
    }
    return { records, next: records.length < names.length ? names[records.length - 1]! : null }
  }

  private encode(name: string): Buffer | undefined {
    const registers = this.table.registersOf(name)
    return registers.length === 0 ? undefined : Buffer.from(encodeRecord(registers))
  }

  private withoutPasswords(name: string): string {
    const registers = this.table.registersOf(name)
    return encodeRecord(registers.map((it) => (it.key === 'passwords' ? { ...it, value: [] } : it)))
  }

  private update(): void {
    for (const name of this.stale) {
      const old = this.records.get(name)
      const fresh = this.table.deletedRecordOf(name) ?? this.encode(name)
      if (fresh === undefined) this.records.delete(name)
      else this.records.set(name, fresh)
      this.buckets[bucketOf(name)]! ^= digestOf(old) ^ digestOf(fresh)
      this.bytes += Buffer.byteLength(fresh ?? '') - Buffer.byteLength(old ?? '')
    }
    this.stale.clear()
  }
}

function digestOf(record: UserRecord | undefined): bigint {
  return record === undefined ? 0n : BigInt(`0x${hash('sha256', record).slice(0, DIGEST_DIGITS)}`)
}

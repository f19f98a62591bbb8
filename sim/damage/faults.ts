// Chooses and damages a file. The choice knows only the directory listing, so a new kind of file is included at once.

import { Prng } from '@apogee/base'
import { RecordView, recordCrcHolds, trailerHolds } from '@apogee/protocol'
import { judgeRecord } from '@apogee/store'
import { LOG_FOLDER, logOffsetOf, type StoredRecord } from './log-records.ts'
import type { DamageKind, Fault } from './plan.ts'
import type { Files, Member } from './site.ts'

const SECTOR_BYTES = 512
const DRAWS_MAX = 100
/** The relative chances of the entries in the root of a store. Each other file or folder has 1. */
const WEIGHTS: Readonly<Record<string, number>> = {
  commitlog: 7,
  consumequeue: 6,
  config: 7,
  raft: 2,
}
/** These can be rebuilt from the member's own log. */
const DERIVED = /^(?:consumequeue|index)\//
/** This proves that records were written with trailers. It also needs the evidence of a crash or a clean stop. */
const TRAILER_EVIDENCE = 'apogee.checked'
const CRASH_EVIDENCE: readonly string[] = ['abort', 'lock']
const STOP_EVIDENCE: readonly string[] = ['apogee.checkpoint']

/** The content of every file at some time. */
export type Version = ReadonlyMap<string, Buffer>

export function versionOf(files: Files): Version {
  return new Map(files.list().map((path) => [path, files.read(path)]))
}

interface Change {
  readonly path: string
  /** Null deletes the file. */
  readonly bytes: Buffer | null
  /** The affected positions of the file. */
  readonly from: number
  readonly to: number
}

/** Damages files so that every record and table keeps an intact copy, if there are replicas. */
export class Saboteur {
  /** A line for each damage. */
  readonly history: string[] = []
  /** The kind of each damage, and the entry of the store's root that it has hit. */
  readonly kinds: string[] = []
  /** False if the members were stopped cleanly, or will be. */
  isAfterCrash = true
  private readonly records: readonly StoredRecord[]
  private readonly earlier: ReadonlyMap<Member, readonly Version[]>
  private readonly logDamage: { member: Member; from: number; to: number }[] = []
  private readonly applied: (Change & { member: Member })[] = []
  /** The only member whose tables and state may be damaged. */
  private stateVictim: Member | null = null

  constructor(records: readonly StoredRecord[], earlier: ReadonlyMap<Member, readonly Version[]>) {
    this.records = records
    this.earlier = earlier
  }

  /** Returns false if the member has no file that this fault may damage. */
  damage(member: Member, { kind, prefix = '', seed }: Fault): boolean {
    const prng = new Prng(seed)
    const aimsAtFileEnd = kind === 'sector' && seed % 4 === 0
    if (aimsAtFileEnd && this.damageFileEnd(member, prng)) return true
    const paths = member.files.list().filter((path) => path.startsWith(prefix))
    for (let draws = 0; draws < DRAWS_MAX; draws++) {
      const path = drawPath(prng, paths)
      const old = pick(prng, this.earlier.get(member)!).get(path)
      const change = drawChange(prng, kind, { path, bytes: member.files.read(path), old })
      if (change === null || !this.reserve(member, change)) continue
      this.apply(member, kind, change)
      return true
    }
    return false
  }

  /** Deletes a file in the root of a store, or all files of a folder there. */
  deleteEntry(member: Member, entry: string): void {
    for (const path of member.files.list().filter((one) => rootOf(one) === entry)) {
      this.applied.push({ member, path, bytes: null, from: 0, to: 0 })
      member.files.remove(path)
    }
    this.history.push(`delete ${entry} on ${member.name}`)
  }

  /** Flips the same bit of a record on all these members. */
  damageEverywhere(members: readonly Member[], { seed }: Fault): void {
    const prng = new Prng(seed)
    const { bytes: record, path, position } = pick(prng, this.records)
    const from = position + drawPosition(prng, record)
    const mask = 1 << prng.below(8)
    for (const member of members) {
      const bytes = member.files.read(path)
      bytes[from]! ^= mask
      this.apply(member, 'bit', { path, bytes, from, to: from + 1 })
    }
  }

  /** Overwrites bytes around the newest end-of-file marker. Replicas compare them, but a uniform draw rarely hits them. */
  private damageFileEnd(member: Member, prng: Prng): boolean {
    const last = this.records.findLast(({ path }) => path !== this.records.at(-1)?.path)
    if (last === undefined || !member.files.list().includes(last.path)) return false
    const { path } = last
    const bytes = member.files.read(path)
    const from = last.position + last.bytes.length + pick(prng, [-16, 0, 4, 8])
    const to = Math.min(from + SECTOR_BYTES, bytes.length)
    const change = { path, bytes, from, to }
    if (from >= to) return false
    bytes.fill(prng.chance(0.5) ? 0 : prng.below(256), from, to)
    if (!this.reserve(member, change)) return false
    this.apply(member, 'sector', change)
    return true
  }

  private apply(member: Member, kind: DamageKind, change: Change): void {
    const { files, name } = member
    const { bytes, from, path, to } = change
    this.applied.push({ ...change, member })
    if (bytes === null) files.remove(path)
    else files.overwrite(path, bytes)
    this.history.push(`${kind} ${path} [${from}, ${to}) on ${name}`)
    this.kinds.push(kind, rootOf(path))
  }

  /**
   * Without TRAILER_EVIDENCE, a record with damage outside its body looks like one that Apache's broker has written. This
   * is a documented limit, so a member does not get both faults.
   */
  private isUndetectable(member: Member, change: Change): boolean {
    const all = [...this.applied.filter((one) => one.member === member), change]
    const evidence = [TRAILER_EVIDENCE, ...(this.isAfterCrash ? CRASH_EVIDENCE : STOP_EVIDENCE)]
    const isEvidence = ({ path }: Change): boolean => evidence.includes(path)
    return all.some(isEvidence) && all.some(failsOnlyTrailer)
  }

  private reserve(member: Member, change: Change): boolean {
    const { path } = change
    if (DERIVED.test(path)) return true
    if (this.isUndetectable(member, change)) return false
    if (!path.startsWith(LOG_FOLDER)) {
      this.stateVictim ??= member
      return this.stateVictim === member
    }
    let from = logOffsetOf(path) + change.from
    let to = logOffsetOf(path) + change.to
    for (const { bytes, logOffset } of this.records) {
      if (logOffset >= to || logOffset + bytes.length <= from) continue
      from = Math.min(from, logOffset)
      to = Math.max(to, logOffset + bytes.length)
    }
    if (this.logDamage.some((one) => one.member !== member && one.from < to && from < one.to))
      return false
    this.logDamage.push({ member, from, to })
    return true
  }
}

/** Whether the change leaves a record whose damage only its trailer reveals. */
function failsOnlyTrailer({ bytes, from, path, to }: Change): boolean {
  if (bytes === null || !path.startsWith(LOG_FOLDER) || to - from > SECTOR_BYTES) return false
  const rules = { fileSize: bytes.length, holds: recordCrcHolds }
  const [start, view] = [logOffsetOf(path), new RecordView()]
  for (let at = 0; at < to; at++) {
    const seemsIntact = judgeRecord(rules, start + at, view, bytes, at) === 'intact'
    if (seemsIntact && !trailerHolds(bytes, at, at + view.totalSize)) return true
  }
  return false
}

function drawPath(prng: Prng, paths: readonly string[]): string {
  const roots = [...new Set(paths.map(rootOf))]
  const root = pick(
    prng,
    roots.flatMap((name) => Array<string>(WEIGHTS[name] ?? 1).fill(name)),
  )
  const inRoot = paths.filter((path) => rootOf(path) === root)
  const path = pick(prng, inRoot)
  // A second draw halves the share of the copies, which are rarely read.
  return path.endsWith('.bak') ? pick(prng, inRoot) : path
}

function drawChange(
  prng: Prng,
  kind: DamageKind,
  { bytes, old, path }: { path: string; bytes: Buffer; old: Buffer | undefined },
): Change | null {
  const { length } = bytes
  if (kind === 'delete') return { path, bytes: null, from: 0, to: length }
  if (kind === 'revert') {
    if (old === undefined || old.equals(bytes)) return null
    const from = Math.max(
      0,
      bytes.findIndex((byte, at) => byte !== old[at]),
    )
    return { path, bytes: old, from, to: length }
  }
  if (length === 0) return null
  const at = drawPosition(prng, bytes)
  if (kind === 'truncate') {
    const from = prng.chance(0.2) ? 0 : at
    return { path, bytes: bytes.subarray(0, from), from, to: length }
  }
  if (kind === 'bit') {
    bytes[at]! ^= 1 << prng.below(8)
    return { path, bytes, from: at, to: at + 1 }
  }
  const from = at - (at % SECTOR_BYTES)
  const to = Math.min(from + SECTOR_BYTES, length)
  const isZeroed = prng.chance(0.5)
  for (let index = from; index < to; index++) bytes[index] = isZeroed ? 0 : prng.below(256)
  return { path, bytes, from, to }
}

/** Draws any position, but mostly one at or shortly before a byte that is not zero. */
function drawPosition(prng: Prng, bytes: Buffer): number {
  const used: number[] = []
  for (let at = 0; at < bytes.length; at++) if (bytes[at] !== 0) used.push(at)
  if (used.length === 0 || prng.chance(0.1)) return prng.below(bytes.length)
  return Math.max(0, pick(prng, used) - prng.below(8))
}

function rootOf(path: string): string {
  return path.split('/')[0]!
}

function pick<T>(prng: Prng, items: readonly T[]): T {
  return items[prng.below(items.length)]!
}

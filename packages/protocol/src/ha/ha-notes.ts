import { type Decoded, Malformed } from '@apogee/base'

// The payloads of STORE and VERDICT frames. They are JSON objects, so that a later version can add members.

export const HA_NOTE_MAX = 4096

/** The offset of a HELLO whose sender understands STORE and VERDICT frames. Earlier versions send 0, and ignore it. */
export const HA_WITH_NOTES = 1

/** The content of a STORE frame: the store behind one side of a connection. */
export interface HaStoreNote {
  readonly storeId: string
  /** Null while the store belongs to no replica set. */
  readonly replicaSetId: string | null
  /** host:port of the broker's main port, where its tables are; empty when it is not known. */
  readonly address: string
  /** Whether this side is a master that copies from a slave whose log continues its own. */
  readonly takesBack: boolean
  /** This side's retention has deleted the log below this offset. Absent if nothing was deleted, or if not reported. */
  readonly expiredBelow?: number
  /** The points at which this side's log continues after a loss, each as offset, wall time, and 1 for a fork. */
  readonly losses?: readonly HaLoss[]
  /** The newest damaged ranges of this side's log that it sends as hole records, each as start, end and store time. */
  readonly holes?: readonly (readonly [from: number, to: number, storeMs: number])[]
  /** The parts of the log that consumers may have skipped because no broker had them, each as start and end. */
  readonly skipped?: readonly (readonly [from: number, to: number])[]
}

export type HaLoss = readonly [position: number, atMs: number, isFork: number]

/** The end of a log, from an offset on. */
export interface HaLogPart {
  readonly from: number
  readonly end: number
  /** The messages in [from, countedTo). A long part is counted in several steps. */
  readonly messages: number
  readonly countedTo: number
  /** Store times of the first and the last counted message, ms; 0 without messages. */
  readonly firstMs: number
  readonly lastMs: number
}

/**
 * The content of a VERDICT frame. A slave that cannot follow tells why, and the master answers with the same `kind` and
 * its own part.
 *
 * - `ahead`: the slave's log continues the master's.
 * - `diverged`: the logs are the same up to the start of `part`, and differ from there on.
 * - `unrelated`: the logs have no common part, so that `part` is the whole log.
 */
export interface HaVerdict {
  readonly kind: 'ahead' | 'diverged' | 'unrelated'
  readonly part: HaLogPart
}

const ID = /^[0-9a-f]{24}$/
const KINDS: readonly unknown[] = ['ahead', 'diverged', 'unrelated']

export function encodeHaNote(note: HaStoreNote | HaVerdict): Buffer {
  return Buffer.from(JSON.stringify(note))
}

export function decodeHaStoreNote(payload: Buffer): Decoded<HaStoreNote> {
  const {
    address,
    expiredBelow,
    holes,
    losses,
    replicaSetId = null,
    skipped,
    storeId,
    takesBack,
  } = membersOf(payload.toString())
  if (!isId(storeId) || (replicaSetId !== null && !isId(replicaSetId))) return malformed('STORE')
  const main = typeof address === 'string' ? address : ''
  const note = { storeId, replicaSetId, address: main, takesBack: takesBack === true }
  return {
    ...note,
    ...(isOffset(expiredBelow) && { expiredBelow }),
    ...(Array.isArray(losses) && { losses: losses.filter(isTriple) }),
    ...(Array.isArray(holes) && { holes: holes.filter(isTriple) }),
    ...(Array.isArray(skipped) && { skipped: skipped.filter(isPair) }),
  }
}

export function decodeHaVerdict(payload: Buffer): Decoded<HaVerdict> {
  const { kind, part: members } = membersOf(payload.toString())
  const part = decodeHaLogPart(members)
  if (!KINDS.includes(kind) || part === null) return malformed('VERDICT')
  return { kind: kind as HaVerdict['kind'], part }
}

/** Returns null when a value from JSON is no HaLogPart. */
export function decodeHaLogPart(members: unknown): HaLogPart | null {
  const { from, end, messages, countedTo, firstMs, lastMs } = (members ?? {}) as HaLogPart
  const part = { from, end, messages, countedTo, firstMs, lastMs }
  const isPart = Object.values(part).every(isOffset)
  return isPart && end >= from ? part : null
}

/** Returns no members for anything but a JSON object, so that the caller finds the required ones missing. */
export function membersOf(json: string): Record<string, unknown> {
  try {
    return Object(JSON.parse(json)) as Record<string, unknown>
  } catch {
    return {}
  }
}

function isPair(value: unknown): value is readonly [number, number] {
  return Array.isArray(value) && value.length === 2 && value.every(isOffset)
}

function isTriple(value: unknown): value is readonly [number, number, number] {
  return Array.isArray(value) && value.length === 3 && value.every(isOffset)
}

function isOffset(value: unknown): value is number {
  return Number.isSafeInteger(value) && (value as number) >= 0
}

function isId(value: unknown): value is string {
  return typeof value === 'string' && ID.test(value)
}

function malformed(frame: string): Malformed {
  return new Malformed('HA_FRAME_MALFORMED', `invalid ${frame} payload`)
}

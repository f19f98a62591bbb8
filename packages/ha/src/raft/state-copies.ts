// The three files of a node's state. Save number n goes to raft/state-(n mod 2), and at the same time to apogee.raft beside
// that folder, which earlier versions ignore. A crash can tear both, and leaves save n − 1 in the other state file. Damage
// to either of them, or to the whole folder, leaves save n.
//
//     {"number":7,"isMirrored":true,"state":{…}}
//     3735928559                                      CRC-32 of the first line
import type { Disk } from '@apogee/env'
import { decodeJsonLine, encodeJsonLine, readAt } from '@apogee/store'

/** The name of the mirror in the root of a store. */
export const RAFT_STATE_MIRROR = 'apogee.raft'

interface FileCheck {
  readonly file: string
  /** `unchecked`: a crash may have torn the file. */
  readonly result: 'intact' | 'unchecked' | 'damaged'
  /** Set for a damaged file. */
  readonly reason?: string
  /** Whether the node recovers its state without the other members. */
  readonly isRestorable?: boolean
}

export interface SavedState<State> {
  readonly number: number
  /** Absent in the files of earlier versions. */
  readonly isMirrored?: boolean
  readonly state: State
}

export interface StateCopy<State> {
  readonly path: string
  readonly exists: boolean
  /** Null if the file is missing or invalid. */
  readonly saved: SavedState<State> | null
}

/** state-0, state-1 and the mirror. */
export type StateCopies<State> = readonly [StateCopy<State>, StateCopy<State>, StateCopy<State>]

export function statePath(folder: string, number: number): string {
  return `${folder}/state-${number % 2}`
}

export function mirrorPath(folder: string): string {
  return `${folder.slice(0, folder.lastIndexOf('/'))}/${RAFT_STATE_MIRROR}`
}

export function encodeState(number: number, state: object): Buffer {
  return encodeJsonLine({ number, isMirrored: true, state }, 'decimal')
}

/** An unreadable file counts as invalid. Throws its DiskError if no other file is valid. */
export function readCopies<State>(folder: string, disk: Disk): StateCopies<State> {
  const errors: unknown[] = []
  const copyAt = (path: string): StateCopy<State> => {
    if (!disk.exists(path)) return { path, exists: false, saved: null }
    try {
      return { path, exists: true, saved: readSaved(path, disk) }
    } catch (error) {
      errors.push(error)
      return { path, exists: true, saved: null }
    }
  }
  const copies = [
    copyAt(statePath(folder, 0)),
    copyAt(statePath(folder, 1)),
    copyAt(mirrorPath(folder)),
  ] as const
  // One unreadable file cannot hide the latest state, unless an earlier version has written it.
  const isSafe = errors.length === 1 && newestOf(copies)?.isMirrored === true
  if (errors.length > 0 && !isSafe) throw errors[0]
  return copies
}

function readSaved<State>(path: string, disk: Disk): SavedState<State> | null {
  return decodeJsonLine(readAt(disk, path, 0), 'decimal') as SavedState<State> | null
}

export function newestOf<State>(copies: StateCopies<State>): SavedState<State> | null {
  const [first, second, { saved: mirror }] = copies
  const own = (first.saved?.number ?? 0) > (second.saved?.number ?? 0) ? first.saved : second.saved
  if (own === null || mirror === null) return own ?? mirror
  return mirror.number > own.number && !isLeftOver(mirror, own) ? mirror : own
}

/**
 * Whether an earlier version has run since the mirror was written. It counts from a lower number after the folder was lost
 * or restored. Starts only rise, so a state with a later start cannot be a predecessor of the mirror.
 */
function isLeftOver(mirror: SavedState<unknown>, own: SavedState<unknown>): boolean {
  if (own.isMirrored === true) return false
  const [mirrored, found] = [mirror.state, own.state] as [Lineage, Lineage]
  const startOf = ({ starts }: Lineage): number => starts?.at(-1) ?? 0
  return found.store !== mirrored.store || startOf(found) > startOf(mirrored)
}

interface Lineage {
  readonly store?: number
  readonly starts?: readonly number[]
}

/** Returns the files that lack what save `number` has left in them. `isMirrored`: whether that save wrote the mirror. */
export function outdatedOf(
  copies: StateCopies<unknown>,
  { isMirrored, number }: Omit<SavedState<unknown>, 'state'>,
): string[] {
  const expected = [number - (number % 2), number - ((number + 1) % 2), isMirrored ? number : 0]
  const isOutdated = ({ exists, saved }: StateCopy<unknown>, at: number): boolean =>
    saved === null ? exists || expected[at]! > 0 : saved.number < expected[at]!
  return copies.filter(isOutdated).map(({ path }) => path)
}

/**
 * Whether the node may have forgotten votes or acknowledgements. After a crash, one invalid state file and the mirror are a
 * torn write of a state that nobody has relied on.
 */
export function mayLackLatest(copies: StateCopies<unknown>, wasStoppedCleanly: boolean): boolean {
  const [first, second, mirror] = copies
  const newest = newestOf(copies)
  const outdated = outdatedOf(copies, newest ?? { number: 0 })
  const damaged = [first, second].filter(({ path }) => outdated.includes(path))
  // The log may have been reverted together with the folder.
  if (damaged.length === 2 && damaged.every(({ saved }) => saved !== null)) return true
  if (mirror.saved !== null && mirror.saved.number === newest?.number) return false
  return damaged.length > (wasStoppedCleanly ? 0 : 1)
}

/** Checks the state files of a stopped node. Returns nothing for a store that was never in a Raft group. */
export function checkRaftState(
  folder: string,
  disk: Disk,
  wasStoppedCleanly: boolean,
): FileCheck[] {
  try {
    const copies = readCopies(folder, disk)
    const damaged = outdatedOf(copies, newestOf(copies) ?? { number: 0 })
    const isTorn = !wasStoppedCleanly && damaged.length > 0 && mayBeTorn(copies, damaged)
    const isRestorable = !mayLackLatest(copies, wasStoppedCleanly)
    return copies.flatMap(({ exists, path: file }): FileCheck[] => {
      if (!damaged.includes(file)) return exists ? [{ file, result: 'intact' }] : []
      const reason = exists ? 'the file is invalid or outdated' : 'the file is missing'
      return [
        isTorn ? { file, result: 'unchecked' } : { file, result: 'damaged', reason, isRestorable },
      ]
    })
  } catch (error) {
    return [{ file: folder, result: 'damaged', reason: (error as Error).message }]
  }
}

/** One interrupted save affects the mirror and one state file at most. */
function mayBeTorn([first, second]: StateCopies<unknown>, damaged: readonly string[]): boolean {
  return !damaged.includes(first.path) || !damaged.includes(second.path)
}

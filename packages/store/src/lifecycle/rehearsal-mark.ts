import { ApogeeError } from '@apogee/base'
import { asPromise, type Disk, type DiskChange } from '@apogee/env'
import { readWhole } from '../config-file/read-config.ts'
import { folderSync } from '../folders.ts'

/** The file in the root of a store that is a copy for a rehearsal, and must never join the source's cluster. */
export const REHEARSAL_MARK = 'apogee.rehearsal'

export interface RehearsalMark {
  /** The source of the copy, for display: a broker or a directory. */
  readonly source: string
  /** The copy has everything that the source had stored at this time. */
  readonly copiedAtMs: number
  /** Settings of the source that the data depends on. They are the defaults of a broker on this store. */
  readonly settings: Readonly<Record<string, string>>
}

/** Writes and syncs the mark. Call it before the store can be opened. Rejects with a DiskError. */
export function writeRehearsalMark(disk: Disk, root: string, mark: RehearsalMark): Promise<void> {
  const chunks = [Buffer.from(`${JSON.stringify(mark, null, '\t')}\n`)]
  const write: DiskChange = { kind: 'replace', path: `${root}/${REHEARSAL_MARK}`, chunks }
  return asPromise((done) => disk.apply([write, folderSync(root)], done))
}

/** Returns null if the store has no mark. Throws REHEARSAL_MARK_DAMAGED or a DiskError. */
export function readRehearsalMark(disk: Disk, root: string): RehearsalMark | null {
  const path = `${root}/${REHEARSAL_MARK}`
  if (!disk.exists(path)) return null
  const text = readWhole(disk, path, { readOnly: true })?.toString() ?? ''
  try {
    const { copiedAtMs, settings, source } = JSON.parse(text) as RehearsalMark
    const hasStrings = [source, ...Object.values(settings)].every((one) => typeof one === 'string')
    if (hasStrings && Number.isSafeInteger(copiedAtMs)) return { source, copiedAtMs, settings }
    throw new TypeError('a field has the wrong type')
  } catch (cause) {
    const message = `${path} is damaged: delete this rehearsal store, and restore or convert it again`
    throw new ApogeeError('REHEARSAL_MARK_DAMAGED', message, { cause })
  }
}

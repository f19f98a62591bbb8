import type { Disk } from '@apogee/env'
import { SmallFile } from '../checkpoint/small-file.ts'
import { findDamagedIndexFiles } from '../index-file/check-closed-index.ts'
import { isIndexName } from '../index-file/file-name.ts'
import { readIndexSums, sumsPathOf } from '../index-file/index-sums.ts'
import { fileSizeOf, type IndexSizes } from '../index-file/layout.ts'
import type { IndexFlaw } from '../index-file/verify-index-file.ts'
import { messageStoreDefaults } from '../options.ts'
import type { Findings } from './findings.ts'

export interface IndexCheckJob {
  readonly disk: Disk
  readonly root: string
  /** The values of maxHashSlotNum and maxIndexNum, if they are known. */
  readonly indexSlots?: number | undefined
  readonly indexEntries?: number | undefined
  readonly signal?: AbortSignal
}

const PROBLEMS: Record<IndexFlaw, string> = {
  missing: 'is missing',
  truncated: 'is truncated',
  unreadable: 'cannot be read',
  header: 'has a damaged header',
  entries: 'has damaged entries',
  slots: 'has damaged hash slots',
}

/** Checks the key index of a log that starts at `logStart`. Rejects with a DiskError or the reason of the signal. */
export async function checkIndex(
  job: IndexCheckJob,
  logStart: number,
  findings: Findings,
): Promise<void> {
  const { disk, root, signal } = job
  const folder = `${root}/index`
  const saved = savedSizes(disk, sumsPathOf(folder), findings)
  const slots = job.indexSlots ?? saved?.slots ?? messageStoreDefaults.indexSlots
  const entries = job.indexEntries ?? saved?.entries ?? messageStoreDefaults.indexEntries
  const names = disk.list(folder).filter(isIndexName)
  const fits = (name: string): boolean =>
    disk.stat(`${folder}/${name}`)?.size === fileSizeOf({ slots, entries })
  const isKnown = (saved ?? job.indexSlots ?? job.indexEntries) !== undefined
  if (!isKnown && names.length > 0 && !names.some(fits)) {
    findings.note(
      'the key index was not checked, because its files do not have the default size: they are truncated, or need --config',
    )
    return
  }
  const pace = (): Promise<boolean> => Promise.resolve(signal?.aborted !== true)
  const options = { root, indexSlots: slots, indexEntries: entries }
  for (const { file, flaw } of await findDamagedIndexFiles(disk, options, logStart, pace)) {
    findings.add({ kind: 'index', file, problem: PROBLEMS[flaw], repair: 'start' })
  }
  signal?.throwIfAborted()
}

/** Returns the sizes in the list of index files, unless that is absent or damaged. */
function savedSizes(disk: Disk, file: string, findings: Findings): IndexSizes | undefined {
  if (!disk.exists(file)) return undefined
  const head = new SmallFile(file, 0, disk).read(64).toString('latin1')
  const [, slots, entries] = /"slots":(\d+),"entries":(\d+)/.exec(head) ?? []
  const sizes = { slots: Number(slots), entries: Number(entries) }
  if (readIndexSums(disk, file, sizes) !== null) return sizes
  findings.add({ kind: 'index', file, problem: 'does not match its checksum', repair: 'start' })
  return undefined
}

import type { Disk } from '@apogee/env'
import { ApogeeCheckpoint } from '../checkpoint/apogee-checkpoint.ts'
import { Checkpoint } from '../checkpoint/checkpoint.ts'
import { SmallFile } from '../checkpoint/small-file.ts'
import type { MessageStoreOptions } from '../options.ts'
import { isIndexName } from './file-name.ts'
import { headerFlawOf } from './index-load.ts'
import { headerOf, readIndexSums, sumsPathOf } from './index-sums.ts'
import { HEADER_SIZE, IndexHeader } from './layout.ts'
import { type IndexFlaw, type Pace, verifyIndexFile } from './verify-index-file.ts'

export interface IndexFileDamage {
  readonly file: string
  readonly flaw: IndexFlaw
}

/**
 * Returns the damaged and missing index files of a stopped store whose log starts at `logStart`. Changes nothing. Files of
 * Apache's broker and of earlier versions have no checksum, so only their chains and slots are checked, and only after a
 * clean stop. Rejects with a DiskError.
 */
export async function findDamagedIndexFiles(
  disk: Disk,
  options: Pick<MessageStoreOptions, 'indexEntries' | 'indexSlots' | 'root'>,
  logStart: number,
  pace: Pace = () => Promise.resolve(true),
): Promise<IndexFileDamage[]> {
  const { root } = options
  const folder = `${root}/index`
  const sizes = { slots: options.indexSlots, entries: options.indexEntries }
  const checkpoint = new Checkpoint(`${root}/checkpoint`, disk)
  checkpoint.load()
  const own = new ApogeeCheckpoint(`${root}/apogee.checkpoint`, disk).load(checkpoint)
  const crashed = disk.exists(`${root}/abort`)
  const listed = (own?.files && readIndexSums(disk, sumsPathOf(folder), sizes)) ?? []
  const names = new Set(crashed ? [] : disk.list(folder).filter(isIndexName))
  for (const one of listed)
    if (headerOf(one, sizes).endPhysicalOffset >= logStart) names.add(one.name)
  const damaged: IndexFileDamage[] = []
  for (const name of [...names].sort()) {
    const path = `${folder}/${name}`
    const saved = listed.find((one) => one.name === name)
    const bytes = new SmallFile(path, 0, disk).read(HEADER_SIZE)
    const header = new IndexHeader()
    const isHeaderRight = header.read(bytes, sizes) && headerFlawOf(bytes, saved, sizes) === null
    if (!isHeaderRight && disk.exists(path)) {
      damaged.push({ file: path, flaw: 'header' })
      continue
    }
    // A crash can leave a file whose first flush has not ended.
    if (saved === undefined && header.indexCount <= 1) continue
    const count = (saved === undefined ? header : headerOf(saved, sizes)).indexCount
    const countNow = (): number => (crashed ? sizes.entries : header.indexCount)
    const expected = { from: count, sum: 0, ...saved, path, sizes, count, countNow }
    const result = await verifyIndexFile(disk, expected, pace)
    if (result === null) break
    if (typeof result === 'string') damaged.push({ file: path, flaw: result })
  }
  return damaged
}

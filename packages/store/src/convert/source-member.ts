// DLedger keeps two property files in dledger-ID/. It renames each to NAME.bak while it writes a new one.
//   checkpoint    committedIndex and endIndex, written every three seconds
//   currterm      currTerm and voteLeader
import { ApogeeError } from '@apogee/base'
import type { Disk } from '@apogee/env'
import type { Source } from './conversion.ts'
import { readIfPresent } from './source-files.ts'

/** Returns the index of an entry that no leader will replace. Throws CONVERT_SOURCE_NOT_FOUND. */
export function committedIndexOf(disk: Disk, source: Source): number {
  const index = savedIndexOf(disk, source)
  if (index !== null) return index
  const text = `no committedIndex in ${pathOf(source, 'checkpoint')}: check storePathRootDir and dLegerSelfId, or wait until the broker has started`
  throw new ApogeeError('CONVERT_SOURCE_NOT_FOUND', text)
}

/** Like `committedIndexOf`, but returns null without a checkpoint. */
export function savedIndexOf(disk: Disk, source: Source): number | null {
  const index = /^committedIndex=(-?\d+)/m.exec(textOf(disk, source, 'checkpoint'))?.[1]
  return index === undefined ? null : Number(index)
}

/** Returns the member's last term, and its vote in that term or an empty string. */
export function lastVoteOf(disk: Disk, source: Source): { term: number; vote: string } {
  const text = textOf(disk, source, 'currterm')
  const term = Number(/^currTerm=(\d+)/m.exec(text)?.[1] ?? 0)
  return { term, vote: /^voteLeader=(\S+)/m.exec(text)?.[1] ?? '' }
}

function textOf(disk: Disk, source: Source, name: string): string {
  const path = pathOf(source, name)
  return String(readIfPresent(disk, path) ?? readIfPresent(disk, `${path}.bak`) ?? '')
}

function pathOf({ root, selfId }: Source, name: string): string {
  return `${root}/dledger-${selfId}/${name}`
}

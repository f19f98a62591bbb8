// The directory diverged/, which keeps the parts that were removed from the log.
//
//   <offset>-<ms>-kept.log   may have acknowledged messages; see standby/saved-tails.ts
//   <offset>-<ms>-file.log   is a whole file of the log that recovery has set aside
//   <offset>-<ms>.log        has none, and is deleted when newer ones exceed the limits
import type { Logger } from '@apogee/base'
import type { Env } from '@apogee/env'

const FILES_MAX = 16
const BYTES_MAX = 2 ** 31

const folderOf = (root: string): string => `${root}/diverged`

export function savedPartPath(
  root: string,
  from: number,
  isPermanent: boolean,
  wallMs: number,
): string {
  return `${folderOf(root)}/${from}-${wallMs}${isPermanent ? '-kept' : ''}.log`
}

/** Removes the oldest files beyond the limits above, but never `keep` or the newest ones. Throws a DiskError. */
export function pruneDivergedTails(
  root: string,
  { disk, log }: Pick<Env, 'disk'> & { log: Logger },
  keep?: string,
): void {
  const kept = disk
    .list(folderOf(root))
    .map((name) => ({
      path: `${folderOf(root)}/${name}`,
      atMs: Number(/-(\d+)\.log$/.exec(name)?.[1]),
    }))
    .filter(({ atMs }) => Number.isFinite(atMs))
    .sort((a, b) => b.atMs - a.atMs)
  let bytes = 0
  for (const [place, { atMs, path }] of kept.entries()) {
    bytes += disk.stat(path)?.size ?? 0
    const isNewest = path === keep || atMs === kept[0]!.atMs
    if (isNewest || (place < FILES_MAX && bytes <= BYTES_MAX)) continue
    disk.remove(path)
    log.warn(
      { event: 'diverged_tail_removed', path },
      'The diverged/ directory exceeds its limit; an old truncated part of the commit log was deleted',
    )
  }
}

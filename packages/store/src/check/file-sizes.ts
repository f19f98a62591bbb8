import type { Disk } from '@apogee/env'
import { isFileName } from '../consume-queue/layout.ts'

/** The number of folders that are looked at. All files of one kind have the same size. */
const FOLDERS_MAX = 200

/**
 * Derives the size of the files in `folders`, which are named after their first byte, although some may be truncated or
 * missing. The candidates are the files' sizes and the distances between their names. The most frequent one that fits
 * all names wins, and the larger of two equally frequent ones, unless it is only a distance.
 */
export function inferFileSize(disk: Disk, folders: readonly string[], unit: number): number | null {
  const votes = new Map<number, number>()
  const vote = (size: number, weight: number): void => {
    if (size > 0 && size % unit === 0) votes.set(size, (votes.get(size) ?? 0) + weight)
  }
  const starts: number[] = []
  for (const folder of folders.slice(0, FOLDERS_MAX)) {
    const names = disk.list(folder).filter(isFileName)
    for (const [i, name] of names.entries()) {
      starts.push(Number(name))
      vote(disk.stat(`${folder}/${name}`)?.size ?? 0, 3)
      if (i > 0) vote(Number(name) - Number(names[i - 1]), 2)
    }
  }
  const ranked = [...votes].sort((a, b) => b[1] - a[1] || b[0] - a[0]).map(([size]) => size)
  return ranked.find((size) => starts.every((start) => start % size === 0)) ?? null
}

import { assert } from '@apogee/base'
import type { Disk } from '@apogee/env'

/** Returns a disk that opens every file read-only, so that the store's loaders work on a read-only directory. */
export function readOnlyDisk(disk: Disk): Disk {
  return {
    open: (path) => disk.open(path, { readOnly: true }),
    exists: (path) => disk.exists(path),
    list: (folder) => disk.list(folder),
    stat: (path) => disk.stat(path),
    space: (path) => disk.space(path),
    bootId: () => disk.bootId(),
    fileId: (path) => disk.fileId?.(path) ?? null,
    makeFolder: refuse,
    rename: refuse,
    remove: refuse,
    syncDirectory: refuse,
    writeMany: refuse,
    apply: refuse,
    lock: refuse,
  }
}

function refuse(): never {
  assert(false, 'a check modifies the store')
}

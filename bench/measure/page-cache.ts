// Controls the state of the page cache before a measurement.
import { execFileSync } from 'node:child_process'
import { closeSync, mkdtempSync, openSync, rmSync, writeSync } from 'node:fs'
import { freemem, tmpdir } from 'node:os'
import { join } from 'node:path'

const MIB = Buffer.alloc(2 ** 20)
const EVICT_TIMEOUT_MS = 120_000

/**
 * Writes a file of `sizeGiB` and deletes it, so that the next writes get its pages. A virtual machine gets free memory from
 * its host only at the first access, which can make writes ten times slower. A long-running server reuses pages.
 */
export function primePageCache(sizeGiB: number): void {
  const sizeMiB = Math.min(sizeGiB * 1024, freemem() / 2 / MIB.length)
  const folder = mkdtempSync(join(tmpdir(), 'apogee-bench-pages-'))
  const file = openSync(join(folder, 'pages'), 'w')
  rmSync(folder, { recursive: true })
  try {
    for (let written = 0; written < sizeMiB; written++) writeSync(file, MIB)
  } finally {
    closeSync(file)
  }
}

/** Removes the files below `folder` from the page cache. It syncs them first, because dirty pages cannot be evicted. */
export function evictFromPageCache(folder: string): void {
  const evict = ['dd', 'of={}', 'oflag=nocache', 'conv=nocreat,notrunc,fdatasync', 'count=0']
  const files = [folder, '-ignore_readdir_race', '-type', 'f']
  const args = [...files, '-exec', ...evict, 'status=none', ';']
  execFileSync('find', args, { timeout: EVICT_TIMEOUT_MS })
}

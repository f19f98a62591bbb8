// Gives each measurement the same kind of free memory for its page cache.
import { closeSync, mkdtempSync, openSync, rmSync, writeSync } from 'node:fs'
import { freemem, tmpdir } from 'node:os'
import { join } from 'node:path'

const MIB = Buffer.alloc(2 ** 20)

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

// Windows cannot replace a file while another process has it open. Readers and virus scanners hold files only briefly,
// so a refused rename is retried there.
import { renameSync } from 'node:fs'
import { rename } from 'node:fs/promises'
import { setTimeout as sleep } from 'node:timers/promises'
import { isErrno } from './open-file.ts'

const RETRIES_MAX = 50
const RETRY_MS = 20

/** Throws Node's own error. */
export function renameNow(from: string, to: string): void {
  for (let retries = 0; ; retries++) {
    try {
      return renameSync(from, to)
    } catch (error) {
      if (!mayRetry(error, retries)) throw error
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, RETRY_MS)
    }
  }
}

export async function renameFile(from: string, to: string): Promise<void> {
  for (let retries = 0; ; retries++) {
    try {
      return await rename(from, to)
    } catch (error) {
      if (!mayRetry(error, retries)) throw error
      await sleep(RETRY_MS)
    }
  }
}

function mayRetry(error: unknown, retries: number): boolean {
  if (process.platform !== 'win32' || retries >= RETRIES_MAX) return false
  return isErrno(error, 'EPERM') || isErrno(error, 'EBUSY')
}

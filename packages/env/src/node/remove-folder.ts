// Removes a folder that is empty except for names that `Disk.list` omits. For a mount point, it fails with EBUSY before
// anything is removed.
import { readdirSync, rmdirSync, rmSync } from 'node:fs'
import { readdir, rm, rmdir } from 'node:fs/promises'
import { isForeignName } from '../foreign-names.ts'
import { isErrno } from './open-file.ts'

const WHOLE = { recursive: true, force: true }

export function removeFolderNow(path: string): void {
  try {
    rmdirSync(path)
  } catch (error) {
    if (!isErrno(error, 'ENOTEMPTY') || !readdirSync(path).every(isForeignName)) throw error
    rmSync(path, WHOLE)
  }
}

export async function removeFolder(path: string): Promise<void> {
  try {
    await rmdir(path)
  } catch (error) {
    if (!isErrno(error, 'ENOTEMPTY') || !(await readdir(path)).every(isForeignName)) throw error
    await rm(path, WHOLE)
  }
}

import { ApogeeError } from '@apogee/base'
import type { Clock } from '@apogee/env'
import type { LogFiles } from '../commit-log/log-files.ts'
import { closing, copyRangeNow } from '../file-access.ts'
import { prepareFolders } from '../folders.ts'
import type { LossDeps } from './missing-files.ts'

/**
 * Saves the commit log files with these first offsets in diverged/, before they are truncated, deleted or replaced. The
 * copies stay until an operator deletes them. Throws STORE_CORRUPT or a DiskError.
 */
export function setAside(
  { files, options }: { files: LogFiles; options: { root: string } },
  { clock, disk, log }: LossDeps & { clock: Clock },
  starts: readonly number[],
): void {
  const [folder, nowMs] = [`${options.root}/diverged`, clock.wallMs()]
  prepareFolders(disk, [folder])
  for (const start of starts) {
    const [file, keep] = [files.pathOf(start), `${folder}/${start}-${nowMs}-file.log`]
    const source = disk.open(file, { readOnly: true })
    try {
      const copy = disk.open(keep, { create: true, size: files.fileSize })
      closing(copy, () => copyRangeNow(source, copy, 0, files.fileSize))
    } catch (cause) {
      disk.remove(keep)
      const text = `${file} does not continue the commit log, and could not be saved in ${folder} (${(cause as Error).message}): make room there, or move this file and all later ones elsewhere`
      throw new ApogeeError('STORE_CORRUPT', text, { cause })
    } finally {
      source.close()
    }
    log.warn(
      { event: 'log_file_set_aside', file, keep },
      'A file has records that do not continue the commit log; a copy is saved in diverged/ before they are removed',
    )
  }
  disk.syncDirectory(folder)
}

import { recordCrcHolds } from '@apogee/protocol'
import type { CommitLog } from '../commit-log/commit-log.ts'
import { ConfigFile } from '../config-file/config-file.ts'
import { LogScrub } from '../integrity/log-scrub.ts'
import { Scrub } from '../integrity/scrub.ts'
import type { ReadDeps } from '../read/get-message.ts'
import { LogScan } from '../read/log-scan.ts'
import type { SkippedRanges } from '../recovery/skipped-ranges.ts'
import type { StoredParts } from './store-parts.ts'

interface LogParts {
  log: CommitLog
  readDeps: ReadDeps
  skippedRanges: SkippedRanges
}

/** Creates the parts that find and repair damage in the background. */
export function wireIntegrity({ deps, files, options }: StoredParts, parts: LogParts): Scrub {
  const { clock, log } = deps
  const { readDeps, skippedRanges } = parts
  const whenFree = (task: () => void): void => readDeps.coldReads.run(task)
  const scan = new LogScan({ files, holds: recordCrcHolds, whenFree })
  const end = (): number => Math.min(parts.log.dispatched, parts.log.written)
  const scrubbed = new LogScrub({ files, scan, skippedRanges, log, end })
  const onError = (err: Error): void =>
    log.warn(
      { event: 'scrub_position_failed', err },
      'config/scrub.json is damaged or could not be saved; the scrub may repeat a part of its pass',
    )
  const file = new ConfigFile(`${options.root}/config/scrub.json`, { ...deps, onError })
  return new Scrub({ options, clock, log, scrubbed, file })
}

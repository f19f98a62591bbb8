import { ConfigFile } from '../config-file/config-file.ts'
import type { RecordDispatcher } from '../dispatch/record-dispatcher.ts'
import { LogScrub } from '../integrity/log-scrub.ts'
import { QueueRepairs } from '../integrity/queue-repairs.ts'
import { scrubQueues } from '../integrity/queue-scrub.ts'
import { Scrub } from '../integrity/scrub.ts'
import { UnitAudit } from '../integrity/unit-audit.ts'
import { LogScan } from '../read/log-scan.ts'
import type { RepairQueue } from '../repair/repair-queue.ts'
import { ReadFor } from '../schedule/read-owner.ts'
import type { StoredParts } from './store-parts.ts'

interface LogParts {
  dispatcher: RecordDispatcher
  repairs: RepairQueue
}

/** Creates the parts that find and repair damage in the background. */
export function wireIntegrity(
  stored: StoredParts,
  parts: LogParts,
): { scrub: Scrub; queueRepairs: QueueRepairs } {
  const { checked, damage, deps, files, options, queues, reads } = stored
  const { clock, log } = deps
  const { repairs } = parts
  const { end, newScan } = repairs.deps
  const common = { clock, log, damage, queues, codeOf: parts.dispatcher.unitCode }
  const repairLog = async (from: number, to: number): Promise<boolean> => {
    repairs.report(from, to)
    await repairs.repairAt(from)
    return !repairs.awaitRepair(from, to)
  }
  const awaitsLog = (below: number): boolean => repairs.isOpen && repairs.awaitRepair(0, below)
  const isDamaged = (offset: number): boolean => repairs.overlaps(offset, offset + 1)
  const isLogPending = (from: number, to: number): boolean => repairs.isPending(from, to)
  const ofLog = { awaitsLog, isDamaged, isLogPending, repairLog }
  const queueRepairs = new QueueRepairs({ ...common, ...ofLog, logEnd: end, newScan })
  queues.repairWith(queueRepairs)
  const audit = new UnitAudit(common)
  const scan = new LogScan({ files, holds: checked.learn, turns: { reads, owner: ReadFor.scrub } })
  const scrubbed = new LogScrub({ files, scan, audit, repairs, log, end })
  const onError = (err: Error): void =>
    log.warn(
      { event: 'scrub_position_failed', err },
      'config/scrub.json is damaged or could not be saved; the scrub may repeat a part of its pass',
    )
  const file = new ConfigFile(`${options.root}/config/scrub.json`, { ...deps, onError })
  const scrub = new Scrub({ options, clock, log, scrubbed, file, reads })
  scrub.addCheck(() => scrubSumsFile(stored))
  scrub.addCheck((_pace, limit) => scrubQueues(queues, limit))
  return { scrub, queueRepairs }
}

async function scrubSumsFile({ damage, deps, sumsFile }: StoredParts): Promise<void> {
  if (await sumsFile.verify()) return
  const file = sumsFile.path
  deps.log.warn(
    { event: 'queue_checksums_rewritten', file },
    'The file with the checksums of the consume queues is damaged; the next checkpoint rewrites it',
  )
  damage.found({ kind: 'queue', file })
  damage.repaired({ kind: 'queue', file })
}

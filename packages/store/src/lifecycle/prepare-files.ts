// Runs the steps of `planOpen`. After a crash between two steps, the next start plans the remaining ones from the files.

import { ApogeeError, assert, unreachable } from '@apogee/base'
import { applyNow } from '@apogee/env'
import { readCheckpoints } from '../checkpoint/apogee-checkpoint.ts'
import { logFileName } from '../commit-log/log-files.ts'
import { closing } from '../file-access.ts'
import { folderSync } from '../folders.ts'
import {
  type LogFileDamage,
  type LossDeps,
  logDamagedFiles,
  TEMPORARY_PREFIX,
} from '../recovery/missing-files.ts'
import {
  type AbsentLog,
  type OpenRole,
  type OpenStep,
  planOpen,
  type StoreFacts,
} from '../recovery/plan-open.ts'

export interface PreparedFiles {
  readonly absent: AbsentLog | null
  readonly lostFiles: readonly LogFileDamage[]
}

/** Makes the files of a locked store ready for recovery. Throws the refusal of the plan, or a DiskError. */
export function prepareFiles(facts: StoreFacts, role: OpenRole, deps: LossDeps): PreparedFiles {
  const plan = planOpen(facts, role)
  if (plan.refusal !== null) throw new ApogeeError(plan.refusal.code, plan.refusal.message)
  const { steps } = plan
  for (const step of steps) runStep(step, facts, deps)
  return {
    absent: steps.find((step) => step.kind === 'report_absent')?.absent ?? null,
    lostFiles: steps.find((step) => step.kind === 'report_damage')?.damaged ?? [],
  }
}

function runStep(step: OpenStep, facts: StoreFacts, { beforeLoss, disk, log }: LossDeps): void {
  const { fileSize: size, folder, root } = facts
  const pathOf = (start: number): string => `${folder}/${logFileName(start)}`
  const newPathOf = (start: number): string => {
    assert(!disk.exists(pathOf(start)), 'the plan would overwrite a commit log file', start)
    return pathOf(start)
  }
  switch (step.kind) {
    case 'forget_checkpoint':
      log.warn(
        { event: 'store_restored', root },
        'The commit log and the consume queues are older than the checkpoint, as after a restore; the store continues from their end',
      )
      disk.remove(`${root}/apogee.checkpoint`)
      return disk.syncDirectory(root)
    case 'report_absent': {
      const { absent } = step
      beforeLoss?.([absent])
      return log.error(
        { event: 'log_files_missing', ...absent, files: (absent.to - absent.from) / size },
        'The commit log has no files, and continues after them; unless you have deleted them, stop the broker and mount their volume or put them back',
      )
    }
    case 'report_damage':
      beforeLoss?.(step.damaged)
      return logDamagedFiles(log, step.damaged)
    case 'save_checkpoint': {
      const { checkpoint, sidecar } = readCheckpoints(disk, root)
      const isKept = step.values.flushedThrough >= (facts.own?.flushedThrough ?? Infinity)
      assert(isKept, 'the plan would lower or invent the checkpoint', step.values.flushedThrough)
      return sidecar.saveNow(step.values, checkpoint)
    }
    case 'begin_file': {
      const path = newPathOf(step.start)
      return applyNow(disk, [{ kind: 'replace', path, chunks: [], size }, folderSync(folder)])
    }
    case 'extend_file':
      return closing(disk.open(pathOf(step.start), { size }), (extended) => extended.syncNow())
    case 'recreate_file': {
      // With a rename, a crash leaves no short file.
      const path = `${folder}/${TEMPORARY_PREFIX}${step.start}`
      return applyNow(disk, [
        { kind: 'replace', path, chunks: [], size },
        { kind: 'rename', path, to: newPathOf(step.start) },
        folderSync(folder),
      ])
    }
    default:
      unreachable(step)
  }
}

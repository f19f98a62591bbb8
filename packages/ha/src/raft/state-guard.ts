import type { Logger } from '@apogee/base'
import { DamageReport } from '@apogee/store'
import type { StateFiles } from './state-files.ts'

/** Reports damaged files of a node's state, and rewrites them from memory. */
export class StateGuard {
  private readonly files: StateFiles
  private readonly log: Logger
  private readonly damage: DamageReport

  constructor(files: StateFiles, log: Logger, damage: DamageReport = new DamageReport()) {
    this.files = files
    this.log = log
    this.damage = damage
  }

  /** Must be called when the node has started. After a crash, an incomplete file is a torn write and not damage. */
  started(wasStoppedCleanly: boolean): void {
    const { damagedAtLoad, isLost } = this.files
    if (isLost) {
      this.log.error(
        { event: 'raft_state_lost', files: damagedAtLoad },
        'Several files of the Raft state are damaged or were reverted; this member does not count towards a quorum until it has caught up',
      )
    }
    if (damagedAtLoad.length > 0) this.repair(wasStoppedCleanly || isLost ? damagedAtLoad : [])
  }

  verify(): void {
    const damaged = this.files.damaged()
    if (damaged.length > 0) this.repair(damaged)
  }

  /** After a failed write, the damage stays open, and the next check tries again. */
  private repair(reported: readonly string[]): void {
    const { damage, files, log } = this
    for (const file of reported) {
      if (!damage.found({ kind: 'raft_state', file })) continue
      log.warn(
        { event: 'raft_state_damaged', path: file },
        'A file of the Raft state is damaged, missing or outdated; the member rewrites it',
      )
    }
    files.rewrite((error) => {
      if (error === null) for (const file of reported) damage.repaired({ kind: 'raft_state', file })
    })
  }
}

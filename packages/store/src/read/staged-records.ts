import { crcWorkspace, dropTrailer, TRAILER_SIZE } from '@apogee/protocol'
import type { CheckedRanges } from '../commit-log/checked-ranges.ts'
import type { ChosenRecords } from './chosen-records.ts'
import type { RecordCheck } from './record-check.ts'

/** The process has only one workspace. A read that starts from another read's callback is not staged. */
let isInUse = false

/**
 * The fast path for reading a backlog. It assembles the response body in the CRC workspace, and verifies each record there.
 * That saves one copy of every record, and the checks find the record's fields in the CPU cache.
 */
export class StagedRecords {
  /** The size of the staged records, without their trailers. */
  bytes = 0
  private isStaged = false
  private readonly chosen: ChosenRecords
  private readonly check: RecordCheck
  private readonly checked: CheckedRanges

  constructor(chosen: ChosenRecords, check: RecordCheck, checked: CheckedRanges) {
    this.chosen = chosen
    this.check = check
    this.checked = checked
  }

  /**
   * Stages the chosen records, which must be loaded. Returns false if a record cannot be verified by its trailer alone or
   * is damaged, or if the records do not fit. The caller then examines them one by one.
   */
  stage(): boolean {
    const { check, checked, chosen } = this
    const workspace = crcWorkspace()
    if (workspace === null || isInUse) return false
    let at = 0
    for (let i = 0; i < chosen.count; i++) {
      const offset = chosen.offsetOf(i)
      const size = chosen.sizeOf(i)
      const isIntact =
        at + size <= workspace.length &&
        checked.requiresTrailer(offset, size) &&
        chosen.copy(offset, size, workspace, at) &&
        check.holds(workspace, at, size, offset, chosen.queueOffsetOf(i))
      if (!isIntact) return false
      dropTrailer(workspace, at)
      at += size - TRAILER_SIZE
    }
    this.bytes = at
    isInUse = this.isStaged = true
    return true
  }

  /** The buffer that begins with the staged records; null if there are none. */
  get buffer(): Buffer | null {
    return this.isStaged ? crcWorkspace() : null
  }

  release(): void {
    if (this.isStaged) isInUse = this.isStaged = false
  }
}

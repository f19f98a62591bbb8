import type { Clock } from '@apogee/env'
import type { LogProbe } from './log-probe.ts'
import { type RecordSource, recordAt } from './read-record.ts'
import { UnreadableRecords } from './unreadable-records.ts'

/** Bytes of a part of the log. A bad place of a disk often takes many records, and all of them are given up together. */
const PART_BYTES = 1 << 20

interface BadPlacesDeps {
  readonly clock: Clock
  readonly source: RecordSource
  readonly probe: Pick<LogProbe, 'isReadable'>
}

/**
 * Reads records one by one after a block of the log could not be read, so that a bad place on the disk takes only the
 * records there. These are repaired from another copy of the log, if there is one. Without a copy, a record is given up
 * when its part of the log has been failing for UNREADABLE_MAX_MS, and its queue goes on behind it.
 */
export class BadPlaces {
  private readonly deps: BadPlacesDeps
  /** Parts of the log that have failed, by their number. */
  private readonly unreadable: UnreadableRecords

  constructor(deps: BadPlacesDeps) {
    this.deps = deps
    this.unreadable = new UnreadableRecords(deps.clock)
  }

  /**
   * Resolves with `null` when the record is gone, damaged or given up, and with `undefined` when it cannot be read now, but
   * may be later. `isPlaced`: see RecordSource.
   */
  async read(
    physicalOffset: number,
    size: number,
    isPlaced: (record: Buffer) => boolean,
  ): Promise<Buffer | null | undefined> {
    const { probe, source } = this.deps
    const part = Math.floor(physicalOffset / PART_BYTES)
    const checked = { ...source, isPlaced: (record: Buffer) => Promise.resolve(isPlaced(record)) }
    try {
      return await recordAt(checked, physicalOffset, size)
    } catch (error) {
      this.unreadable.failed(part, error)
      return this.unreadable.isLost(part) && (await probe.isReadable()) ? null : undefined
    }
  }
}

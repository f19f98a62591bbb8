import type { ApogeeCheckpointValues } from '../checkpoint/apogee-checkpoint.ts'
import type { StoredParts } from './store-parts.ts'

/**
 * Lowers the checkpoints on the disk before recovery removes files of queues or of the index to build them anew. These
 * files are complete again only at the next checkpoint. After a crash before that, the old checkpoints would let recovery
 * begin behind the messages that are missing.
 */
export class LoweredCheckpoint {
  private readonly parts: StoredParts
  private own: ApogeeCheckpointValues | null

  /** `own`: the values of apogee.checkpoint. */
  constructor(parts: StoredParts, own: ApogeeCheckpointValues | null) {
    this.parts = parts
    this.own = own
  }

  /** Call this before the queues are built from the whole log. */
  readonly forQueues = (): void => {
    const { checkpoint, files } = this.parts
    if (this.own !== null) this.lower({ dispatchedThrough: files.minOffset })
    else if (checkpoint.logicsMsgTimestamp > 0) {
      // An Apache broker has used the store last. Without this time, recovery reads the whole log again.
      checkpoint.logicsMsgTimestamp = 0
      this.attempt(() => checkpoint.saveNow())
    }
  }

  /** Call this before index files are removed whose keys lie behind `indexedThrough`. */
  readonly forIndex = (indexedThrough: number): void => {
    this.lower({ indexedThrough })
  }

  private lower(change: Partial<ApogeeCheckpointValues>): void {
    const { own, parts } = this
    if (own === null) return
    const values = { ...own, ...change }
    const { dispatchedThrough, indexedThrough } = own
    const isLower =
      values.dispatchedThrough < dispatchedThrough || values.indexedThrough < indexedThrough
    if (!isLower) return
    this.own = values
    this.attempt(() => parts.sidecar.saveNow(values, parts.checkpoint))
  }

  /** The store opens even if this fails, for example on a full disk: only a crash soon after would do harm. */
  private attempt(save: () => void): void {
    try {
      save()
    } catch (error) {
      this.parts.deps.log.error(
        { event: 'checkpoint_rewind_failed', err: error },
        'The checkpoint could not be moved back before a rebuild; if the broker crashes before the next checkpoint, consumers may miss messages',
      )
    }
  }
}

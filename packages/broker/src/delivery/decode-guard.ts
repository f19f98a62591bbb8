import { LimitedLog, type Logger, type Steps } from '@apogee/base'
import { type Clock, runInSlices } from '@apogee/env'
import { isLiteQueue, ResponseCode, TOOLS_GROUP } from '@apogee/protocol'
import { type Answer, refuse } from '@apogee/remoting'
import type { GetQuery, GetResult } from '@apogee/store'
import type { ReadDone } from '../limits/message-expiry.ts'
import { setLiteOffsets } from './lite-offsets.ts'
import { ReadResult } from './read-result.ts'
import { type AdaptedRecords, RecordAdapter } from './record-adapter.ts'
import type { RecordReader } from './record-layout.ts'
import type { RehearsalHosts } from './rehearsal-hosts.ts'
import { type UndecodableDeps, UndecodableMessages } from './undecodable-messages.ts'

/** Results up to this size reuse one buffer. */
const REUSED_BYTES_MAX = 8 * 1024 * 1024
/** The most bytes of records that may wait for their checks. */
export const PENDING_BYTES_MAX: number = 128 * 1024 * 1024
const BUSY = refuse(
  ResponseCode.SYSTEM_BUSY,
  '[OVERLOAD]system busy, too many compressed messages are waiting to be checked',
)
const FAILED = refuse(
  ResponseCode.SYSTEM_ERROR,
  'the messages could not be checked; see the log of the broker',
)

/** Like ReadDone. `result` is valid only during the call. */
export type GuardedReadDone = (
  result: ReadResult,
  refusal: Answer | undefined,
  start: number,
) => void

interface GuardedReader extends RecordReader {
  readonly query: GetQuery
}

interface Job {
  readonly steps: Steps<AdaptedRecords>
  resolve(adapted: AdaptedRecords): void
  reject(error: unknown): void
}

/**
 * Ensures that a consumer can decode every record of a response. Java stops at the first record that it cannot decode, but
 * continues after the last one, so it would lose those in between.
 */
export class DecodeGuard {
  private readonly clock: Clock
  private readonly log: Logger
  private readonly groups: UndecodableDeps['groups']
  private readonly limited: LimitedLog
  private readonly rehearsalHosts: RehearsalHosts | null
  private readonly adapter = new RecordAdapter()
  private readonly undecodable: UndecodableMessages
  /** Null while a callback uses it. */
  private reusable: ReadResult | null = null
  /** Refers to the records of the one read that the store has staged. */
  private readonly staged = new ReadResult()
  private readonly jobs = new Set<Job>()
  private pendingBytes = 0

  constructor(
    deps: UndecodableDeps & { clock: Clock; log: Logger; rehearsalHosts: RehearsalHosts | null },
  ) {
    this.rehearsalHosts = deps.rehearsalHosts
    this.clock = deps.clock
    this.log = deps.log
    this.groups = deps.groups
    this.limited = new LimitedLog(deps.log, () => deps.clock.monotonicMs())
    this.undecodable = new UndecodableMessages(deps)
  }

  /** Returns the read callback of `reader`. It calls `done` at once, unless records need a check or conversion. */
  before(reader: GuardedReader, done: GuardedReadDone): ReadDone {
    return (stored, refusal, start = reader.query.offset) => {
      const result = this.borrow(stored)
      if (isLiteQueue(reader.query.topic)) setLiteOffsets(result.buffer, result.bytes)
      this.rehearsalHosts?.replace(result.buffer, result.bytes)
      // Tools show messages as they are stored, and commit no offsets.
      const isExempt = refusal !== undefined || reader.group === TOOLS_GROUP
      if (isExempt || this.adapter.isReadable(result.buffer, result.bytes, reader)) {
        done(result, refusal, start)
      } else if (this.pendingBytes >= PENDING_BYTES_MAX) {
        done(result, BUSY, start)
      } else {
        const kept = new ReadResult().copyFrom(result)
        void this.adapt(reader, kept).then((failure) => done(kept, failure, start))
      }
      if (result !== this.staged && result.buffer.length <= REUSED_BYTES_MAX) this.reusable = result
    }
  }

  private borrow(stored: GetResult): ReadResult {
    const { stagedBody } = stored
    if (stagedBody !== null) {
      this.staged.buffer = stagedBody
      return this.staged.describe(stored)
    }
    const result = this.reusable ?? new ReadResult()
    this.reusable = null
    return result.copyFrom(stored)
  }

  private async adapt(reader: GuardedReader, result: ReadResult): Promise<Answer | undefined> {
    const { group, query } = reader
    const { buffer, bytes } = result
    this.pendingBytes += bytes
    try {
      const adapted = await this.schedule(
        this.adapter.adapt(buffer, query.topic, this.withOwnCodecs(reader)),
      )
      await Promise.all(adapted.skipped.map((one) => this.undecodable.skip(group, query, one)))
      for (const queueOffset of adapted.unchecked) {
        this.limited.warn(
          'message_unchecked',
          { group, topic: query.topic, queueId: query.queueId, queueOffset },
          'A compressed body is delivered unchecked, usually because it expands beyond 64 MiB',
        )
      }
      result.replaceRecords(adapted.records)
      result.nextBeginOffset = adapted.nextOffset ?? result.nextBeginOffset
      result.endsResponse = adapted.isFull
      return undefined
    } catch (err) {
      this.log.error(
        { event: 'message_check_failed', group, topic: query.topic, err },
        'The messages of a read could not be checked; the consumer gets an error and retries',
      )
      return FAILED
    } finally {
      this.pendingBytes -= bytes
    }
  }

  /** Applies `body.passthrough`. The broker cannot detect that an application decompresses what its library cannot. */
  private withOwnCodecs({ group, isPop, traits }: RecordReader): RecordReader {
    const value = this.groups.select(group)?.attributes.get('body.passthrough')
    if (!traits.passesOnUnknownBodies || value?.toLowerCase() !== 'true')
      return { group, isPop, traits }
    return { group, isPop, traits: { ...traits, readsGzip: true, readsLz4AndZstd: true } }
  }

  /** All reads share one time slice per turn of the event loop, and only one holds a decompressed body at a time. */
  private schedule(steps: Steps<AdaptedRecords>): Promise<AdaptedRecords> {
    if (this.jobs.size === 0)
      this.clock.soon(() => runInSlices(this.clock, this.runJobs(), () => {}))
    return new Promise((resolve, reject) => this.jobs.add({ steps, resolve, reject }))
  }

  private *runJobs(): Steps {
    for (const job of this.jobs) {
      try {
        job.resolve(yield* job.steps)
      } catch (error) {
        job.reject(error)
      }
      this.jobs.delete(job)
    }
  }
}

// A RepairQueue on a log in memory, and a replica that the test controls. Each record has 100 bytes.
import { drainPromises } from '@apogee/env/sim'
import { recordCrcHolds } from '@apogee/protocol'
import type { LogRange } from '../checkpoint/apogee-checkpoint.ts'
import type { LogFiles } from '../commit-log/log-files.ts'
import { DamageReport } from '../damage-report.ts'
import type { FailedRead } from '../read/damage-sink.ts'
import { LogScan } from '../read/log-scan.ts'
import type { FetchCopy } from '../repair/range-copies.ts'
import { RepairQueue } from '../repair/repair-queue.ts'
import { makeWorld, recordingLogger, type World } from './store-fixture.ts'
import { testRecord } from './test-record.ts'

export const LOG_END = 1000
const RECORD_SIZE = 100
const BODY_AT = 90

export class RepairScene {
  readonly world: World = makeWorld(1)
  readonly intact: Buffer = Buffer.concat(
    Array.from({ length: LOG_END / RECORD_SIZE }, (_, i) => testRecord(i * RECORD_SIZE)),
  )
  readonly bytes: Buffer = Buffer.from(this.intact)
  readonly damage: DamageReport = new DamageReport()
  readonly logs: Parameters<typeof recordingLogger>[0] = []
  readonly files: { minOffset: number; empty: boolean; isRecreated: (offset: number) => boolean }
  readonly queue: RepairQueue
  /** The offsets of the requests to the replica, and their times. */
  readonly asked: number[] = []
  readonly askedMs: number[] = []
  /** The offsets of the records that were dispatched as missing in their queues. */
  readonly dispatched: number[] = []
  readonly lost: LogRange[] = []
  /** How often the queue has said that no record is missing. */
  completions = 0
  end: number = LOG_END
  written: number = LOG_END
  sameBelow: number = LOG_END
  replica: 'has_copy' | 'no_copy' | 'silent' = 'has_copy'
  /** The replica's answers wait for `answering`, and reads of the log wait for `reading`. */
  answering: Promise<void> | null = null
  reading: Promise<void> | null = null
  readError: Error | null = null
  writeError: Error | null = null
  reads = 0

  constructor(missing: LogRange[] = [], ofFiles: LogRange[] = []) {
    const files = this.fakeFiles()
    this.files = files
    const deps = {
      ...this.world,
      root: '/store',
      log: recordingLogger(this.logs),
      damage: this.damage,
      files,
      checked: { fileSize: files.fileSize, holds: recordCrcHolds, requiresTrailer: () => true },
      tail: { holding: () => null },
      reader: { forgetRange: () => {} },
      queues: { topicNames: () => ({ all: [] }) },
      dispatcher: {
        dispatchRepaired: (_: Buffer, view: { physicalOffset: number }, skipped: object | null) => {
          if (skipped !== null) this.dispatched.push(view.physicalOffset)
        },
      },
      newScan: () => new LogScan({ files, holds: recordCrcHolds, turns: null }),
      written: () => this.written,
      end: () => this.end,
      repaired: () => this.completions++,
    }
    this.queue = new RepairQueue(missing, ofFiles, deps as unknown as RepairQueue['deps'])
    this.queue.afterLost = ({ from, to }) => this.lost.push([from, to])
  }

  get isIntact(): boolean {
    return this.bytes.equals(this.intact)
  }

  /** The entries of the damage report, such as `100-200` or `100-200 lost`. */
  get listed(): string[] {
    return this.damage.open.map(({ from, isLost, to }) => `${from}-${to}${isLost ? ' lost' : ''}`)
  }

  corrupt(from: number, to: number = from + RECORD_SIZE): void {
    for (let at = from; at < to; at += RECORD_SIZE) this.bytes[at + BODY_AT] = 0
  }

  /** Damages the records, and reports them as a scan does. */
  scanFinds(from: number, to: number = from + RECORD_SIZE): void {
    this.corrupt(from, to)
    this.queue.report(from, to)
  }

  /** Damages the record, and reports it as a reader does. */
  readerFinds(from: number, read: FailedRead = {}): Promise<void> | null {
    this.corrupt(from)
    return this.queue.report(from, from + RECORD_SIZE, read)
  }

  connect(replica: RepairScene['replica'] = 'has_copy'): this {
    this.replica = replica
    this.queue.repairFrom({ fetch: this.fetch, sameBelow: () => this.sameBelow })
    return this
  }

  /** Delays the replica's answers or the reads of the log until the returned function is called. */
  hold(what: 'answering' | 'reading'): () => void {
    const { promise, resolve } = Promise.withResolvers<void>()
    this[what] = promise
    return resolve
  }

  runFor(ms: number): Promise<void> {
    return this.world.clock.runForAsync(ms, drainPromises)
  }

  /** Resolves to whether the promise is fulfilled within `ms`. */
  async ends(promise: Promise<void> | null, ms = 100): Promise<boolean> {
    let hasEnded = false
    void promise?.then(() => {
      hasEnded = true
    })
    await this.runFor(ms)
    return hasEnded
  }

  events(event: string): { readonly [key: string]: unknown }[] {
    return this.logs.filter((entry) => entry.event === event).map(({ fields }) => fields)
  }

  private readonly fetch: FetchCopy = async (offset, size) => {
    this.asked.push(offset)
    this.askedMs.push(this.world.clock.monotonicMs())
    await this.answering
    if (this.replica === 'silent') throw new Error('no response')
    return this.replica === 'has_copy' ? this.intact.subarray(offset, offset + size) : null
  }

  private fakeFiles(): LogFiles {
    type ReadDone = (error: Error | null, size: number) => void
    const read = (into: Buffer, at: number, size: number, from: number, done: ReadDone): void => {
      this.reads++
      void Promise.resolve(this.reading).then(() =>
        done(this.readError, this.bytes.copy(into, at, from, from + size)),
      )
    }
    const overwrite = (offset: number, bytes: Buffer): Promise<void> => {
      if (this.writeError !== null) return Promise.reject(this.writeError)
      bytes.copy(this.bytes, offset)
      return Promise.resolve()
    }
    const file = { fileSize: 2 * LOG_END, minOffset: 0, empty: false, overwrite }
    const place = { startOf: () => 0, pathOf: () => 'log', isRecreated: () => false }
    return { ...file, ...place, readable: () => ({ read }) } as unknown as LogFiles
  }
}

export function diskError(code: string): Error {
  return Object.assign(new Error(code), { code })
}

import { asPromise, type Clock } from '@apogee/env'
import type { MessageExt } from '@apogee/protocol'
import { type ConsumeQueue, type MessageStore, QueueUnits } from '@apogee/store'
import { readMessage } from '../redelivery/read-message.ts'

const UNITS = 256
/** Reads of consume queue units or records between two pauses that let other events run. */
const READS_PER_TURN = 64

/** Reads the half queue or the op queue in order, with pauses that let other events run. */
export class QueueReader {
  readonly queue: ConsumeQueue
  private readonly store: Pick<MessageStore, 'readRecord'>
  private readonly clock: Clock
  private readonly units = new QueueUnits(UNITS)
  private reads = 0

  constructor(
    queue: ConsumeQueue,
    deps: { store: Pick<MessageStore, 'readRecord'>; clock: Clock },
  ) {
    this.queue = queue
    this.store = deps.store
    this.clock = deps.clock
  }

  /**
   * Calls `visit` for each offset from `from()` up to `end`, exclusive, until it returns false. `message` reads the message
   * at that offset; null when it is damaged or gone. `from()` must return a higher offset after each visit. Rejects with a
   * DiskError.
   */
  async each(
    from: () => number,
    end: number,
    visit: (
      offset: number,
      message: () => Promise<MessageExt | null>,
    ) => Promise<boolean> | boolean,
  ): Promise<void> {
    while (from() < end) {
      await this.load(from())
      const { units } = this
      if (units.count === 0) return
      const { firstOffset, count } = units
      for (let i = 0; i < count && firstOffset + i < end; i++) {
        if (firstOffset + i !== from()) break
        const physicalOffset = units.physicalOffset[i]!
        const size = units.size[i]!
        const goesOn = visit(firstOffset + i, () => this.message(physicalOffset, size))
        if (!(goesOn === true || (goesOn !== false && (await goesOn)))) return
      }
    }
  }

  private async message(physicalOffset: number, size: number): Promise<MessageExt | null> {
    await this.yieldToEventLoop()
    return readMessage(await this.store.readRecord(physicalOffset, size))
  }

  private async yieldToEventLoop(): Promise<void> {
    if (++this.reads % READS_PER_TURN !== 0) return
    await new Promise<void>((resolve) => this.clock.soon(resolve))
  }

  private async load(from: number): Promise<void> {
    await this.yieldToEventLoop()
    await asPromise((done) => this.queue.read(from, UNITS, this.units, done))
  }
}

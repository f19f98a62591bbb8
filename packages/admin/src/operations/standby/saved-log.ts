import {
  ApogeeRequestCode,
  type SavedTail,
  SavedTailList,
  SavedTailsRequestHeader,
  SavedTailsResponseHeader,
} from '@apogee/protocol'
import { type AdminTransport, headerOf, invalidAnswer } from '../../transport/admin-transport.ts'
import { type Problem, tryEach } from '../answers.ts'
import { type FoundMessage, foundMessages } from '../message/found-message.ts'

const REQUEST = { code: ApogeeRequestCode.SAVED_TAILS, header: SavedTailsRequestHeader }

type Tail = SavedTail & { readonly address: string }

export interface SavedEntry {
  readonly record: FoundMessage
  /** The start of the record's range. From that offset on, the primary's log may have different records. */
  readonly forkAt: number
  readonly isResolved: boolean
}

interface Cursor {
  readonly tail: Tail
  nextOffset: number
  /** The unread records of the current page, last first. */
  page: FoundMessage[]
}

/** The saved log ranges of one broker name. Replicas have overlapping copies, which are read as one log. */
export class SavedLog {
  readonly brokerName: string
  /** The brokers whose files could not be listed. */
  readonly problems: readonly Problem[]
  /** The unreadable bytes that the latest pass has met, by broker and file. */
  readonly damage: Map<string, number> = new Map()
  private readonly transport: AdminTransport
  private readonly tails: readonly Tail[]

  static async open(
    transport: AdminTransport,
    brokerName: string,
    addresses: readonly string[],
  ): Promise<SavedLog> {
    const { problems, results } = await tryEach(
      [...new Set(addresses)],
      String,
      async (address) => {
        const { tails } = await transport.callBody(
          address,
          { ...REQUEST, values: {} },
          SavedTailList,
        )
        return tails.map((tail) => ({ ...tail, address }))
      },
    )
    return new SavedLog(transport, brokerName, results.flat(), problems)
  }

  private constructor(
    transport: AdminTransport,
    brokerName: string,
    tails: readonly Tail[],
    problems: readonly Problem[],
  ) {
    this.transport = transport
    this.brokerName = brokerName
    this.tails = tails
    this.problems = problems
  }

  /** Yields each record once, in log order, unless any of its copies is resolved. */
  async *records(): AsyncGenerator<FoundMessage> {
    const entries = this.read((tail) =>
      // A replica that was down during a resend does not know its progress.
      this.unfinished.some((other) => other.resolvedTo < tail.resolvedTo && other.end > tail.from),
    )
    for await (const { isResolved, record } of entries) if (!isResolved) yield record
  }

  /** Like `records`, but includes the resolved records of unfinished ranges, on which pending records may depend. */
  entries(signal?: AbortSignal): AsyncGenerator<SavedEntry> {
    const { unfinished } = this
    return this.read(
      ({ end, from }) => unfinished.some((one) => one.from < end && one.end > from),
      signal,
    )
  }

  get isResolved(): boolean {
    return this.unfinished.length === 0
  }

  /** Stores on every broker that the records below `offset` need no more attention. */
  async resolveBelow(offset: number): Promise<void> {
    for (const tail of this.tails) {
      const resolvedTo = Math.min(offset, tail.end)
      if (resolvedTo <= tail.resolvedTo) continue
      await this.transport.call(tail.address, {
        ...REQUEST,
        values: { file: tail.file, resolvedTo },
      })
      tail.resolvedTo = resolvedTo
    }
  }

  private get unfinished(): Tail[] {
    return this.tails.filter(({ end, resolvedTo }) => resolvedTo < end)
  }

  /** Keeps one page of each file in memory. */
  private async *read(
    isReadWhole: (tail: Tail) => boolean,
    signal?: AbortSignal,
  ): AsyncGenerator<SavedEntry> {
    this.damage.clear()
    const cursors = this.tails.map(
      (tail): Cursor => ({
        tail,
        nextOffset: isReadWhole(tail) ? tail.from : tail.resolvedTo,
        page: [],
      }),
    )
    while (!signal?.aborted) {
      for (const cursor of cursors) await this.fill(cursor)
      const [record] = cursors.flatMap(({ page }) => page.at(-1) ?? []).sort(byPlace)
      if (record === undefined) return
      const copies = cursors.filter(
        ({ page }) => page.length > 0 && byPlace(page.at(-1)!, record) === 0,
      )
      for (const { page } of copies) page.pop()
      yield {
        record,
        forkAt: Math.min(...copies.map(({ tail }) => tail.from)),
        isResolved: copies.some(({ tail }) => tail.resolvedTo > record.physicalOffset),
      }
    }
  }

  private async fill(cursor: Cursor): Promise<void> {
    const { address, end, file } = cursor.tail
    while (cursor.page.length === 0 && cursor.nextOffset < end) {
      const response = await this.transport.call(address, {
        ...REQUEST,
        values: { file, offset: cursor.nextOffset },
      })
      const { damagedBytes, nextOffset } = headerOf(SavedTailsResponseHeader, response, address)
      if (nextOffset <= cursor.nextOffset)
        throw invalidAnswer(address, 'nextOffset does not advance')
      const place = `diverged/${file} on ${address}`
      if (damagedBytes > 0) this.damage.set(place, (this.damage.get(place) ?? 0) + damagedBytes)
      cursor.nextOffset = nextOffset
      cursor.page = foundMessages(response.body, address, this.brokerName, {
        isQueued: true,
      }).reverse()
    }
  }
}

/** After several switches, different records can have the same offset. */
function byPlace(a: FoundMessage, b: FoundMessage): number {
  return a.physicalOffset - b.physicalOffset || a.storeMs - b.storeMs
}

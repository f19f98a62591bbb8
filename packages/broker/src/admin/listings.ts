import type { Steps } from '@apogee/base'
import { type Clock, IdleCache, inSlices, TimeSlices } from '@apogee/env'
import { FIRST_PAGE, NEXT_PAGE_FIELD, PAGE_FIELD, ResponseCode } from '@apogee/protocol'
import {
  type Answer,
  type Request,
  refuse,
  remotingClientDefaults,
  success,
} from '@apogee/remoting'

/** A page ends when its rows have at least this size. */
const PAGE_BYTES = 256 * 1024
/** A page also ends after this time, so that rows which need the disk do not make a request time out. */
const PAGE_MS = 1000
/** Unfinished listings of one request code. The one that has been idle for longest is dropped first. */
export const LISTINGS_MAX = 128

/** Null is no row. It lets the event loop run while many entries are skipped. A returned answer refuses the request. */
export type Rows<T> =
  | Iterator<T | null, Answer | undefined>
  | AsyncIterator<T | null, Answer | undefined>

export interface Listing<T> {
  /** Walks a live table. Each entry that stays unchanged meanwhile is yielded at least once. */
  rows(): Rows<T>
  /** A lower bound of the encoded size of a row. */
  bytesOf(row: T): number
  encode(rows: T[]): Steps<Buffer>
}

type Asker = Pick<Request<unknown>, 'caller' | 'connection' | 'fields'>

interface Cursor<T> {
  readonly rows: Rows<T>
  /** The rows were selected by the permissions of this user. */
  readonly user: string | null
  readonly connection: WeakRef<object>
}

/** Serves the responses of one request code in time slices: in pages (see PAGE_FIELD), or whole while they fit a frame. */
export class Listings<T> {
  private readonly clock: Clock
  /** An abandoned cursor must expire, because its iterator retains every row that is deleted later. */
  private readonly cursors: IdleCache<string, Cursor<T>>
  private serial = 0

  constructor(clock: Clock) {
    this.clock = clock
    this.cursors = new IdleCache(clock, () => LISTINGS_MAX)
  }

  async answer(request: Asker, listing: Listing<T>): Promise<Answer> {
    const token = request.fields.get(PAGE_FIELD)
    const rows = token && token !== FIRST_PAGE ? this.resume(token, request) : listing.rows()
    if (rows === null) {
      return refuse(ResponseCode.QUERY_NOT_FOUND, 'the page has expired: start with the first page')
    }
    const slices = new TimeSlices(this.clock)
    const endMs = this.clock.monotonicMs() + PAGE_MS
    const page: T[] = []
    let bytes = 0
    let fields: Map<string, string> | null = null
    while (fields === null) {
      const step = await rows.next()
      if (step.done === true) {
        if (step.value) return step.value
        break
      }
      if (step.value !== null) {
        page.push(step.value)
        bytes += listing.bytesOf(step.value)
      }
      if (token === undefined) {
        if (bytes > remotingClientDefaults.frameSizeMax) return tooLargeForFrame()
      } else if (bytes >= PAGE_BYTES || this.clock.monotonicMs() > endMs) {
        fields = new Map([[NEXT_PAGE_FIELD, this.suspend(rows, request)]])
      }
      if (slices.isOver()) await slices.next()
    }
    const answer = await encodedAnswer(this.clock, listing.encode(page))
    return fields === null ? answer : { ...answer, fields }
  }

  private suspend(rows: Rows<T>, { caller, connection }: Asker): string {
    const token = String(++this.serial)
    this.cursors.set(token, { rows, user: caller.user, connection: new WeakRef(connection) })
    return token
  }

  private resume(token: string, { caller, connection }: Asker): Rows<T> | null {
    const cursor = this.cursors.get(token)
    if (cursor?.connection.deref() !== connection || cursor.user !== caller.user) return null
    this.cursors.delete(token)
    return cursor.rows
  }
}

/** Encodes a response in time slices. */
export async function encodedAnswer(clock: Clock, steps: Steps<Buffer>): Promise<Answer> {
  const body = await inSlices(clock, steps)
  return body.length > remotingClientDefaults.frameSizeMax ? tooLargeForFrame() : success(body)
}

export function tooLargeForFrame(): Answer {
  const remark = `the response exceeds the frame limit of ${remotingClientDefaults.frameSizeMax} bytes: use a tool that requests pages, such as the apogee command of this version`
  return refuse(ResponseCode.SYSTEM_ERROR, remark)
}

import { coversPages, type FileRange, sharesPage } from '../file-range.ts'

/** The reads in which a thread is stuck, and the reads that wait for them without a thread. */
export class StuckReads {
  private readonly joined = new Map<FileRange, (() => void)[]>()
  private readonly scarceAt: number

  /** Once `scarceAt` reads are stuck, a read that shares any page with one of them gets no thread. */
  constructor(scarceAt: number) {
    this.scarceAt = scarceAt
  }

  get size(): number {
    return this.joined.size
  }

  add(read: FileRange): void {
    if (!this.joined.has(read)) this.joined.set(read, [])
  }

  /** Returns true if `read` must wait for a stuck read of its pages. `resume` is called when the stuck read returns. */
  join(read: FileRange, resume: () => void): boolean {
    const joins = this.size < this.scarceAt ? coversPages : sharesPage
    for (const [stuck, waiting] of this.joined) {
      if (!joins(read, stuck)) continue
      waiting.push(resume)
      return true
    }
    return false
  }

  /** Must be called when a read has returned. */
  release(read: FileRange): void {
    const waiting = this.joined.get(read)
    if (waiting === undefined) return
    this.joined.delete(read)
    for (const resume of waiting) resume()
  }
}

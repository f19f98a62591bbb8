/** The kernel reads whole pages. */
const PAGE_BYTES = 4096

interface FileRead {
  /** Queue and index files are opened for each read, so their descriptors differ. */
  readonly path: string
  readonly position: number
  readonly length: number
}

/** The reads in which a thread is stuck, and the reads that wait for them without a thread. */
export class StuckReads {
  private readonly joined = new Map<FileRead, (() => void)[]>()
  private readonly scarceAt: number

  /** With `scarceAt` stuck reads, no further thread is risked on a page that one of them reads. */
  constructor(scarceAt: number) {
    this.scarceAt = scarceAt
  }

  get size(): number {
    return this.joined.size
  }

  add(read: FileRead): void {
    if (!this.joined.has(read)) this.joined.set(read, [])
  }

  /** Returns true if `read` has all pages of a stuck read. `resume` is then called when that one has returned. */
  join(read: FileRead, resume: () => void): boolean {
    const [first, last] = pagesOf(read)
    for (const [stuck, waiting] of this.joined) {
      const [from, to] = pagesOf(stuck)
      const joins =
        this.size < this.scarceAt ? first <= from && last >= to : first <= to && last >= from
      if (stuck.path !== read.path || !joins) continue
      waiting.push(resume)
      return true
    }
    return false
  }

  /** Must be called when a read has returned. */
  release(read: FileRead): void {
    const waiting = this.joined.get(read)
    if (waiting === undefined) return
    this.joined.delete(read)
    for (const resume of waiting) resume()
  }
}

function pagesOf({ length, position }: FileRead): [first: number, last: number] {
  return [Math.floor(position / PAGE_BYTES), Math.floor((position + length - 1) / PAGE_BYTES)]
}

/** The kernel reads whole pages. */
const PAGE_BYTES = 4096

/** Has a path instead of a descriptor, because queue and index files are opened for each read. */
export interface FileRange {
  readonly path: string
  readonly position: number
  readonly length: number
}

/** Whether a read of `range` touches every page that a read of `other` touches. */
export function coversPages(range: FileRange, other: FileRange): boolean {
  if (range.path !== other.path) return false
  return firstPage(range) <= firstPage(other) && lastPage(range) >= lastPage(other)
}

export function sharesPage(range: FileRange, other: FileRange): boolean {
  if (range.path !== other.path) return false
  return firstPage(range) <= lastPage(other) && lastPage(range) >= firstPage(other)
}

function firstPage({ position }: FileRange): number {
  return Math.floor(position / PAGE_BYTES)
}

function lastPage({ length, position }: FileRange): number {
  return Math.floor((position + length - 1) / PAGE_BYTES)
}

import { DiskFailure } from '../failures.ts'

/** Files take memory in pages of this size; holes take none. */
const PAGE_SIZE = 4096

/** Memory taken by all files of a disk together. */
export class MemoryBudget {
  used = 0
  readonly capacityBytes: number

  constructor(capacityBytes: number) {
    this.capacityBytes = capacityBytes
  }

  /** Returns false when there is no room for another page. */
  takePage(): boolean {
    if (this.used + PAGE_SIZE > this.capacityBytes) return false
    this.used += PAGE_SIZE
    return true
  }

  givePages(count: number): void {
    this.used -= count * PAGE_SIZE
  }
}

/** The content of one file: the pages that were written, and holes that read as zeros. */
export class MemoryInode {
  size = 0
  modifiedMs: number
  /** Names and open handles that refer to this file. Its pages are freed when the count reaches zero. */
  private references = 0
  private readonly pages = new Map<number, Buffer>()
  private readonly budget: MemoryBudget

  constructor(budget: MemoryBudget, nowMs: number) {
    this.budget = budget
    this.modifiedMs = nowMs
  }

  get allocated(): number {
    return this.pages.size * PAGE_SIZE
  }

  acquire(): void {
    this.references++
  }

  release(): void {
    this.references--
    if (this.references > 0) return
    this.budget.givePages(this.pages.size)
    this.pages.clear()
  }

  /** Returns the number of bytes read: fewer than `length` only at the end of the file. */
  read(into: Uint8Array, offset: number, length: number, position: number): number {
    const end = Math.min(position + length, this.size)
    let at = position
    while (at < end) {
      const start = at % PAGE_SIZE
      const count = Math.min(PAGE_SIZE - start, end - at)
      const target = offset + at - position
      const page = this.pages.get((at - start) / PAGE_SIZE)
      if (page === undefined) into.fill(0, target, target + count)
      else page.copy(into, target, start, start + count)
      at += count
    }
    return Math.max(0, end - position)
  }

  /** Returns the number of bytes written: fewer than given when the disk is full. */
  write(bytes: Uint8Array, position: number): number {
    let written = 0
    while (written < bytes.length) {
      const at = position + written
      const start = at % PAGE_SIZE
      const count = Math.min(PAGE_SIZE - start, bytes.length - written)
      const page = this.page((at - start) / PAGE_SIZE)
      if (page === null) break
      page.set(bytes.subarray(written, written + count), start)
      written += count
    }
    if (written > 0) this.size = Math.max(this.size, position + written)
    return written
  }

  /** Cuts the file off, or extends it with a hole. Bytes that were cut off read as zeros when the file grows again. */
  setSize(size: number): void {
    if (size < this.size) this.cut(size)
    this.size = size
  }

  private page(index: number): Buffer | null {
    let page = this.pages.get(index)
    if (page === undefined) {
      if (!this.budget.takePage()) return null
      page = Buffer.alloc(PAGE_SIZE)
      this.pages.set(index, page)
    }
    return page
  }

  private cut(size: number): void {
    const kept = Math.ceil(size / PAGE_SIZE)
    for (const index of this.pages.keys()) {
      if (index < kept) continue
      this.pages.delete(index)
      this.budget.givePages(1)
    }
    if (size % PAGE_SIZE !== 0) this.pages.get(kept - 1)?.fill(0, size % PAGE_SIZE)
  }
}

export type MemoryNode = MemoryFolder | MemoryInode

export class MemoryFolder {
  readonly children: Map<string, MemoryNode> = new Map()
}

/** Splits a path into its names. Throws EINVAL when the path is relative or contains `..`. */
export function namesOf(path: string): string[] {
  const names = path.split('/').filter((name) => name !== '' && name !== '.')
  if (!path.startsWith('/') || names.includes('..')) throw new DiskFailure('EINVAL', 'path', path)
  return names
}

/** Returns the node at a path, `undefined` when there is none, or `'blocked'` when the path leads through a file. */
export function findNode(
  root: MemoryFolder,
  names: readonly string[],
): MemoryNode | undefined | 'blocked' {
  let node: MemoryNode = root
  for (const name of names) {
    if (!(node instanceof MemoryFolder)) return 'blocked'
    const next: MemoryNode | undefined = node.children.get(name)
    if (next === undefined) return undefined
    node = next
  }
  return node
}

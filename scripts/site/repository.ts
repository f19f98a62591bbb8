import { execFileSync } from 'node:child_process'
import { existsSync, globSync, readFileSync } from 'node:fs'
import { join, posix } from 'node:path'

/** The files that the site may include: the manual's pages, and tracked files. Local stores and secrets are neither. */
export class Repository {
  readonly manual: readonly string[]
  private readonly root: string
  private readonly files: ReadonlySet<string>
  private readonly folders = new Map<string, Set<string>>()

  constructor(root: string) {
    this.root = root
    this.manual = globSync('docs/**/*.md', { cwd: root })
    const listed = execFileSync('git', ['ls-files', '-z'], { cwd: root, encoding: 'utf8' })
    const tracked = listed.split('\0').filter((path) => path !== '' && existsSync(join(root, path)))
    this.files = new Set([...this.manual, ...tracked])
    for (const file of this.files) this.addToParents(file)
  }

  has(path: string): boolean {
    return this.files.has(path) || this.isFolder(path)
  }

  isFolder(path: string): boolean {
    return this.folders.has(path)
  }

  entries(folder: string): string[] {
    return [...(this.folders.get(folder) ?? [])].toSorted()
  }

  read(file: string): Buffer {
    return readFileSync(join(this.root, file))
  }

  private addToParents(file: string): void {
    for (let path = file; path !== '.'; path = posix.dirname(path)) {
      const parent = posix.dirname(path)
      const entries = this.folders.get(parent) ?? new Set<string>()
      entries.add(path)
      this.folders.set(parent, entries)
    }
  }
}

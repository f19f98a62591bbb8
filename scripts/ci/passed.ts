import { spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Run } from '../test/runs.ts'

/** Whether a run skips the sections that have passed. */
export function isResumable(run: Run): boolean {
  return run === 'release' || run === 'compatibility' || run === 'full'
}

/**
 * The sections of one kind of run that have passed on the current commit. With uncommitted changes, or outside a git
 * repository, no commit describes the files, so nothing counts as passed and nothing is recorded.
 */
export class PassedSections {
  private readonly root: string
  private readonly run: Run
  readonly commit: string | null

  constructor(root: string, run: Run) {
    this.root = root
    this.run = run
    this.commit = this.cleanCommit()
  }

  has(section: string): boolean {
    return this.commit !== null && existsSync(join(this.folderOf(this.commit), section))
  }

  add(section: string): void {
    // The files may have changed while the section ran.
    if (this.commit === null || this.commit !== this.cleanCommit()) return
    const folder = this.folderOf(this.commit)
    mkdirSync(folder, { recursive: true })
    writeFileSync(join(folder, section), '')
  }

  /** Forgets an earlier pass, which a later failure on the same commit disproves. */
  remove(section: string): void {
    if (this.commit !== null) rmSync(join(this.folderOf(this.commit), section), { force: true })
  }

  private folderOf(commit: string): string {
    return join(this.root, '.cache', 'passed', commit, this.run)
  }

  private cleanCommit(): string | null {
    if (this.git('status', '--porcelain') !== '') return null
    return this.git('rev-parse', 'HEAD')
  }

  private git(...args: string[]): string | null {
    const { status, stdout } = spawnSync('git', args, { cwd: this.root, encoding: 'utf8' })
    return status === 0 ? stdout.trim() : null
  }
}

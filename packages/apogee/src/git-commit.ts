// Reads the commit of a checkout from git's files, because starting git would slow down every start of the program.
import { readFileSync } from 'node:fs'
import { join, resolve } from 'node:path'

const COMMIT_DIGITS = 8

/**
 * Returns the first digits of the commit that is checked out in `root`, or `unknown`. Folders above `root` are not
 * searched, because they may be the repository of a user.
 */
export function gitCommit(root: string): string {
  // `git archive` writes the commit into .git-commit. npm installs from such an archive when the URL is GitHub's.
  const found = [headOf(root), textOf(join(root, '.git-commit'))].find((text) =>
    /^[0-9a-f]{40,64}$/.test(text),
  )
  return found?.slice(0, COMMIT_DIGITS) ?? 'unknown'
}

function headOf(root: string): string {
  // In a worktree or submodule, .git is a file that names git's folder. Worktrees share their branches in `commondir`.
  const link = /^gitdir: (.+)/.exec(textOf(join(root, '.git')))
  const gitDir = resolve(root, link?.[1] ?? '.git')
  const head = textOf(join(gitDir, 'HEAD'))
  const ref = /^ref: (.+)/.exec(head)?.[1]
  if (ref === undefined) return head
  const commonDir = resolve(gitDir, textOf(join(gitDir, 'commondir')))
  return textOf(join(commonDir, ref)) || packedRef(commonDir, ref)
}

function packedRef(gitDir: string, ref: string): string {
  const lines = textOf(join(gitDir, 'packed-refs')).split('\n')
  return lines.find((line) => line.endsWith(` ${ref}`))?.split(' ')[0] ?? ''
}

/** Returns the trimmed text of a file; empty when it is missing, a folder or not readable. */
function textOf(path: string): string {
  try {
    return readFileSync(path, 'utf8').trim()
  } catch {
    return ''
  }
}

import { equal } from 'node:assert/strict'
import { mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { gitCommit } from './git-commit.ts'
import { testFolder } from './testing/apogee-process.ts'

const ONE = '1a'.repeat(20)
const OTHER = '2b'.repeat(20)
const ON_MAIN = { '.git/HEAD': 'ref: refs/heads/main', '.git/refs/heads/main': ONE }
const PACKED = `# pack-refs with: peeled\n${ONE} refs/heads/main\n${OTHER} refs/heads/topic`

function folderWith(t: TestContext, files: Record<string, string>): string {
  const root = testFolder(t)
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(root, path)), { recursive: true })
    writeFileSync(join(root, path), `${text}\n`)
  }
  return root
}

test('the commit is that of the branch, of a packed branch, or of a detached HEAD', (t) => {
  const packed = { '.git/HEAD': 'ref: refs/heads/topic', '.git/packed-refs': PACKED }
  equal(gitCommit(folderWith(t, ON_MAIN)), '1a1a1a1a')
  equal(gitCommit(folderWith(t, packed)), '2b2b2b2b')
  equal(gitCommit(folderWith(t, { ...packed, '.git/refs/heads/topic': ONE })), '1a1a1a1a')
  equal(gitCommit(folderWith(t, { ...ON_MAIN, '.git/HEAD': OTHER })), '2b2b2b2b')
})

test('a worktree has its own commit', (t) => {
  const root = folderWith(t, {
    ...ON_MAIN,
    '.git/packed-refs': PACKED,
    '.git/worktrees/tree/HEAD': 'ref: refs/heads/topic',
    '.git/worktrees/tree/commondir': '../..',
    'tree/.git': 'gitdir: ../.git/worktrees/tree',
  })
  equal(gitCommit(join(root, 'tree')), '2b2b2b2b')
})

test('an archive has the commit that git wrote into it', (t) => {
  equal(gitCommit(folderWith(t, { '.git-commit': OTHER })), '2b2b2b2b')
})

test('a copy of the sources does not take the commit of a repository around it', (t) => {
  const root = folderWith(t, { ...ON_MAIN, 'vendor/.git-commit': '$Format:%H$' })
  equal(gitCommit(join(root, 'vendor')), 'unknown')
  equal(gitCommit(folderWith(t, { '.git/HEAD': 'ref: refs/heads/unborn' })), 'unknown')
})

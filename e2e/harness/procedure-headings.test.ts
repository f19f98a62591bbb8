// Every procedure of the recovery and witness pages has an end-to-end test, which names it as PAGE#ANCHOR.
import { deepEqual } from 'node:assert/strict'
import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'

const ROOT = join(import.meta.dirname, '../..')
const TESTS = 'e2e/{cluster,bridges,integrity}/**/*.ts'
/** For each page, the headings that contain no procedure. */
const PAGES = {
  'recovery.md': [],
  'witness.md': ['guarantees', 'limits'],
}

const read = (path: string): string => readFileSync(join(ROOT, path), 'utf8')

function anchorOf(heading: string): string {
  const words = heading.toLowerCase().replaceAll(/[^\w -]/g, '')
  return words.replaceAll(' ', '-')
}

for (const [page, exempt] of Object.entries(PAGES)) {
  test(`the tests name exactly the procedures of ${page}`, () => {
    const headings = read(`docs/operating/${page}`).matchAll(/^##+ (.+)$/gm)
    const anchors = new Set([...headings].map((found) => anchorOf(found[1]!)))
    const sources = globSync(TESTS, { cwd: ROOT }).map(read).join('\n')
    const names = sources.matchAll(new RegExp(`'${page}#([\\w-]+)`, 'g'))
    const named = new Set([...exempt, ...[...names].map((found) => found[1]!)])
    const untested = [...anchors].filter((anchor) => !named.has(anchor))
    const unknown = [...named].filter((anchor) => !anchors.has(anchor))
    deepEqual({ untested, unknown }, { untested: [], unknown: [] })
  })
}

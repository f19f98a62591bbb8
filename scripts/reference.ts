// Writes docs/reference/api from the docstrings of everything that the published packages export. With --check it only
// reports which pages are stale, and exits with 1 when one is. In both cases it fails when a public name or member
// has no description, or when an example has a type error.
import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { undescribed } from './reference/model.ts'
import { referencePages } from './reference/pages.ts'
import { publicNames } from './reference/public-names.ts'

const root = join(import.meta.dirname, '..')
const folder = join(root, 'docs', 'reference', 'api')
const names = publicNames(root)
const bare = names.flatMap(({ documented }) => undescribed(documented))
for (const name of bare)
  console.error(`${name} is public, so it needs a description in a docstring`)
const pages = referencePages(names)
if (process.argv.includes('--check')) check(pages)
else write(pages)
if (bare.length > 0) process.exitCode = 1

function write(wanted: ReadonlyMap<string, string>): void {
  rmSync(folder, { recursive: true, force: true })
  mkdirSync(folder, { recursive: true })
  for (const [name, text] of wanted) writeFileSync(join(folder, name), text)
  console.log(`docs/reference/api: ${wanted.size} pages, ${names.length} names`)
}

function check(wanted: ReadonlyMap<string, string>): void {
  const present = new Map(readPages())
  const all = new Set([...wanted.keys(), ...present.keys()])
  const stale = [...all].filter((name) => wanted.get(name) !== present.get(name))
  if (stale.length === 0) return
  console.error(`docs/reference/api is stale (${stale.join(', ')}): run npm run generate`)
  process.exitCode = 1
}

function readPages(): [string, string][] {
  try {
    return readdirSync(folder).map((name) => [name, readFileSync(join(folder, name), 'utf8')])
  } catch {
    return [] // It was never written.
  }
}

// Writes docs/reference/compatibility.md from the handlers that the servers register. With --check it only reports
// whether the file is stale, and exits with 1 when it is.
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { compatibilityPage } from './compatibility/page.ts'
import { servedCodes } from './compatibility/registries.ts'
import { readSources, recordedFrom } from './compatibility/sources.ts'

const root = join(import.meta.dirname, '..')
const file = join(root, 'docs/reference/compatibility.md')
const page = compatibilityPage({
  served: await servedCodes(),
  sources: readSources(root),
  recorded: recordedFrom(root),
})

if (!process.argv.includes('--check')) {
  writeFileSync(file, page)
  console.log('docs/reference/compatibility.md written')
} else if (current() !== page) {
  console.error('docs/reference/compatibility.md is stale: run npm run generate')
  process.exitCode = 1
}

function current(): string | null {
  try {
    return readFileSync(file, 'utf8')
  } catch {
    return null // It was never written.
  }
}

// Writes the manual's pages from the tables of the differential suite and the version matrix. With --check it only
// reports stale pages, and exits with 1 if there is one.
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { differencesPage } from '../e2e/differential/page.ts'
import { versionsPage } from '../e2e/matrix/page.ts'

const pages = {
  'docs/reference/differences.md': differencesPage(),
  'docs/reference/client-versions.md': versionsPage(),
}

for (const [path, page] of Object.entries(pages)) {
  const file = join(import.meta.dirname, '..', path)
  if (!process.argv.includes('--check')) {
    writeFileSync(file, page)
    console.log(`${path} written`)
  } else if (!existsSync(file) || readFileSync(file, 'utf8') !== page) {
    console.error(`${path} is stale: run npm run generate`)
    process.exitCode = 1
  }
}

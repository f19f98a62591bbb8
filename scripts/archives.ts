// `npm run build:archives` replaces dist/archives with an archive for each platform. With platforms as arguments, it
// builds only those, and keeps the others.
import { rmSync, statSync } from 'node:fs'
import { join, relative } from 'node:path'
import { buildArchives } from './archives/build-archives.ts'
import { PLATFORMS } from './archives/platforms.ts'

const root = join(import.meta.dirname, '..')
const target = join(root, 'dist', 'archives')
const all = [...PLATFORMS.keys()]
const named = [...new Set(process.argv.slice(2))]
const unknown = named.find((name) => !PLATFORMS.has(name))
if (unknown !== undefined) {
  console.error(`unknown platform ${unknown}; choose from ${all.join(', ')}`)
  process.exit(2)
}

if (named.length === 0) rmSync(target, { recursive: true, force: true })
for (const file of await buildArchives(root, target, named.length === 0 ? all : named)) {
  console.log(`${relative(root, file)}: ${(statSync(file).size / 2 ** 20).toFixed(0)} MiB`)
}

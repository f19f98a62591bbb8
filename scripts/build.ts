// Builds the packages that users install. `npm run build` writes them to dist/packages/ and packs them into
// dist/tarballs/. With `--folder-only apogee` only that package is built, and not packed.
import { readFileSync, rmSync } from 'node:fs'
import { join, relative } from 'node:path'
import { parseArgs } from 'node:util'
import { buildPackages, pack } from './build/build-packages.ts'
import { PUBLISHED } from './build/published.ts'
import { unlinkUnshipped } from './build/unshipped-links.ts'

/** Matches the temporary clone that npm packs for a git URL. No other checkout may have its pages rewritten. */
const NPM_CLONE = /[\\/]_cacache[\\/]tmp[\\/]git-clone[^\\/]*$/

const { values } = parseArgs({ options: { 'folder-only': { type: 'string' } } })
const only = values['folder-only']
const root = join(import.meta.dirname, '..')
const startedAt = performance.now()
const published = PUBLISHED.filter(({ name }) => only === undefined || name === only)
if (published.length === 0) throw new Error(`${only}: no published package has this name`)

const built = await buildPackages(root, join(root, 'dist', 'packages'), published)
if (NPM_CLONE.test(root)) {
  const manifest = readFileSync(join(root, 'package.json'), 'utf8')
  const { files } = JSON.parse(manifest) as { files: string[] }
  unlinkUnshipped(root, [...files, 'LICENSE', 'package.json'])
}
if (only === undefined) {
  const tarballs = join(root, 'dist', 'tarballs')
  rmSync(tarballs, { recursive: true, force: true })
  for (const { name, folder } of built) {
    const { file, size, unpackedSize, paths } = pack(folder, tarballs)
    const kilobytes = (bytes: number): string => `${(bytes / 1024).toFixed(0)} KiB`
    const sizes = `${kilobytes(size)} packed, ${kilobytes(unpackedSize)} installed`
    console.log(`${name}: ${paths.length} files, ${sizes}, ${relative(root, file)}`)
  }
}
console.log(`build: ${((performance.now() - startedAt) / 1000).toFixed(1)} s`)

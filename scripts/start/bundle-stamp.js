// Records the state of the sources from which the bundle for `npm start` was built.
import { existsSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

/** The bundle is beside src/, so that it finds the files of the checkout by the same relative paths. */
export const BUNDLE_FOLDER = 'packages/apogee/dist'
const STAMP_FILE = `${BUNDLE_FOLDER}/sources.stamp`

export function isCurrent(root) {
  const file = join(root, STAMP_FILE)
  return existsSync(file) && readFileSync(file, 'utf8') === stampOf(root)
}

/** Replaces the bundle. The stamp is taken first and written last, so a failure or a concurrent edit invalidates it. */
export async function rebuild(root, build) {
  const stamp = stampOf(root)
  const folder = join(root, BUNDLE_FOLDER)
  rmSync(folder, { recursive: true, force: true })
  await build(folder)
  writeFileSync(join(root, STAMP_FILE), stamp)
}

/** Uses the status change time, because tools such as `cp -p` preserve the modification time. */
function stampOf(root) {
  const lines = [process.version]
  const add = (path) => {
    const stats = statSync(path, { throwIfNoEntry: false })
    if (stats?.isFile()) lines.push(`${path} ${stats.size} ${stats.ctimeMs}`)
    if (!stats?.isDirectory()) return
    for (const name of readdirSync(path)) {
      if (name !== 'testdata' && !name.endsWith('.test.ts')) add(`${path}/${name}`)
    }
  }
  const packages = join(root, 'packages')
  for (const entry of readdirSync(packages, { withFileTypes: true })) {
    if (!entry.isDirectory()) continue
    add(join(packages, entry.name, 'package.json'))
    add(join(packages, entry.name, 'src'))
  }
  return lines.join('\n')
}

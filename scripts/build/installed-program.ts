// Writes the `apogee` package as it is after an installation, for the image and the archives.
import { chmodSync, cpSync, existsSync, readdirSync, readFileSync } from 'node:fs'
import { basename, dirname, join, relative } from 'node:path'
import { buildPackages } from './build-packages.ts'
import { PUBLISHED } from './published.ts'

const NOT_RUN = /\.(?:map|d\.[cm]?ts)$|[\\/](?:tests?|docs|benchmarks?|examples?|\.bin)$/

/** Writes the package and its dependencies to `target`/apogee. They have the versions of the lock file. */
export async function writeInstalledProgram(root: string, target: string): Promise<void> {
  const published = PUBLISHED.filter(({ name }) => name === 'apogee')
  await buildPackages(root, target, published)
  const program = join(target, 'apogee')
  const copied = new Set<string>()
  const copyDependencies = (folder: string, from: string): void => {
    for (const name of dependenciesOf(folder)) {
      const installed = findPackage(root, name, from)
      if (copied.has(installed)) continue
      copied.add(installed)
      const filter = (path: string): boolean => !NOT_RUN.test(path.slice(installed.length))
      cpSync(installed, join(program, relative(root, installed)), { recursive: true, filter })
      copyDependencies(installed, installed)
    }
  }
  copyDependencies(program, root)
}

function dependenciesOf(folder: string): string[] {
  const manifest = readFileSync(join(folder, 'package.json'), 'utf8')
  const { dependencies = {} } = JSON.parse(manifest) as { dependencies?: Record<string, string> }
  return Object.keys(dependencies)
}

function findPackage(root: string, name: string, from: string): string {
  const folder = join(from, 'node_modules', name)
  if (existsSync(folder)) return folder
  if (from === root) throw new Error(`${name} is not installed`)
  return findPackage(root, name, dirname(from))
}

/** Resets the file modes. Copied files keep the modes of the checkout, which depend on its owner's umask. */
export function makeReadable(folder: string): void {
  for (const entry of readdirSync(folder, { recursive: true, withFileTypes: true })) {
    if (entry.isSymbolicLink()) continue
    const isRun = entry.isDirectory() || basename(entry.parentPath) === 'bin'
    chmodSync(join(entry.parentPath, entry.name), isRun ? 0o755 : 0o644)
  }
}

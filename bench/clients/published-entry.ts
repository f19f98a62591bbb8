// Builds the published packages, which the scenarios measure instead of the sources.
import { join } from 'node:path'
import { mustRun } from '../../e2e/harness/processes.ts'

const TIMEOUT_MS = 10 * 60_000

const built = new Set<string>()

/** Builds a published package from the current sources once, and returns the path of its entry file. */
export async function publishedEntry(name: 'apogee' | 'client'): Promise<string> {
  const root = join(import.meta.dirname, '..', '..')
  const args = [
    join(root, 'scripts', 'build.ts'),
    '--folder-only',
    name === 'client' ? '@apogee/client' : name,
  ]
  if (!built.has(name))
    await mustRun({ command: process.execPath, args, cwd: root, timeoutMs: TIMEOUT_MS })
  built.add(name)
  return join(root, 'dist', 'packages', name, 'dist', 'mod.js')
}

import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { mustRun } from './must-run.ts'

/** Installs the dependencies of a package outside the workspaces, unless they match its lockfile. */
export function installTools(folder: string): void {
  const lockfile = readFileSync(join(folder, 'package-lock.json'), 'utf8')
  const stamp = join(folder, 'node_modules/.installed')
  if (!existsSync(stamp) || readFileSync(stamp, 'utf8') !== lockfile) {
    const options = ['--include=dev', '--ignore-scripts', '--no-audit', '--no-fund']
    mustRun(['npm', 'ci', '--prefix', folder, ...options])
    writeFileSync(stamp, lockfile)
  }
}

import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { mustRun } from '../test/must-run.ts'

/** Installs the site's dependencies unless they match its lockfile, and returns the path of the generator. */
export function installGenerator(site: string): string {
  const lockfile = readFileSync(join(site, 'package-lock.json'), 'utf8')
  const stamp = join(site, 'node_modules/.installed')
  if (!existsSync(stamp) || readFileSync(stamp, 'utf8') !== lockfile) {
    const options = ['--include=dev', '--ignore-scripts', '--no-audit', '--no-fund']
    mustRun(['npm', 'ci', '--prefix', site, ...options])
    writeFileSync(stamp, lockfile)
  }
  return join(site, 'node_modules/vitepress/bin/vitepress.js')
}

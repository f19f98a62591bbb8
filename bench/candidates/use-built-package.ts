// Builds the published package and selects it for all scenarios, because users run that package and not the sources.
// The harness reads APOGEE_BIN when it is imported, so main.ts imports this module first, and the build is synchronous.
import { execFileSync } from 'node:child_process'
import { join, resolve } from 'node:path'

const root = join(import.meta.dirname, '..', '..')
const given = process.env['APOGEE_BIN']
if (given === undefined && !process.argv.includes('--help')) {
  execFileSync(process.execPath, [join(root, 'scripts', 'build.ts'), '--folder-only', 'apogee'])
}
process.env['APOGEE_BIN'] = resolve(root, given ?? 'dist/packages/apogee/bin/apogee.js')

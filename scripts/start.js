// Runs the program for `npm start`. Loading the source modules one by one takes most of a start, so this script loads
// the bundle that `npm ci` has built, unless a source file has changed since. It is JavaScript, so that a start from the
// bundle never loads the TypeScript compiler.
import module from 'node:module'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { BUNDLE_FOLDER, isCurrent } from './start/bundle-stamp.js'

const root = fileURLToPath(new URL('..', import.meta.url))

if (isCurrent(root)) {
  module.enableCompileCache(join(root, 'node_modules/.cache/apogee'))
  const { main } = module.createRequire(import.meta.url)(join(root, BUNDLE_FOLDER, 'main.js'))
  await main(process.argv)
} else {
  await import('../packages/apogee/bin/apogee.js')
}

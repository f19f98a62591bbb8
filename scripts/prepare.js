// npm runs this script after `npm ci` in a checkout, and before it packs this repository for users who install it by its
// git URL. It is JavaScript, because it must run on any version of Node. The build itself runs on the version that the
// workspace pins.
import { spawnSync } from 'node:child_process'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { pinnedNode } from '../packages/apogee/bin/pinned-node.js'

const SCRIPT_TIMEOUT_MS = 600_000
const root = join(dirname(fileURLToPath(import.meta.url)), '..')

if (isPacked()) {
  process.exitCode = run('./build.ts', '--folder-only', 'apogee')
} else if (process.env._PACOTE_NO_PREPARE_ === undefined) {
  // npm sets this variable while it installs the development tools of a git dependency. Nobody starts the sources then.
  // A failure here only makes `npm start` slower, so it does not fail the installation.
  if (run('./start/build.js') !== 0)
    console.warn('Bundling failed; `npm start` will run the sources.')
  run('./start/warm.js', 'scripts/start.js')
  // Other commands and the tests run the sources.
  run('./start/warm.js', 'packages/apogee/bin/apogee.js')
}

/** Runs a script of this folder, and returns its exit code. */
function run(script, ...args) {
  const words = [join(root, 'scripts', script), ...args]
  const options = { cwd: root, stdio: 'inherit', timeout: SCRIPT_TIMEOUT_MS }
  const { status, error } = spawnSync(pinnedNode() ?? process.execPath, words, options)
  if (error !== undefined) console.error(`${script}: ${error.message}`)
  return status ?? 1
}

/**
 * Tells whether npm is packing this repository. npm sets npm_package_resolved to the folder that it packs. For a linked
 * package it is `file:…`, and after `npm ci` it is missing.
 */
function isPacked() {
  const resolved = process.env.npm_package_resolved ?? 'file:'
  return process.argv.includes('--published') || !resolved.startsWith('file:')
}

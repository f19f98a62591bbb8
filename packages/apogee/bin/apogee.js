#!/usr/bin/env node
// The launcher of the program. In an installed package it loads the compiled program. In a checkout it runs the
// sources, with the Node that the workspace pins when the Node on the PATH is too old for them. The launcher is
// JavaScript, so that it can turn on the compile cache before the first TypeScript file is loaded: a warm start then
// never loads the compiler.
import { spawn } from 'node:child_process'
import { existsSync, realpathSync } from 'node:fs'
import module from 'node:module'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'

const self = fileURLToPath(import.meta.url)
const folder = dirname(self)
const SOURCE = '../src/main.ts'
const isCheckout = existsSync(join(folder, SOURCE))
/**
 * Paths of the compiled program. In a package from the registry it is beside this folder; a package that was installed
 * from a git URL has the folders of the repository.
 */
const COMPILED = ['../dist/main.js', '../../../dist/packages/apogee/dist/main.js']
const PINNED_MAJOR = 26
const SIGNAL_NUMBERS = { SIGHUP: 1, SIGINT: 2, SIGKILL: 9, SIGTERM: 15 }

if (isCheckout ? await runsSources() : isNewEnough()) {
  module.enableCompileCache(join(modulesFolder(), '.cache/apogee'))
  quietSqlite()
  const { main } = await import(isCheckout ? SOURCE : compiledProgram())
  await main(process.argv)
} else await runPinned()

/**
 * Finds the node_modules in which this package is installed or linked, for the compile cache. The cache must not be in
 * a folder that other users can write to, because its code is run.
 */
function modulesFolder() {
  const name = 'node_modules'
  const at = folder.lastIndexOf(name)
  if (at >= 0) return folder.slice(0, at + name.length)
  // In an archive, the package has its own node_modules.
  const own = join(folder, '..', name)
  return !isCheckout && existsSync(own) ? own : join(folder, '../../..', name)
}

function compiledProgram() {
  return COMPILED.find((program) => existsSync(join(folder, program)))
}

/**
 * Hides the warning of Node 22 that SQLite is experimental. The store's lock uses node:sqlite, so the warning would
 * appear at every start, and whoever runs a broker cannot do anything about it.
 */
function quietSqlite() {
  const emitWarning = process.emitWarning.bind(process)
  process.emitWarning = (warning, ...rest) => {
    if (!String(warning).startsWith('SQLite is an experimental feature')) {
      emitWarning(warning, ...rest)
    }
  }
}

/**
 * Stripping types is not enough: the sources use the syntax and the library of the pinned Node version. If that version is
 * not installed, any Node that supports `await using` is tried.
 */
async function runsSources() {
  const major = Number.parseInt(process.versions.node, 10)
  if (!process.features.typescript || major < 24) return false
  if (major >= PINNED_MAJOR) return true
  // Without libatomic, `npm ci` puts Node 24 in the place of the pinned one.
  const pinned = (await import('./pinned-node.js')).pinnedNode()
  return pinned === null || realpathSync(pinned) === process.execPath
}

/** Whether Node is 22.15 or newer: older versions have no zstd in node:zlib. */
function isNewEnough() {
  const [major, minor] = process.versions.node.split('.').map(Number)
  return major > 22 || (major === 22 && minor >= 15)
}

async function runPinned() {
  // pinned-node.js is not in published packages.
  const node = isCheckout ? (await import('./pinned-node.js')).pinnedNode() : null
  if (node === null) {
    const remedy = isCheckout ? ' In a checkout, run: npm ci' : ''
    const needed = isCheckout ? PINNED_MAJOR : '22.15'
    process.stderr.write(
      `apogee needs Node ${needed} or newer; this is ${process.version}.${remedy}\n`,
    )
    process.exit(1)
  }
  // The IPC channel closes when this process ends, in whatever way, so that the child notices it.
  const child = spawn(node, [self, ...process.argv.slice(2)], {
    stdio: ['inherit', 'inherit', 'inherit', 'ipc'],
  })
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGUSR2']) {
    process.on(signal, () => child.kill(signal))
  }
  child.on('error', (error) => {
    process.stderr.write(`apogee: cannot start ${node}: ${error.message}\n`)
    process.exit(1)
  })
  child.on('exit', (code, signal) => process.exit(code ?? 128 + (SIGNAL_NUMBERS[signal] ?? 0)))
}

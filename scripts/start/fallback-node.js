// Replaces the pinned Node.js 26 with Node.js 24 where the former does not start, because the system lacks libatomic.
// `npm ci` runs this script on npm's own Node.js, after prepare.js has failed, and runs prepare.js again if it succeeds.
import { spawnSync } from 'node:child_process'
import { mkdtempSync, renameSync, rmSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { pinnedNode } from '../../packages/apogee/bin/pinned-node.js'

const VERSION = '24.18.1'
const DOWNLOAD_TIMEOUT_MS = 600_000

const pinned = pinnedNode()
const tried = pinned === null ? null : spawnSync(pinned, ['--version'], { encoding: 'utf8' })
// prepare.js has failed for an unrelated reason, which it has already reported.
if (tried === null || tried.status === 0) process.exit(1)
if (!String(tried.stderr).includes('libatomic')) {
  stop(
    'The pinned Node.js does not run here. It needs glibc 2.28 or newer; otherwise use the container image.',
  )
}
if (!replace(pinned)) {
  stop(
    `Node.js ${VERSION} could not be installed. Install libatomic1 (Debian, Ubuntu) or libatomic (Fedora, RHEL), and retry.`,
  )
}
console.error(
  `This system lacks libatomic, which Node.js 26 needs, so Apogee uses Node.js ${VERSION}.`,
)

function replace(binary) {
  const name = `node-linux-${process.arch}`
  const folder = mkdtempSync(join(dirname(binary), 'fallback-'))
  try {
    const options = [
      '--global=false',
      '--no-save',
      '--ignore-scripts',
      '--no-audit',
      '--no-fund',
      '--silent',
    ]
    const args = [
      process.env.npm_execpath,
      'install',
      `${name}@${VERSION}`,
      '--prefix',
      folder,
      ...options,
    ]
    const { status } = spawnSync(process.execPath, args, {
      cwd: folder,
      stdio: 'inherit',
      timeout: DOWNLOAD_TIMEOUT_MS,
    })
    if (status === 0) renameSync(join(folder, 'node_modules', name, 'bin', 'node'), binary)
    return status === 0
  } finally {
    rmSync(folder, { recursive: true })
  }
}

function stop(reason) {
  console.error(reason)
  process.exit(1)
}

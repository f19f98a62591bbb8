// Starts the given launcher once and ends it; `npm ci` calls this. Node keeps the code that it compiles, so that the first
// real start is as fast as later ones. Never fails, because without it only the first start is slower.
import { spawn } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'

const LIMIT_MS = 15_000

const folder = mkdtempSync(join(tmpdir(), 'apogee-warm-'))
const launcher = process.argv[2]
const ports = ['--port', '0', '--namesrv-port', '0', '--http-port', '0', '--log-format', 'json']
const args = [launcher, 'start', ...ports, '--store', join(folder, 'store')]
const child = spawn(process.execPath, args, { stdio: ['ignore', 'pipe', 'ignore'] })
const limit = setTimeout(() => child.kill('SIGKILL'), LIMIT_MS)
child.stdout.on('data', (text) => {
  if (String(text).includes('boot success')) child.kill('SIGTERM')
})
child.on('error', () => done())
child.on('close', () => done())

function done() {
  clearTimeout(limit)
  rmSync(folder, { recursive: true, force: true })
}

// Builds the archives, and runs the smoke test from those that this machine can run or emulate.
import { deepEqual, equal, match } from 'node:assert/strict'
import { mkdirSync, readdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { test } from 'node:test'
import { buildArchives } from '../../scripts/archives/build-archives.ts'
import { PLATFORMS } from '../../scripts/archives/platforms.ts'
import { rootFolder } from '../harness/builds.ts'
import { mustRun, runCommand, temporaryFolder } from '../harness/processes.ts'

const timeoutMs = 900_000
const SMOKE = join(rootFolder, 'e2e/archives/smoke.ts')
const PASSED = /passed: server[\s\S]+passed: raftGroup[\s\S]+passed: embedded/

const folder = temporaryFolder('archives')
const built = join(folder, 'built')
const archives = new Map<string, string>()

/** Builds the archive at its first use. Returns its top folder. */
async function unpack(platform: string): Promise<string> {
  const file = archives.get(platform) ?? (await buildArchives(rootFolder, built, [platform]))[0]!
  archives.set(platform, file)
  const cwd = join(folder, `消息 队列 ${platform}`)
  mkdirSync(cwd, { recursive: true })
  if (file.endsWith('.zip'))
    await mustRun({ command: 'unzip', args: ['-qo', file], cwd, timeoutMs })
  else await mustRun({ command: 'tar', args: ['-xzf', file], cwd, timeoutMs })
  const names = readdirSync(cwd)
  deepEqual(names, [basename(file).replace(/\.(?:zip|tar\.gz)$/, '')])
  return join(cwd, names[0]!)
}

test('every archive has a checksum, the license of Node.js, and no symbolic link', async () => {
  for (const platform of PLATFORMS.keys()) {
    const top = await unpack(platform)
    match(readFileSync(join(top, 'node', 'LICENSE'), 'utf8'), /^Node\.js is licensed/)
    const entries = readdirSync(top, { recursive: true, withFileTypes: true })
    deepEqual(
      entries.filter((entry) => entry.isSymbolicLink()),
      [],
    )
  }
  const checked = await mustRun({
    command: 'sha256sum',
    args: ['-c', 'SHA256SUMS'],
    cwd: built,
    timeoutMs,
  })
  equal(checked.match(/: OK$/gm)?.length, PLATFORMS.size)
})

test('linux-x64 passes the smoke test', async () => {
  const top = await unpack('linux-x64')
  match(
    await mustRun({ command: join(top, 'node/bin/node'), args: [SMOKE, top], timeoutMs }),
    PASSED,
  )
})

test('linux-arm64 passes the smoke test under qemu-user', async () => {
  const top = await unpack('linux-arm64')
  // The kernel cannot start the binary, so a script takes its place. Cluster nodes start through qemu directly, because
  // their command line must not change after the start.
  const node = join(top, 'node/bin/node')
  renameSync(node, `${node}.arm64`)
  const qemu = [
    '/usr/bin/qemu-aarch64',
    '-L',
    '/usr/aarch64-linux-gnu',
    `${node}.arm64`,
    '--require',
    `${node}.cjs`,
  ]
  writeFileSync(node, `#!/bin/sh\nexec '${qemu.join("' '")}' "$@"\n`, { mode: 0o755 })
  const preload = `const qemu = ${JSON.stringify(qemu)}
    const { prototype } = require('node:child_process').ChildProcess
    const { spawn } = prototype
    prototype.spawn = function (options) {
      const emulated = { file: qemu[0], args: [...qemu, ...options.args.slice(1)] }
      return spawn.call(this, options.file === process.execPath ? { ...options, ...emulated } : options)
    }`
  writeFileSync(`${node}.cjs`, preload)
  match(await mustRun({ command: node, args: [SMOKE, top], timeoutMs }), PASSED)
})

test('win-x64 passes the smoke test under Wine', async (t) => {
  const top = await unpack('win-x64')
  const env = {
    WINEPREFIX: join(folder, 'wine'),
    WINEDEBUG: '-all',
    // Without these, Wine offers downloads, and waits in a debugger after a crash.
    WINEDLLOVERRIDES: 'mscoree,mshtml=;winedbg.exe=d',
    LC_ALL: 'C.UTF-8',
  }
  t.after(() => runCommand({ command: 'wineserver', args: ['--kill'], env, timeoutMs }))
  await mustRun({ command: 'wine', args: ['winecfg', '-v', 'win10'], env, timeoutMs })
  const node = join(top, 'node/node.exe')
  // Under Wine, node:assert cannot load when the output is a pipe of this process.
  const script = 'wine "$@" >"$0" 2>&1; status=$?; cat "$0"; exit $status'
  const args = ['-c', script, join(folder, 'wine.log'), node, `Z:${SMOKE}`, `Z:${top}`]
  match(await mustRun({ command: 'sh', args, env, timeoutMs }), PASSED)
  // Apogee itself must work with such a pipe.
  const version = [node, `Z:${top}/lib/apogee/bin/apogee.js`, '--version']
  match(await mustRun({ command: 'wine', args: version, env, timeoutMs }), /^\d+\.\d+\.\d+/)
})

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
const PASSED = /passed: server\s+passed: raftGroup\s+passed: embedded/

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
  // The kernel cannot start the binary, so a script takes its place, also for the processes that Apogee starts.
  const node = join(top, 'node/bin/node')
  renameSync(node, `${node}.arm64`)
  writeFileSync(`${node}.cjs`, `process.execPath = ${JSON.stringify(node)}`)
  const qemu = '/usr/bin/qemu-aarch64 -L /usr/aarch64-linux-gnu'
  writeFileSync(node, `#!/bin/sh\nexec ${qemu} "$0.arm64" --require "$0.cjs" "$@"\n`, {
    mode: 0o755,
  })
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
  const args = [join(top, 'node/node.exe'), `Z:${SMOKE}`, `Z:${top}`]
  // Node.js cannot open the pipes of this process, and Apogee's replacement for them is part of the test.
  match(await mustRun({ command: 'wine', args, env, timeoutMs }), PASSED)
})

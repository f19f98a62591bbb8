// The README's commands and the Linux archive in a minimal Debian, which like node:22-slim has no libatomic and no git.
import { doesNotMatch, match } from 'node:assert/strict'
import { cpSync, mkdirSync, readdirSync, realpathSync, symlinkSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { test } from 'node:test'
import { buildArchives } from '../../scripts/archives/build-archives.ts'
import { writeNode } from '../../scripts/archives/node-binary.ts'
import { PLATFORMS } from '../../scripts/archives/platforms.ts'
import { rootFolder } from '../harness/builds.ts'
import { mustRun, RunningProcess, temporaryFolder } from '../harness/processes.ts'

const timeoutMs = 900_000
const folder = temporaryFolder('bare-machine')
const root = join(folder, 'root')
await mustRun({
  command: '/usr/sbin/debootstrap',
  args: ['--variant=minbase', 'bookworm', root],
  timeoutMs,
})

/** Returns the `unshare` arguments that run a script in the chroot. Its network is isolated unless `downloads` is set. */
function inside(script: string, downloads = false): string[] {
  const setUp = [
    'mount -t proc proc "$0/proc"',
    'mount --rbind /dev "$0/dev"',
    ...(downloads ? [] : ['ip link set lo up']),
    'exec chroot "$0" env -u APOGEE_BIN PATH=/usr/local/bin:/usr/bin HOME=/root sh -ec "exec 2>&1; $1"',
  ]
  const namespaces = ['--mount', '--pid', '--kill-child', ...(downloads ? [] : ['--net'])]
  return [...namespaces, 'sh', '-ec', setUp.join('\n'), root, script]
}

function run(script: string, downloads = false): Promise<string> {
  return mustRun({ command: 'unshare', args: inside(script, downloads), timeoutMs })
}

/** Installs Node.js 22 and npm, with this machine's access to the registry. Returns the options for `npm ci`. */
async function installNode(): Promise<string> {
  const ask = async (script: string): Promise<string> =>
    (await mustRun({ command: 'sh', args: ['-c', script], timeoutMs })).trim()
  writeNode(rootFolder, { node: PLATFORMS.get('win-x64')!.license! }, join(root, 'usr/local'))
  const npm = dirname(dirname(realpathSync(await ask('command -v npm'))))
  cpSync(npm, join(root, 'usr/local/lib/node_modules/npm'), { recursive: true })
  symlinkSync('../lib/node_modules/npm/bin/npm-cli.js', join(root, 'usr/local/bin/npm'))
  for (const file of ['/etc/hosts', process.env['NODE_EXTRA_CA_CERTS']])
    if (file !== undefined) cpSync(file, join(root, file), { dereference: true })
  return `--registry ${await ask('npm config get registry')} --no-audit`
}

test('the archive passes the smoke test with nothing else installed', async () => {
  const [archive] = await buildArchives(rootFolder, folder, ['linux-x64'])
  await mustRun({ command: 'tar', args: ['-xzf', archive!], cwd: join(root, 'opt'), timeoutMs })
  cpSync(join(import.meta.dirname, 'smoke.ts'), join(root, 'smoke.mts'))
  match(await run('cd /opt/apogee-*; node/bin/node /smoke.mts .'), /passed: embedded/)
})

test('npm ci, npm start and npm test work with only Node.js 22 and npm', async (t) => {
  doesNotMatch(readdirSync(join(root, 'usr/lib/x86_64-linux-gnu')).join(), /libatomic/)
  const options = await installNode()
  mkdirSync(join(root, 'clone'))
  const copy = `git ls-files -z | tar -c --null -T - | tar -x -C "$0"`
  await mustRun({
    command: 'sh',
    args: ['-c', copy, join(root, 'clone')],
    cwd: rootFolder,
    timeoutMs,
  })
  match(await run(`cd /clone; npm ci ${options}`, true), /so Apogee uses Node\.js 24/)

  const args = inside('cd /clone; npm start')
  const server = new RunningProcess({
    name: 'npm start',
    command: 'unshare',
    args,
    logFile: join(folder, 'start.log'),
  })
  t.after(() => server.kill())
  await server.waitForLine(/boot success/, timeoutMs)
  server.kill()
  match(await run('cd /clone; node packages/apogee/bin/apogee.js --version'), /^\d+\.\d+\.\d+/)
  match(await run('cd /clone; npm test'), /fail 0/)
})

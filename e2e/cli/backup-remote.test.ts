// Copies backups to a real SeaweedFS with rclone, as docs/operating/backup.md and the Helm chart do. The tests share
// one broker and one bucket, and each continues from the previous one.
import { deepEqual, doesNotMatch, equal, match, notEqual, ok } from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { cpSync, globSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import type { IncomingMessage } from 'node:http'
import { dirname, join } from 'node:path'
import { after, before, test } from 'node:test'
import { RocketMQ } from 'apogee'
import { untilBooted } from '../harness/apogee.ts'
import { apogeeBin, condaProgram, rootFolder } from '../harness/builds.ts'
import {
  endAllProcesses,
  freePorts,
  mustRun,
  RunningProcess,
  runCommand,
  temporaryFolder,
} from '../harness/processes.ts'
import { until } from '../harness/until.ts'
import { type HeldRequest, type Hold, S3_KEYS, S3Server } from './s3-server.ts'

const timeoutMs = 120_000
const FILES = join(rootFolder, 'deploy/helm/apogee/files')
const LOCAL = 'backups/broker-a'
const TOPIC = 'private-orders'
const credentials = { accessKey: 'admin', secretKey: 'private-admin-password' }

const cwd = temporaryFolder('backup-remote')
const s3 = await S3Server.start()
const nameservers = `127.0.0.1:${await freePorts(1)}`
const page = readFileSync(join(rootFolder, 'docs/operating/backup.md'), 'utf8')
const [BACK_UP_AND_UPLOAD, DOWNLOAD_AND_VERIFY, CHECK] = [...page.matchAll(/```sh\n([^`]+)```/g)]
  .map((found) => found[1]!.replaceAll('/backups', 'backups').replace('ns1:9876', nameservers))
  .filter((block) => block.includes('backup-remote.sh')) as [string, string, string]
const [BACK_UP, UPLOAD] = BACK_UP_AND_UPLOAD.trim().split(' && ') as [string, string]
const env = {
  PATH: `${cwd}/bin:${dirname(await condaProgram('rclone', 'conda-s3'))}:${process.env['PATH']}`,
  HOME: cwd,
  XDG_CONFIG_HOME: cwd,
  TMPDIR: cwd,
  RCLONE_CONFIG: join(cwd, 'rclone.conf'),
  AWS_EC2_METADATA_DISABLED: 'true',
  AWS_CA_BUNDLE: '',
  NAMESRV_ADDR: nameservers,
  APOGEE_ACCESS_KEY: credentials.accessKey,
  APOGEE_SECRET_KEY: credentials.secretKey,
}
const sent: string[] = []
let broker: RunningProcess
/** The files of the last upload that took effect. */
let uploaded: Record<string, string>

function shell(script: string): Parameters<typeof mustRun>[0] {
  return { command: 'sh', args: ['-ec', script], cwd, env, timeoutMs }
}

const run = (script: string): Promise<string> => mustRun(shell(script))
const uploadOf = (folder: string): string => UPLOAD.replace(LOCAL, folder)
const downloadTo = (folder: string): string =>
  `sh backup-remote.sh download ${folder} vault:mq/broker-a`

function start(name: string, script: string): RunningProcess {
  const logFile = join(cwd, `${name}.log`)
  rmSync(logFile, { force: true })
  return new RunningProcess({ ...shell(script), name, logFile, hasGroup: true })
}

async function refused(script: string, error: RegExp, exitCode = 1): Promise<void> {
  const { code, stderr } = await runCommand(shell(script))
  match(stderr, error)
  equal(code, exitCode)
}

async function startBroker(): Promise<void> {
  const script = `export APOGEE_ADMIN_PASSWORD=${credentials.secretKey} APOGEE_CLUSTER_SECRET=private-cluster-secret
    exec apogee start --store store --namesrv-port ${nameservers.split(':')[1]} --port 0 --http-port 0 \
      --set grpcServerPort=-1 --set mappedFileSizeCommitLog=1048576 --set maxMessageSize=65536`
  broker = await untilBooted(start('broker', script))
}

/** Sends about 400 KB, so that log files grow and fill up. */
async function send(): Promise<void> {
  await using mq = new RocketMQ({ nameservers, credentials })
  const producer = await mq.producer({ topics: [TOPIC], timeoutMs })
  const bodies = Array.from({ length: 120 }, (_, index) =>
    `private-body ${sent.length + index} `.padEnd(3000, '.'),
  )
  await Promise.all(bodies.map((body) => producer.send({ topic: TOPIC, body })))
  sent.push(...bodies)
}

function filesOf(folder: string, pattern = '**'): Map<string, Buffer> {
  const entries = globSync(pattern, { cwd: join(cwd, folder), withFileTypes: true })
  const paths = entries.filter((one) => one.isFile()).map((one) => join(one.parentPath, one.name))
  return new Map(paths.map((path) => [path.slice(join(cwd, folder).length), readFileSync(path)]))
}

function checksumsOf(folder: string): Record<string, string> {
  const files = [...filesOf(folder, '{manifest,log/*,tables-*/*}')]
  return Object.fromEntries(
    files.map(([name, bytes]) => [name, createHash('sha256').update(bytes).digest('hex')]),
  )
}

async function assertDownload(): Promise<void> {
  await run(`rm -rf copy; ${downloadTo('copy')}`)
  deepEqual(checksumsOf('copy'), uploaded)
}

async function startHeld(script: string, hold: Hold): Promise<[RunningProcess, HeldRequest]> {
  const held = s3.hold(hold)
  const running = start('held', script)
  const first = await Promise.race([held, running.exited])
  ok('release' in first, `no request was held: ${readFileSync(running.logFile, 'utf8')}`)
  return [running, first]
}

async function interrupt(script: string, hold: Hold): Promise<void> {
  const [running] = await startHeld(script, hold)
  running.kill()
  await running.exited
}

/** Names are encrypted, so only its depth tells an index (/BUCKET/mq/broker-a/indexes/UPLOAD) from a file. */
function of(method: string, kind: 'index' | 'file'): Hold['matches'] {
  return (request) => {
    const depth = request.url!.split('?')[0]!.split('/').length - 1
    return request.method === method && (kind === 'index' ? depth === 5 : depth > 5)
  }
}

function isLogFile(request: IncomingMessage): boolean {
  return of('PUT', 'file')(request) && Number(request.headers['content-length']) > 100_000
}

before(async () => {
  mkdirSync(join(cwd, 'bin'))
  const launcher = `#!/bin/sh\nexec '${process.execPath}' '${apogeeBin}' "$@"\n`
  writeFileSync(join(cwd, 'bin/apogee'), launcher, { mode: 0o755 })
  cpSync(join(FILES, 'backup-remote.sh'), join(cwd, 'backup-remote.sh'))
  const configuration = /```ini\n([^`]+)```/
    .exec(page)![1]!
    .replace('https://s3.example.com', s3.endpoint)
    .replace('ACCESS_KEY', S3_KEYS.accessKey)
    .replace('SECRET_KEY', S3_KEYS.secretKey)
    .replace('OBSCURED_PASSWORD', (await run('echo test-password | rclone obscure -')).trim())
  writeFileSync(env.RCLONE_CONFIG, configuration)
  await startBroker()
  await run(`apogee topic create ${TOPIC}`)
  await until('SeaweedFS', timeoutMs, async () => (await fetch(s3.endpoint)).status === 403)
  await run('rclone mkdir s3:mq-backups --s3-no-check-bucket=false')
})

after(async () => {
  await s3.stop()
  await endAllProcesses()
})

test('an interrupted first upload is no backup, and the next one resumes it', async () => {
  await send()
  await run(BACK_UP)
  await refused(UPLOAD.replace('vault:', 's3:mq-backups/'), /^UPLOAD_NOT_ENCRYPTED/)
  await interrupt(UPLOAD, { matches: of('PUT', 'index'), delivered: 'nothing' })
  await refused(downloadTo('copy'), /^BACKUP_NOT_FOUND/m, 66)
  const bytes = s3.receivedBytes
  await run(UPLOAD)
  ok(s3.receivedBytes - bytes < 10_000)
  uploaded = checksumsOf(LOCAL)
  await assertDownload()
})

const STAGES: readonly (readonly [stage: string, hold: Hold, isComplete: boolean])[] = [
  ['in the middle of a log file', { matches: isLogFile, delivered: 'half' }, false],
  ['after a log file', { matches: isLogFile, delivered: 'all' }, false],
  ['in the middle of the index', { matches: of('PUT', 'index'), delivered: 'half' }, false],
  ['after the index', { matches: of('PUT', 'index'), delivered: 'all' }, true],
  ['while it deletes indexes', { matches: of('DELETE', 'index'), delivered: 'all' }, true],
  ['while it deletes files', { matches: of('DELETE', 'file'), delivered: 'all' }, true],
]
for (const [stage, hold, isComplete] of STAGES) {
  test(`an upload that is killed ${stage} leaves the ${isComplete ? 'new' : 'previous'} backup`, async () => {
    await send()
    await run(`${BACK_UP} --keep 0`)
    await interrupt(UPLOAD, hold)
    if (isComplete) uploaded = checksumsOf(LOCAL)
    await assertDownload()
  })
}

test('an upload that overlaps with a backup has no effect, and excludes a second upload', async () => {
  await send()
  await run(BACK_UP)
  const [upload, held] = await startHeld(UPLOAD, { matches: isLogFile, delivered: 'nothing' })
  await refused(UPLOAD, /^UPLOAD_LOCKED/)
  await send()
  await run(`${BACK_UP} --keep 0`)
  held.release()
  equal((await upload.exited).code, 1)
  match(readFileSync(upload.logFile, 'utf8'), /^BACKUP_CHANGED/m)
  await assertDownload()
})

test('of two directories that upload at once, the slower one fails', async () => {
  await run(BACK_UP.replace(LOCAL, 'copy'))
  const hold = { matches: isLogFile, delivered: 'nothing' } as const
  const [slower, held] = await startHeld(uploadOf('copy'), hold)
  await run(BACK_UP_AND_UPLOAD)
  uploaded = checksumsOf(LOCAL)
  held.release()
  equal((await slower.exited).code, 1)
  match(readFileSync(slower.logFile, 'utf8'), /^UPLOAD_OTHER_BACKUP/m)
  await refused(uploadOf('copy'), /^UPLOAD_OTHER_BACKUP/)
})

test('an empty, new or damaged directory does not replace the backup', async () => {
  await refused(`mkdir new; ${uploadOf('new')}`, /^BACKUP_NOT_FOUND/)
  await refused(`${BACK_UP.replace(LOCAL, 'new')}; ${uploadOf('new')}`, /^UPLOAD_OTHER_BACKUP/m)
  for (const damage of [
    'rm log/00000000000000000000',
    'truncate -s -1 log/*',
    'rm tables-*/users.json',
    'sed -i s/broker-a/broker-b/ manifest',
  ]) {
    await run(`rm -rf damaged; cp -a ${LOCAL} damaged; cd damaged; ${damage}`)
    await refused(uploadOf('damaged'), /^BACKUP_DAMAGED/)
  }
  await refused(downloadTo(LOCAL), /^BACKUP_FOLDER_NOT_EMPTY/)
  await assertDownload()
})

test('an upload sends only changes, replaces lost objects, and keeps only the last two uploads', async () => {
  const bytes = s3.receivedBytes
  await run(BACK_UP_AND_UPLOAD)
  ok(s3.receivedBytes - bytes < 1_200_000 && sent.length * 3000 > 3_000_000)
  await run('rclone delete vault:mq/broker-a/files --include 00000000000000000000')
  await refused(`rm -rf copy; ${downloadTo('copy')}`, /^BACKUP_DAMAGED.*log\/0{20}/m)
  await run(UPLOAD)
  uploaded = checksumsOf(LOCAL)

  await run('rclone copy vault:mq/broker-a decrypted')
  const indexes = [...filesOf('decrypted/indexes').values()]
  equal(indexes.length, 2)
  const lines = indexes.join('').trim().split('\n')
  const used = new Set(lines.map((line) => line.replace(/.* (\S+) (\S+)$/, '/$2/$1')))
  const unused = [...filesOf('decrypted/files').keys()].filter((name) => !used.has(name))
  deepEqual(unused, [])
})

test('a check finds an emptied object, and the next upload replaces it', async () => {
  match(await run(CHECK), /is intact/)
  const object = (await run('rclone lsf -R --include users.json --files-only vault:mq')).split('\n')
  const name = (await run(`rclone backend encode vault: mq/${object[0]}`)).trim()
  await run(`: >empty; rclone copyto empty s3:mq-backups/${name}`)
  await refused(CHECK, /^BACKUP_DAMAGED.*users\.json/m)
  await run(`${UPLOAD}; ${CHECK}`)
  await assertDownload()
})

test('no name, body or password is readable in the bucket', async () => {
  await run('rclone copy s3:mq-backups raw')
  equal(filesOf('raw').size, filesOf('decrypted').size)
  const textOf = (folder: string): string => [...filesOf(folder)].flat().join('\n')
  const [raw, decrypted] = [textOf('raw'), textOf('decrypted')]
  const names = ['broker-a', 'manifest', 'users.json', '0000000000']
  for (const text of [...names, TOPIC, 'private-body', credentials.secretKey]) {
    ok(decrypted.includes(text), text)
    ok(!raw.includes(text), text)
  }
})

test("the chart's containers continue the backup on an empty volume, although another broker name fails", async () => {
  // The image of rclone has BusyBox's shell and tools.
  await run('mkdir busybox chart; busybox --install -s busybox')
  for (const name of ['backup', 'backup-transfer']) {
    const text = readFileSync(join(FILES, `${name}.sh`), 'utf8')
    const local = text.replaceAll(/\/etc\/apogee\/|\/tmp\//g, 'chart/')
    writeFileSync(join(cwd, 'chart', name), local.replaceAll('/backups', 'backups'))
  }
  cpSync(join(FILES, 'backup-remote.sh'), join(cwd, 'chart/backup-remote'))
  writeFileSync(join(cwd, 'chart/admin'), 'exec apogee "$@"')
  const variables = 'export BROKER_NAMES="broker-x broker-a" REMOTE=vault:mq'
  const transfer = `${variables} PATH="$PWD/busybox:$PATH"; sh chart/backup-transfer`
  await send()
  await run(`rm -r backups; mkdir backups; ${transfer} download`)
  deepEqual(checksumsOf(LOCAL), uploaded)
  await run(`${variables}; sh chart/backup`)
  const { code, stderr, stdout } = await runCommand(shell(`${transfer} upload`))
  match(stderr, /^broker-x was not uploaded/)
  match(stdout, /^Uploaded .*broker-a/)
  doesNotMatch(stderr, /broker-a/)
  equal(code, 1)
  const checked = await runCommand(shell(`${transfer} check`))
  match(checked.stderr, /^BACKUP_NOT_FOUND.*broker-x/m)
  match(checked.stdout, /broker-a is intact/)
  equal(checked.code, 1)
  notEqual(checksumsOf(LOCAL)['/manifest'], uploaded['/manifest'])
  uploaded = checksumsOf(LOCAL)
})

test('after the loss of everything local, a resumed download restores every message', async () => {
  broker.kill()
  await broker.exited
  await run('rm -r store backups copy new damaged decrypted raw')
  await interrupt(DOWNLOAD_AND_VERIFY, { matches: of('GET', 'file'), delivered: 'all' })
  await refused(`apogee verify ${LOCAL}`, /no completed backup/)
  const points = (await run(DOWNLOAD_AND_VERIFY)).match(/^ *\d{4}-\S+Z/gm)
  equal(points?.length, 4)
  deepEqual(checksumsOf(LOCAL), uploaded)
  await run(`apogee restore ${LOCAL} --store store`)
  await startBroker()

  await using mq = new RocketMQ({ nameservers, credentials })
  const subscriptions = { [TOPIC]: '*' }
  const consumer = await mq.consumer({ group: 'audit', subscriptions, from: 'first' })
  const received = new Set<string>()
  await consumer.run(({ body }) => void received.add(body.toString()))
  await until('every message', timeoutMs, () => received.size >= sent.length)
  deepEqual(received, new Set(sent))
  await run(BACK_UP_AND_UPLOAD)
})

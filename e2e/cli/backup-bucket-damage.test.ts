// Damages the objects of a bucket, which is a local directory behind rclone's crypt remote. The bucket has two uploads of
// one backup: the first with one restore point, and the second with two. Both points use the same log file.
import { deepEqual, doesNotMatch, equal, match } from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import {
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  truncateSync,
  writeFileSync,
} from 'node:fs'
import { dirname, join } from 'node:path'
import { after, before, beforeEach, test } from 'node:test'
import { verifyBackup } from '@apogee/broker'
import { nodeEnv } from '@apogee/env/node'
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

const timeoutMs = 120_000
const LOG = 'log/00000000000000000000'
const cwd = temporaryFolder('backup-bucket-damage')
const nameservers = `127.0.0.1:${await freePorts(1)}`
const APOGEE = `'${process.execPath}' '${apogeeBin}'`
const UPLOAD = 'sh backup-remote.sh upload local vault:mq'
const DOWNLOAD = 'rm -rf copy; sh backup-remote.sh download copy vault:mq'
const CHECK = 'sh backup-remote.sh check vault:mq'
const env = {
  // The image of rclone has BusyBox's shell and tools.
  PATH: `${cwd}/busybox:${dirname(await condaProgram('rclone', 'conda-s3'))}:${process.env['PATH']}`,
  HOME: cwd,
  XDG_CONFIG_HOME: cwd,
  TMPDIR: cwd,
  RCLONE_CONFIG: join(cwd, 'rclone.conf'),
  NAMESRV_ADDR: nameservers,
}
let first: string
let second: string
let times: string[]

function shell(script: string): Parameters<typeof mustRun>[0] {
  return { command: 'sh', args: ['-ec', script], cwd, env, timeoutMs }
}

const run = (script: string): Promise<string> => mustRun(shell(script))

async function errorsOf(script: string, exitCode: number): Promise<string> {
  const { code, stderr } = await runCommand(shell(script))
  equal(code, exitCode, stderr)
  return stderr
}

/** The remote leaves names readable, so that a wrong password gets as far as the contents. */
const pathOf = (object: string): string => join(cwd, 'bucket/mq', `${object}.bin`)

function flip(path: string, position = -1): void {
  const bytes = readFileSync(path)
  bytes[position < 0 ? bytes.length + position : position]! ^= 1
  writeFileSync(path, bytes)
}

const DAMAGES: Record<string, (object: string) => unknown> = {
  'a flipped bit': (object) => flip(pathOf(object)),
  'a flipped bit in the header': (object) => flip(pathOf(object), 0),
  'only a header': (object) => truncateSync(pathOf(object), 32),
  'half a header': (object) => truncateSync(pathOf(object), 16),
  'been deleted': (object) => rmSync(pathOf(object)),
  'wrong plain text': async (object) => {
    await run(`rclone copyto vault:mq/${object} plain`)
    flip(join(cwd, 'plain'), -3)
    await run(`rclone copyto --ignore-times plain vault:mq/${object}; rm plain`)
  },
}

async function intactPoints(folder = 'copy'): Promise<string[]> {
  const { points } = await verifyBackup(join(cwd, folder), nodeEnv())
  const intact = points.filter(({ damagedFiles }) => damagedFiles.length === 0)
  return intact.map(({ origin }) => new Date(origin.takenAtMs).toISOString())
}

async function assertRepair(object: string): Promise<void> {
  match(await errorsOf(CHECK, 1), new RegExp(`^Damaged or missing object: ${object}$`, 'm'))
  match(await run(UPLOAD), /replaced the damaged or missing objects/)
  match(await run(CHECK), /is intact; restore points: 2$/m)
}

/** Returns `script` with rclone replaced by a wrapper that first runs `lines`. $real is the path of the real rclone. */
async function withWrapper(lines: string, script: string): Promise<string> {
  const real = await condaProgram('rclone', 'conda-s3')
  mkdirSync(join(cwd, 'wrapper'), { recursive: true })
  const text = `#!/bin/sh\nreal='${real}'\n${lines}\nexec "$real" "$@"\n`
  writeFileSync(join(cwd, 'wrapper/rclone'), text, { mode: 0o755 })
  return `PATH=$PWD/wrapper:$PATH; ${script}`
}

before(async () => {
  mkdirSync(join(cwd, 'busybox'))
  await run('busybox --install -s busybox')
  cpSync(
    join(rootFolder, 'deploy/helm/apogee/files/backup-remote.sh'),
    join(cwd, 'backup-remote.sh'),
  )
  const password = await run('echo test-password | rclone obscure -')
  const remote = `type = crypt\nremote = ${cwd}/bucket\nfilename_encryption = off`
  writeFileSync(env.RCLONE_CONFIG, `[vault]\n${remote}\npassword = ${password}`)
  const start = `exec ${APOGEE} start --store store --namesrv-port ${nameservers.split(':')[1]} --port 0 \
    --http-port 0 --set grpcServerPort=-1 --set mappedFileSizeCommitLog=1048576 --set maxMessageSize=65536`
  const logFile = join(cwd, 'broker.log')
  const broker = await untilBooted(new RunningProcess({ ...shell(start), name: 'broker', logFile }))
  await run(`${APOGEE} topic create orders`)
  for (let round = 0; round < 2; round++) {
    await using mq = new RocketMQ({ nameservers })
    const producer = await mq.producer({ topics: ['orders'], timeoutMs })
    for (let i = 0; i < 5; i++) await producer.send({ topic: 'orders', body: randomBytes(20_000) })
    await run(`${APOGEE} backup -b broker-a --to local; ${UPLOAD}`)
  }
  broker.kill()
  ;[first = '', second = ''] = readFileSync(join(cwd, 'local/uploads'), 'utf8').split('\n')
  times = await intactPoints('local')
  await run('mkdir saved; mv local bucket saved')
})

beforeEach(async () => {
  const options = { recursive: true, force: true }
  for (const name of ['local', 'bucket']) rmSync(join(cwd, name), options)
  // BusyBox's cp drops fractions of seconds.
  await mustRun({ command: 'cp', args: ['-a', 'saved/local', 'saved/bucket', '.'], cwd, timeoutMs })
})

after(endAllProcesses)

test('an intact bucket passes the check, and needs no upload', async () => {
  equal(await errorsOf(CHECK, 0), '')
  match(await run(UPLOAD), /is up to date/)
  equal(await errorsOf(DOWNLOAD, 0), '')
  match(await run(UPLOAD.replace('local', 'copy')), /is up to date/)
})

test('damaged tables cost only their restore point, and are repaired', async () => {
  const tables = readdirSync(join(cwd, 'local/tables-1')).sort()
  const objects = Object.keys(DAMAGES).map((_, i) => `files/${first}/tables-1/${tables[i]}`)
  for (const [i, damage] of Object.values(DAMAGES).entries()) await damage(objects[i]!)
  const errors = await errorsOf(DOWNLOAD, 1)
  deepEqual(errors.match(/(?<=^Damaged or missing object: ).*/gm), objects)
  deepEqual(errors.match(/(?<=^Lost restore point: ).*/gm), [times[0]])
  match(errors, /^BACKUP_DAMAGED.*1 of 2 restore points are lost/m)
  deepEqual(await intactPoints(), [times[1]])
  await assertRepair(objects[0]!)
})

for (const name of ['a flipped bit', 'been deleted']) {
  test(`an index that has ${name} costs nothing, and is repaired`, async () => {
    await DAMAGES[name]!(`indexes/${second}`)
    match(await errorsOf(DOWNLOAD, 0), /^Damaged or missing object/m)
    deepEqual(await intactPoints(), times)
    await assertRepair(`indexes/${second}`)
  })
}

test('either copy of the manifest suffices, also in the previous upload', async () => {
  flip(pathOf(`files/${second}/manifest`))
  flip(pathOf(`manifests/${first}`))
  match(await errorsOf(DOWNLOAD, 0), /^Damaged or missing object: files.*manifest$/m)
  deepEqual(await intactPoints(), times)
  await assertRepair(`manifests/${first}`)
})

test('without the newest manifest, the previous upload is used and continued', async () => {
  await run('rm -r bucket/mq/manifests')
  flip(pathOf(`files/${second}/manifest`))
  match(await errorsOf(DOWNLOAD, 1), new RegExp(`previous upload is used.* after ${times[0]}`))
  deepEqual(await intactPoints(), [times[0]])
  await run(`${UPLOAD.replace('local', 'copy')}; ${DOWNLOAD}`)
  deepEqual(await intactPoints(), [times[0]])
})

test('an earlier point uses the intact beginning of a log file, or the previous upload', async () => {
  const object = `files/${second}/${LOG}`
  const previous = pathOf(`files/${first}/${LOG}`)
  flip(pathOf(object))
  flip(previous, 100)
  match(await errorsOf(DOWNLOAD, 1), new RegExp(`--at ${times[0]}$`, 'm'))
  deepEqual(await intactPoints(), [times[0]])
  flip(previous, 100)
  flip(pathOf(object), 100)
  await errorsOf(DOWNLOAD, 1)
  match(await errorsOf(`${APOGEE} restore copy --store restored`, 1), /--at/)
  await run(`${APOGEE} restore copy --store restored --at ${times[0]}`)
  await assertRepair(object)
})

test('a bucket without manifest copies is intact, and survives a damaged index', async () => {
  await run('rm -r bucket/mq/manifests')
  match(await errorsOf(CHECK, 0), /no second copy/)
  flip(pathOf(`indexes/${second}`))
  await errorsOf(DOWNLOAD, 0)
  deepEqual(await intactPoints(), times)
  rmSync(pathOf(`indexes/${second}`))
  match(await errorsOf(DOWNLOAD, 0), new RegExp(`^Upload ${second} is not used`))
  deepEqual(await intactPoints(), [times[0]])
})

test('a damaged local file replaces no object', async () => {
  const listing = (): Promise<string> => run('rclone lsf -R --format stp vault:mq | sort')
  const objects = await listing()
  flip(join(cwd, 'local', LOG), 100)
  match(await errorsOf(UPLOAD, 1), /^BACKUP_DAMAGED.*log\/0{20} does not match its checksum/)
  equal(await listing(), objects)
})

test('bytes that an interrupted backup has left behind the last point are no damage', async () => {
  await run(`echo more >>local/${LOG}; ${UPLOAD}; ${CHECK}; ${DOWNLOAD}`)
  deepEqual(await intactPoints(), times)
})

test('a wrong password or an outage is not reported as damage', async () => {
  const password = 'export RCLONE_CONFIG_VAULT_PASSWORD=$(echo other | rclone obscure -)'
  for (const script of [CHECK, DOWNLOAD, UPLOAD]) {
    match(await errorsOf(`${password}; ${script}`, 1), /^BACKUP_WRONG_PASSWORD[^\n]*\n$/)
  }
  const outage = `case "$*" in *cat*/log/*|*hashsum*/files*) echo connection reset >&2; exit 5;; esac`
  const errors = await errorsOf(await withWrapper(outage, CHECK), 1)
  match(errors, /^BACKUP_UNREADABLE/m)
  doesNotMatch(errors, /DAMAGED/)
})

test('a faulty or misconfigured rclone never marks a backup as damaged', async () => {
  const faults = [
    'echo Transferred: 0 B',
    'case $1 in cat) exit 0;; esac',
    'case $1 in cat) "$real" "$@"; echo more; exit;; esac',
    'case "$*" in lsf*-R*) "$real" "$@" | grep -v indexes/; exit 0;; esac',
    'case $1 in cat) echo unexpected EOF >&2; exit 1;; esac',
    'export RCLONE_CRYPT_NO_DATA_ENCRYPTION=true',
  ]
  for (const fault of faults) {
    const errors = await errorsOf(await withWrapper(fault, CHECK), 1)
    match(errors, /^(RCLONE_UNUSABLE|BACKUP_UNREADABLE|BACKUP_WRONG_PASSWORD)/m, fault)
    equal(existsSync(pathOf('damaged')), false, fault)
  }
  const once = `[ $1 != cat ] || [ -e failed ] || { : >failed; echo failed to authenticate decrypted block >&2; exit 1; }`
  await run(await withWrapper(once, CHECK))
  const cut = 'case "$*" in *--crypt-*) ;; cat*) echo unexpected EOF >&2; exit 1;; esac'
  await run(await withWrapper(cut, CHECK))
})

test('variables that would change what rclone does are reported and ignored', async () => {
  const variables =
    'PROGRESS=true DRY_RUN=true EXCLUDE=manifest MAX_DEPTH=1 MIN_SIZE=1G CSV=true BASE64=true COUNT=1 RETRIES=0 LOG_FILE=log LOCAL_TIME_TYPE=btime'
  const names = variables.split(' ').map((one) => `RCLONE_${one}`)
  const exported = `export ${names.join(' ')} RCLONE_BWLIMIT=1G RCLONE_S3_REGION=x`
  const ignored = (await errorsOf(`${exported}; ${CHECK}`, 0)).match(/^\S+(?= is ignored)/gm)
  deepEqual(ignored?.sort(), names.map((one) => one.split('=')[0]!).sort())
  match(await run(`${exported}; ${UPLOAD}`), /is up to date/)
  await run(`rm -r bucket; ${exported}; ${UPLOAD}; ${DOWNLOAD}`)
  deepEqual(await intactPoints(), times)
})

for (const rclone of ['rclone', '/usr/bin/rclone']) {
  test(`${rclone} takes the remote from variables, and continues the uploads of other versions`, async () => {
    const use = `real=$(command -v ${rclone}); mkdir -p own; ln -sf "$real" own/rclone; PATH=$PWD/own:$PATH
      export RCLONE_CONFIG=/dev/null RCLONE_CONFIG_VAULT_TYPE=crypt RCLONE_CONFIG_VAULT_REMOTE=$PWD/bucket TZ=Asia/Shanghai
      export RCLONE_CRYPT_FILENAME_ENCRYPTION=off RCLONE_CRYPT_PASSWORD=$(echo test-password | rclone obscure -)`
    match(await run(`${use}; ${UPLOAD}`), /is up to date/)
    flip(pathOf(`files/${second}/${LOG}`))
    match(await errorsOf(`${use}; ${CHECK}`, 1), /^BACKUP_DAMAGED/m)
    await run(`${use}; ${UPLOAD}; ${CHECK}; ${DOWNLOAD}`)
    deepEqual(await intactPoints(), times)
  })
}

test('an index records modification times in the same format as earlier versions of the script', async () => {
  await run(`touch -d '2028-02-29 23:59:58' local/manifest; ${UPLOAD}`)
  const index = await run('rclone cat vault:mq/indexes --include "3-*"')
  const format = "--format stp --separator ' ' --time-format unixnano"
  const listed = await run(`rclone lsf local -R --files-only ${format}`)
  for (const line of index.trim().split('\n'))
    match(listed, new RegExp(`^${line.replace(/ \S+$/, '')}$`, 'm'))
})

test('unrelated files in the directory or the bucket are ignored', async () => {
  await run(`for folder in $(find local bucket -type d); do
    mkdir $folder/@eaDir; touch $folder/.DS_Store $folder/._manifest $folder/Thumbs.db $folder/@eaDir/0
  done`)
  match(await run(UPLOAD), /is up to date/)
  await run(`${CHECK}; ${DOWNLOAD}`)
  deepEqual(await intactPoints('local'), times)
})

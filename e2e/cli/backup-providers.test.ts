// Runs the configurations of docs/operating/backup.md against a mock, with the current rclone and with Debian's.
import { equal, match } from 'node:assert/strict'
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, beforeEach, describe, test } from 'node:test'
import { startApogeeProcess } from '../harness/apogee.ts'
import { apogeeBin, condaProgram, rootFolder } from '../harness/builds.ts'
import { endAllProcesses, mustRun, runCommand, temporaryFolder } from '../harness/processes.ts'
import { MOCK_HOST, type Refusal, S3Mock } from './s3-mock.ts'

const cwd = temporaryFolder('backup-providers')
const mock = new S3Mock()
const proxy = await mock.start()
const page = readFileSync(join(rootFolder, 'docs/operating/backup.md'), 'utf8')
const blocks = [...page.matchAll(/```ini\n([^`]+)```/g)].map((found) => found[1]!)
const SCRIPT = `sh '${join(rootFolder, 'deploy/helm/apogee/files/backup-remote.sh')}'`
const UPLOAD = `${SCRIPT} upload local vault:mq`
const CHECK = `${SCRIPT} check vault:mq`
const DOWNLOAD = `rm -rf copy; ${SCRIPT} download copy vault:mq`
const APOGEE = `'${process.execPath}' '${apogeeBin}'`
const PATH_STYLE_ERRORS: Record<string, string | null> = {
  AWS: null,
  Alibaba: 'SecondLevelDomainForbidden',
  TencentCOS: 'PathStyleDomainForbidden',
  Minio: null,
}
const isRead = (method: string, key: string): boolean => method === 'GET' && key !== ''
const REFUSALS: readonly (readonly [Refusal, RegExp])[] = [
  [{ status: 403, code: 'InvalidAccessKeyId' }, /^BUCKET_REFUSED.*access_key_id/m],
  [{ status: 403, code: 'SignatureDoesNotMatch' }, /^BUCKET_REFUSED.*secret_access_key/m],
  [{ status: 400, code: 'AuthorizationHeaderMalformed' }, /^BUCKET_REFUSED.*region/m],
  [{ status: 403, code: 'AccessDenied', applies: isRead }, /^BUCKET_REFUSED.*denies access/m],
  [{ status: 403, code: 'InvalidObjectState', applies: isRead }, /^BACKUP_ARCHIVED/m],
]

function shell(script: string): Parameters<typeof mustRun>[0] {
  const env = {
    HOME: cwd,
    RCLONE_CONFIG: join(cwd, 'rclone.conf'),
    HTTP_PROXY: proxy,
    HTTPS_PROXY: proxy,
    NO_PROXY: 'none.invalid',
    AWS_EC2_METADATA_DISABLED: 'true',
    AWS_CA_BUNDLE: '',
    // The mock has no TLS. Without TLS, rclone would by default have to hash the streamed payload for AWS.
    RCLONE_S3_USE_UNSIGNED_PAYLOAD: 'true',
  }
  return { command: 'sh', args: ['-ec', script], cwd, env, timeoutMs: 120_000 }
}

/** Writes the manual's configuration, with the mock as its endpoint. */
function configure(provider: string, bucket = 'mq-backups'): void {
  const [s3] = blocks.find((block) => block.includes(`provider = ${provider}\n`))!.split('\n\n')
  const vault = blocks[0]!
    .split('\n\n')[1]!
    .replace('mq-backups', bucket)
    .replace('OBSCURED_PASSWORD', readFileSync(join(cwd, 'password'), 'utf8'))
  const text = `${s3!.replace(/^endpoint.*\n/m, '')}\nendpoint = http://${MOCK_HOST}\n${vault}`
  writeFileSync(join(cwd, 'rclone.conf'), text)
}

before(async () => {
  const args = ['--store', 'store', '--port', '0', '--namesrv-port', '0', '--http-port', '0']
  const { ports, running } = await startApogeeProcess(
    'start',
    [...args, '--set', 'grpcServerPort=-1'],
    cwd,
  )
  await mustRun(shell(`${APOGEE} backup -n 127.0.0.1:${ports.namesrv} -b broker-a --to local`))
  await running.stop()
  await mustRun(shell('echo test-password | /usr/bin/rclone obscure - >password'))
})

after(async () => {
  mock.stop()
  await endAllProcesses()
})

const PROGRAMS = { current: await condaProgram('rclone', 'conda-s3'), debian: '/usr/bin/rclone' }
for (const [version, program] of Object.entries(PROGRAMS)) {
  mkdirSync(join(cwd, version))
  symlinkSync(program, join(cwd, version, 'rclone'))
  const using = (script: string): ReturnType<typeof shell> =>
    shell(`PATH=$PWD/${version}:$PATH; ${script}`)
  const refused = async (script: string, cause: RegExp, exitCode = 1): Promise<void> => {
    const { code, stderr } = await runCommand(using(script))
    match(stderr, cause)
    equal(code, exitCode)
  }

  describe(`${version} rclone`, () => {
    beforeEach(() => {
      mock.objects.clear()
      mock.pathStyleError = mock.refusal = null
    })

    for (const [provider, error] of Object.entries(PATH_STYLE_ERRORS)) {
      test(`the configuration for ${provider} uploads, checks and downloads`, async () => {
        mock.pathStyleError = error
        configure(provider)
        await mustRun(using(`${UPLOAD}; ${CHECK}; ${DOWNLOAD}; cmp local/manifest copy/manifest`))
        if (error === null) return
        configure('Other')
        await refused(UPLOAD, /^BUCKET_REFUSED.*set `provider`/m)
      })
    }

    test('a missing bucket is not mistaken for a missing backup', async () => {
      configure('Minio')
      await refused(DOWNLOAD, /^BACKUP_NOT_FOUND/m, 66)
      configure('Minio', 'misspelled')
      await refused(UPLOAD, /^BUCKET_NOT_FOUND/m)
      for (const script of [CHECK, DOWNLOAD]) await refused(script, /^BUCKET_NOT_FOUND/m, 66)
    })

    test('a refused request is reported with its cause, and does not mark the backup as damaged', async () => {
      configure('Minio')
      await mustRun(using(UPLOAD))
      const count = mock.objects.size
      for (const [refusal, cause] of REFUSALS) {
        mock.refusal = refusal
        await refused(CHECK, cause)
      }
      equal(mock.objects.size, count)
    })
  })
}

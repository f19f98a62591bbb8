// A master, its slave, a backup and a restored store on exFAT, which is case-insensitive. Every folder also contains
// files that other operating systems leave behind.
import { deepEqual, doesNotMatch, ok } from 'node:assert/strict'
import { existsSync, mkdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { type ApogeeProcess, startApogeeProcess } from '../harness/apogee.ts'
import { apogeeBin } from '../harness/builds.ts'
import { endAllProcesses, freePorts, mustRun, temporaryFolder } from '../harness/processes.ts'
import { until } from '../harness/until.ts'
import { LoopVolume } from './volume.ts'

const timeoutMs = 60_000
const TOPICS = ['orders', 'Orders', 'ORDERS']
const SETTINGS = [
  'grpcServerPort=-1',
  'mappedFileSizeCommitLog=1048576',
  'mappedFileSizeConsumeQueue=6000',
  'maxMessageSize=65536',
  'maxHashSlotNum=1000',
  'maxIndexNum=4000',
]
const LITTER = `for folder in $(find . -type d ! -path '*@eaDir*' ! -path '*lost+found*'); do
  mkdir -p $folder/lost+found $folder/@eaDir/0
  for name in .DS_Store ._00000000000000000000 ._topics.json Thumbs.db desktop.ini .nfs01; do echo x >$folder/$name; done
done`

test('topics that differ only in case are replicated, checked, backed up and restored', async (t) => {
  const volume = await LoopVolume.create('exfat', 512)
  t.after(async () => {
    await endAllProcesses()
    await volume.dispose()
  })
  const dir = temporaryFolder('ignored-case')
  const port = await freePorts(1)
  const options = { cwd: volume.path, env: { NAMESRV_ADDR: `127.0.0.1:${port}` }, timeoutMs }
  const apogee = (line: string): Promise<string> =>
    mustRun({ ...options, command: process.execPath, args: [apogeeBin, ...line.split(' ')] })
  const litter = (): Promise<string> =>
    mustRun({ ...options, command: 'sh', args: ['-ec', LITTER] })
  const start = (store: string, ...more: string[]): Promise<ApogeeProcess> => {
    const args = ['--store', join(volume.path, store), '--port', '0', '--http-port', '0']
    args.push(...[...SETTINGS, ...more].flatMap((one) => ['--set', one]))
    return more.length === 0
      ? startApogeeProcess('start', [...args, '--namesrv-port', `${port}`], dir)
      : startApogeeProcess('broker', [...args, '-n', options.env.NAMESRV_ADDR], dir)
  }
  const stop = async ({ running }: ApogeeProcess): Promise<void> => {
    await running.stop()
    doesNotMatch(readFileSync(running.logFile, 'utf8'), /"level":"error"/)
  }

  for (const name of [
    'master/commitlog',
    'slave/consumequeue',
    'slave/config',
    'backup',
    'restored',
  ])
    mkdirSync(join(volume.path, name), { recursive: true })
  ok(existsSync(join(volume.path, 'MASTER')))
  await litter()
  const master = await start('master')
  const slave = await start('slave', 'brokerId=1', 'brokerRole=SLAVE')
  for (const topic of TOPICS) {
    await apogee(`topic create ${topic}`)
    await apogee(`send ${topic} body-of-${topic}`)
  }
  const last = join(volume.path, 'slave/consumequeue/variant.2/ORDERS')
  await until('the slave has every topic', timeoutMs, () => existsSync(last))
  await apogee('backup -b broker-a --to backup')
  await stop(slave)
  await stop(master)
  await litter()
  await apogee('verify backup')
  await apogee('restore backup --store restored')

  for (const store of ['master', 'slave', 'restored']) {
    await apogee(`store check ${store}`)
    const broker = await start(store)
    for (const topic of TOPICS) {
      const printed = await apogee(`tail ${topic} --from first --no-follow`)
      deepEqual(printed.match(/body-of-\w+/g), [`body-of-${topic}`], store)
    }
    await stop(broker)
  }
})

import { deepEqual, equal, match } from 'node:assert/strict'
import { readdirSync, renameSync, statSync, symlinkSync, writeFileSync } from 'node:fs'
import { DatabaseSync } from 'node:sqlite'
import { type TestContext, test } from 'node:test'
import { NodeDisk } from '@apogee/env/node'
import { readRehearsalMark } from '@apogee/store'
import { DLedgerStore } from '@apogee/store/testing'
import { testFolder } from '../../testing/apogee-process.ts'
import { runCli } from '../../testing/run-cli.ts'

function setUp(t: TestContext, setting = ''): string {
  const dir = testFolder(t)
  const old = new DLedgerStore(new NodeDisk(), `${dir}/old`)
  old.add({ topic: 'Gone' })
  old.deleteTopic('Gone')
  old.add()
  old.commit()
  old.write(old.fileOf(0), Buffer.alloc(1), 65_535)
  old.write('config/users/CURRENT', Buffer.from('RocksDB'))
  const conf = `storePathRootDir=DIR/old
enableDLegerCommitLog=true
dLegerPeers=n0-127.0.0.1:40911
dLegerSelfId=n0
mappedFileSizeCommitLog=65536
maxMessageSize=1024
${setting}`
  writeFileSync(`${dir}/broker.conf`, conf.replaceAll('DIR', dir))
  return dir
}

function convert(dir: string, to: string, ...more: string[]): ReturnType<typeof runCli> {
  return runCli(['store', 'convert', '-c', `${dir}/broker.conf`, '--to', `${dir}/${to}`, ...more])
}

async function refusal(dir: string, to: string, ...more: string[]): Promise<string> {
  const { err } = await convert(dir, to, '--json', ...more)
  return (JSON.parse(err) as { error: { code: string } }).error.code
}

test('store convert reads storePathDLedgerCommitLog, reports the result, and touches no source file', async (t) => {
  const dir = setUp(t, 'storePathDLedgerCommitLog=DIR/old/elsewhere')
  renameSync(`${dir}/old/dledger-n0/data`, `${dir}/old/elsewhere`)
  const changes = (): unknown =>
    readdirSync(`${dir}/old`, { recursive: true, encoding: 'utf8' }).map(
      (name) => statSync(`${dir}/old/${name}`).ctimeMs,
    )
  const before = changes()
  const { code, err, out } = await convert(dir, 'old-2', '--json')
  equal(code, 0, err)
  const { records, skipped } = JSON.parse(out) as Record<string, unknown>
  deepEqual([records, skipped], [1, [{ topic: 'Gone', records: 1 }]])
  deepEqual(changes(), before)
  t.mock.method(NodeDisk.prototype, 'space', () => ({ total: 1e12, free: 1e11 }))
  const text = (await convert(dir, 'new')).err
  for (const advice of [/offset message IDs/, /were skipped/, /delete unexpired/])
    match(text, advice)
})

test('store convert refuses a target that overlaps the source or is not empty', async (t) => {
  const dir = setUp(t)
  symlinkSync(`${dir}/old`, `${dir}/link`)
  for (const to of ['old', 'old/new', 'link/a/b', '.'])
    equal(await refusal(dir, to), 'CONVERT_TARGET_NESTED')
  new NodeDisk().makeFolder(`${dir}/used/some`)
  equal(await refusal(dir, 'used'), 'CONVERT_TARGET_NOT_EMPTY')
  deepEqual(readdirSync(`${dir}/used`), ['some'])
})

test('--assume-stopped accepts an abort file, but not a held lock', async (t) => {
  const dir = setUp(t)
  writeFileSync(`${dir}/old/abort`, '')
  equal(await refusal(dir, 'new'), 'CONVERT_SOURCE_RUNNING')
  equal((await convert(dir, 'new', '--assume-stopped')).code, 0)
  if (process.platform !== 'linux') return
  // SQLite takes the same kind of lock as an Apache broker.
  using holder = new DatabaseSync(`${dir}/old/lock`)
  holder.exec('BEGIN EXCLUSIVE')
  equal(await refusal(dir, 'other', '--assume-stopped'), 'CONVERT_SOURCE_RUNNING')
})

test('--ahead and --rehearsal read a running store, unless they would fill its volume', async (t) => {
  const dir = setUp(t)
  const space = { total: 1e12, free: 1.4e11 }
  t.mock.method(NodeDisk.prototype, 'space', () => space)
  writeFileSync(`${dir}/old/abort`, '')
  equal(await refusal(dir, 'new', '--ahead'), 'CONVERT_NO_SPACE')
  space.free = 5e11
  match((await convert(dir, 'new', '--ahead', '--rate', '1')).err, /finish with: apogee store/)
  equal(await refusal(dir, 'new'), 'CONVERT_SOURCE_RUNNING')
  match((await convert(dir, 'copy', '--rehearsal', '--ahead')).err, /cannot be used with/)
  match((await convert(dir, 'copy', '--rehearsal')).err, /apogee start --store/)
  const mark = readRehearsalMark(new NodeDisk(), `${dir}/copy`)
  equal(mark?.settings['mappedFileSizeCommitLog'], '65536')
  const { out } = await convert(dir, 'new', '--assume-stopped', '--json')
  const { complete, convertedBytes, records } = JSON.parse(out) as Record<string, unknown>
  deepEqual([complete, convertedBytes, records], [true, 0, 1])
})

test('store convert refuses data that it would leave behind', async (t) => {
  equal(await refusal(setUp(t, 'timerRocksDBEnable=true'), 'new'), 'BROKER_FEATURE_UNSUPPORTED')
  const dir = setUp(t)
  new NodeDisk().makeFolder(`${dir}/old/batchconsumequeue/T`)
  equal(await refusal(dir, 'new'), 'BROKER_STORE_UNSUPPORTED')
})

import { deepEqual, equal, match } from 'node:assert/strict'
import { mkdirSync, readdirSync, utimesSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { apacheKvProblems } from '../../config/apache-kv-file.ts'
import { isFatal, type PlacedProblem } from '../../config/placed-problem.ts'
import { testFolder } from '../../testing/apogee-process.ts'
import { startProblems } from './start-problems.ts'

type Files = Record<string, string>

const FIRST = '0'.repeat(20)
const LOG = { [`commitlog/${FIRST}`]: '' }
const QUEUE = { [`consumequeue/orders/0/${FIRST}`]: '' }
const SMALL_QUEUE = { ...LOG, [`consumequeue/orders/0/${FIRST}`]: 'x'.repeat(200) }
const STATIC = { 'config/topicQueueMapping.json': '{"topicQueueMappingInfoMap":{"t":{}}}' }
const TABLES = { 'config/rdb/CURRENT': 'x' }
const REFUSED = 'error BROKER_STORE_UNSUPPORTED'
const UNUSED = 'warning STORE_STATE_UNUSED'
const MISMATCH = 'error STORE_CONFIG_MISMATCH'
const ordered = (bits: number): Files => ({
  'config/consumerOrderInfo.json': `{"table":{"t@g":{0:{"cm":${bits},"o":[7,1]}}}}`,
})

/** Each file is newer than the one before it. */
function folderWith(t: TestContext, files: Files): string {
  const root = testFolder(t)
  for (const [i, [name, text]] of Object.entries(files).entries()) {
    const path = join(root, name)
    mkdirSync(dirname(path), { recursive: true })
    writeFileSync(path, text)
    utimesSync(path, 1000 + i, 1000 + i)
  }
  return root
}

async function check(t: TestContext, files: Files, settings = ''): Promise<PlacedProblem[]> {
  const root = folderWith(t, files)
  const path = join(root, 'broker.conf')
  writeFileSync(path, `storePathRootDir=${root}\n${settings}\n`)
  const before = readdirSync(root, { recursive: true })
  const problems = await startProblems('broker', path, {})
  deepEqual(readdirSync(root, { recursive: true }), before)
  return problems.filter(({ code }) => code.includes('STORE_'))
}

const CASES: [title: string, files: Files, expected: string, settings?: string][] = [
  ['backups of known files', { 'config/topics.json.bak': '', 'config/timermetrics.tmp': '' }, ''],
  ['an unknown directory', { 'config/plugin/state': '' }, 'warning STORE_FILE_UNKNOWN'],
  ['static topics', STATIC, REFUSED],
  ['static topics that Apogee has already run with', { ...STATIC, 'lock.owner': '' }, UNUSED],
  ['no static topics', { 'config/topicQueueMapping.json': '{"topicQueueMappingInfoMap":{}}' }, ''],
  ['an unreadable file', { 'config/topicQueueMapping.json': '{' }, 'warning STORE_NOT_CHECKED'],
  ['RocksDB tables', { 'config/consumerOffset.json': '{}', ...TABLES }, REFUSED],
  ['superseded RocksDB tables', { ...TABLES, 'config/consumerOffset.json': '{}' }, UNUSED],
  ['RocksDB tables and startWithout', TABLES, UNUSED, 'startWithout=configManagerVersion'],
  ['only RocksDB queues', { ...LOG, 'consumequeue/CURRENT': 'x' }, REFUSED],
  ['both kinds of queues', { ...LOG, ...QUEUE, 'consumequeue_rocksdb/CURRENT': 'x' }, UNUSED],
  ['an empty database', { 'rocksdbstore/000004.log': '', 'rocksdbstore/LOG': 'x' }, ''],
  ['POP state in RocksDB', { 'kvStore/000004.log': 'x' }, UNUSED],
  ["Apache's users", { 'config/users/000009.sst': 'x' }, UNUSED],
  [
    'tiered topics',
    { 'config/tieredStoreMetadata.json': '{"topicMetadataTable":{"t":{}}}' },
    UNUSED,
  ],
  ['ordered messages in flight', ordered(1), UNUSED],
  ['acknowledged ordered messages', ordered(3), ''],
  ['ordered messages from before the takeover', { ...ordered(1), 'apogee.checkpoint': '' }, ''],
  ['light queues', { ...LOG, [`consumequeue/%LMQ%a/0/${FIRST}`]: '' }, UNUSED],
  ['lite queues', { ...LOG, [`consumequeue/%LMQ%$t$a/0/${FIRST}`]: '' }, ''],
  [
    'POP retries',
    { ...LOG, [`consumequeue/%RETRY%g+t/0/${FIRST}`]: '' },
    'info STORE_ROLLBACK_NOTE',
  ],
  ['a commit log in another directory', QUEUE, REFUSED],
  ['an unfinished restore', { 'restoring/manifest': '' }, 'error STORE_RESTORE_INCOMPLETE'],
  ['another timer log size', { [`timerlog/${FIRST}`]: 'x' }, UNUSED],
  ['coarse timers', { timerwheel: '' }, UNUSED, 'timerPrecisionMs=5000'],
  ['another commit log size', { [`commitlog/${FIRST}`]: 'x' }, MISMATCH],
  ['a misspelled queue size', SMALL_QUEUE, MISMATCH, 'mapedFileSizeConsumeQueue=200'],
  ['the right queue size', SMALL_QUEUE, '', 'mappedFileSizeConsumeQueue=200'],
  [
    'a stored queue size',
    { ...SMALL_QUEUE, 'config/fileSizes.json': '{"mappedFileSizeConsumeQueue":200}' },
    'info STORE_ROLLBACK_NOTE',
  ],
  [
    'larger index files',
    { 'index/20250101000000000': 'x'.repeat(50_000) },
    MISMATCH,
    'maxHashSlotNum=1000\nmaxIndexNum=1000',
  ],
]

for (const [title, files, expected, settings] of CASES) {
  test(`a store with ${title} causes ${expected || 'no finding'}`, async (t) => {
    const problems = await check(t, files, settings)
    equal(problems.map(({ code, severity }) => `${severity} ${code}`).join(), expected)
  })
}

test('unknown files are listed up to a limit, and do not stop a strict server', async (t) => {
  const problems = await check(
    t,
    Object.fromEntries(Array.from({ length: 25 }, (_, i) => [`config/${i}.json`, ''])),
  )
  match(problems[0]!.message, /"config\/0\.json"/)
  match(problems[20]!.message, /5 more unknown files/)
  equal(isFatal(problems, true), false)
})

test("entries in the default KV file of Apache's NameServer are reported", (t) => {
  const codes = (entries: string): string[] => {
    const home = folderWith(t, {
      'namesrv/kvConfig.json': `{"configTable":{"ORDER_TOPIC_CONFIG":{${entries}}}}`,
    })
    return apacheKvProblems(home).map(({ code }) => code)
  }
  deepEqual(['', '"t":"broker-a:4"', '"'].map(codes), [
    [],
    ['STORE_STATE_UNUSED'],
    ['STORE_NOT_CHECKED'],
  ])
})

// Runs `apogee store check` on stores that only an Apache broker has used.
import { deepEqual, equal, ok } from 'node:assert/strict'
import { closeSync, existsSync, openSync, writeSync } from 'node:fs'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { apache, startApacheBroker, startApacheBroker4 } from '../harness/apache.ts'
import { apogeeBin } from '../harness/builds.ts'
import { endAllProcesses, runCommand, temporaryFolder } from '../harness/processes.ts'
import { RawClient } from '../harness/raw-client.ts'
import { type Product, startProduct } from '../harness/target.ts'
import { until } from '../harness/until.ts'

const CODES = { send: 310, deleteTopic: 215 } as const
const TRANSACTION_PREPARED = 4
const FIRST = '0'.repeat(20)
const brokerConf = {
  mappedFileSizeCommitLog: 1 << 20,
  mappedFileSizeConsumeQueue: 20 * 10,
  maxHashSlotNum: 5000,
  maxIndexNum: 20_000,
  enableLmq: true,
  enableMultiDispatch: true,
}

interface Checked {
  code: number | null
  stderr: string
  result: { entries: number; damage: { kind: string; messages: object[] }[] }
}

async function check(store: string, ...more: string[]): Promise<Checked> {
  const args = [apogeeBin, 'store', 'check', store, '-o', 'json', ...more]
  const { code, stderr, stdout } = await runCommand({
    command: process.execPath,
    args,
    timeoutMs: 120_000,
  })
  return { code, stderr, result: JSON.parse(stdout || '{}') as Checked['result'] }
}

async function fill(client: RawClient, store: string): Promise<void> {
  const send = async (
    topic: string,
    queueId: number,
    more = '',
    sysFlag = 0,
    size = 100,
  ): Promise<void> => {
    const names = { a: 'producer', b: topic, c: 'TBW102', d: 4, e: queueId, f: sysFlag }
    const properties = `KEYS\u0001key\u0002TAGS\u0001red\u0002${more}`
    const fields = { ...names, g: Date.now(), h: 0, i: properties, j: 0, k: false, l: 0, m: false }
    const { code, remark } = await client.request(CODES.send, fields, Buffer.alloc(size, 'a'))
    equal(code, 0, remark ?? '')
  }
  for (const topic of ['orders', 'gone', 'again']) await client.createTopic(topic, 3)
  for (let i = 0; i < 25; i++) await send('orders', 0, '', 0, 100_000)
  for (const topic of ['gone', 'again']) {
    for (let i = 0; i < 6; i++) await send(topic, i % 2)
    await send(topic, 2)
    await until('the last queue', 60_000, () => existsSync(join(store, 'consumequeue', topic, '2')))
    equal((await client.request(CODES.deleteTopic, { topic })).code, 0)
  }
  await client.createTopic('again', 2)
  await send('again', 0)
  await send('orders', 1, 'DELAY\u000118\u0002')
  await send('orders', 1, 'TIMER_DELAY_SEC\u00013600\u0002')
  await send(
    'orders',
    1,
    'TRAN_MSG\u0001true\u0002PGROUP\u0001producer\u0002',
    TRANSACTION_PREPARED,
  )
  await send('orders', 1, 'INNER_MULTI_DISPATCH\u0001%LMQ%a,%LMQ%b\u0002')
  await until('the light queues', 60_000, () => existsSync(join(store, 'consumequeue/%LMQ%b/0')))
}

after(endAllProcesses)

for (const [name, start, more] of [
  [
    '5.x',
    startApacheBroker,
    { enableConsumeQueueExt: true, mappedFileSizeConsumeQueueExt: 1 << 20 },
  ],
  ['4.9', startApacheBroker4, {}],
] as const) {
  test(`store check judges a store of Apache ${name}`, { timeout: 600_000 }, async () => {
    const dir = temporaryFolder('store-check')
    const store = join(dir, 'store')
    const product: Product = {
      ...apache,
      startBroker: (home, conf, namesrvAddr) => start(home, { ...conf, namesrvAddr }),
    }
    const target = await startProduct(product, { dir, brokerConf: { ...brokerConf, ...more } })
    const client = await RawClient.connect(target.brokerAddr)
    await fill(client, store)
    client.close()
    ok((await check(store)).stderr.includes('STORE_LOCKED'))
    await target.stop()

    const intact = await check(store, '-c', join(dir, 'broker.conf'))
    deepEqual([intact.code, intact.result.damage], [0, []], intact.stderr)
    ok(intact.result.entries >= 30)
    for (const [path, position] of [
      [`commitlog/${FIRST}`, 1000],
      [`consumequeue/orders/0/${FIRST}`, 20 + 8],
    ] as const) {
      const file = openSync(join(store, path), 'r+')
      writeSync(file, 'x', position)
      closeSync(file)
    }
    const { code, result } = await check(store)
    const found = result.damage.map(({ kind, messages }) => [kind, messages])
    const lost = [{ topic: 'orders', queueId: 0, from: 0, to: 1 }]
    deepEqual(
      [code, found],
      [
        1,
        [
          ['record', lost],
          ['queue', []],
        ],
      ],
    )
  })
}

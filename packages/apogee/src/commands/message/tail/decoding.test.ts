import { deepEqual, equal, match } from 'node:assert/strict'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, test } from 'node:test'
import { encodeOrder, SHOP_DESCRIPTOR_SET } from '@apogee/console/testing'
import type { Cluster } from '../../../embedded/cluster.ts'
import { startCluster } from '../../../embedded/start-cluster.ts'
import { type CliResult, runCli } from '../../../testing/run-cli.ts'

const ORDER = encodeOrder({ id: '9007199254740993', note: '\x1b[2J\x9b' })
let cluster: Cluster

const run = (words: string[], input = ''): Promise<CliResult> =>
  runCli([...words, '-n', cluster.nameservers.join(';')], { input })
const tail = (...words: string[]): Promise<CliResult> =>
  run(['tail', 'orders', '--from', 'first', '--no-follow', ...words])

before(async () => {
  cluster = await startCluster({
    topics: { orders: 1, copies: 1 },
    config: { enablePropertyFilter: false },
  })
  const messages = [
    { body: '{"order":{"id":9007199254740993}}', properties: { n: 1 } },
    { bodyBase64: ORDER.toString('base64'), properties: { n: 2 } },
    { body: 'plain', properties: { n: 3 } },
  ]
  await run(['send', 'orders', '--json-lines'], JSON.stringify(messages))
})
after(() => cluster.close())

test('tail --sql works without enablePropertyFilter', async () => {
  const { code, out } = await tail('--sql', 'n > 2', '--format', '{{body}}')
  deepEqual([code, out], [0, 'plain\n'])
})

test('tail --fields prints exact values, and send accepts its JSON', async () => {
  const text = await tail('--fields', 'order.id,other', '-o', 'text')
  match(text.out, / order.id=9007199254740993 other=\n/)
  match(text.out, / plain \(.*\[BODY_INVALID\]\)\n/)
  const { out } = await tail('--fields', 'order.id')
  match(out, /"decoded":\{"fields":\{"order.id":9007199254740993\}\}/)
  const { code, err } = await run(['send', 'copies', '--json-lines'], out)
  deepEqual([code, err], [0, ''])
  deepEqual((await cluster.messages('copies'))[1]!.body, ORDER)
})

test('tail decodes Protobuf by number and by name, and escapes control characters', async (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'apogee-tail-'))
  t.after(() => rmSync(folder, { recursive: true }))
  const path = join(folder, 'shop.binpb')
  writeFileSync(path, SHOP_DESCRIPTOR_SET)
  match((await tail('--protobuf')).out, /"protobuf":\{"1":9007199254740993,/)
  const { out } = await tail('--descriptor-set', path, '--message-type', 'shop.Order', '-o', 'text')
  match(out, /\{"id":9007199254740993,"note":"\\u001b\[2J\\x9b"\}/)
})

test('tail rejects invalid conditions and decoding options', async () => {
  for (const [words, exitCode, error] of [
    [['--sql', 'n >'], 5, /CLI_READ_REFUSED/],
    [['--fields', 'a..b'], 2, /invalid field path.*ADMIN_USAGE/],
    [['--message-type', 'shop.Order'], 2, /must be used together/],
    [['--protobuf', '--format', '{{body}}'], 2, /cannot be used with/],
    [['--descriptor-set', 'missing.binpb'], 1, /missing.binpb.*CLI_FILE/],
  ] as const) {
    const { code, err } = await tail(...words)
    match(err, error)
    equal(code, exitCode)
  }
})

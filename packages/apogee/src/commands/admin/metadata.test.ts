import { deepEqual, doesNotMatch, equal, match, ok } from 'node:assert/strict'
import { readFileSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { AdminTransport } from '@apogee/admin'
import { RocketMQ } from '@apogee/client'
import type { Cluster } from '../../embedded/cluster.ts'
import { startCluster } from '../../embedded/start-cluster.ts'
import { testFolder } from '../../testing/apogee-process.ts'
import { type CliResult, runCli } from '../../testing/run-cli.ts'

/** The request codes with which an apply changes something. */
const CHANGES = new Set([18, 225, 401, 100, 3001, 3002, 3007])

/** Runs `apogee metadata` against one cluster, and records the codes of its requests. */
class Operator {
  codes: number[] = []
  readonly environment: Record<string, string>
  readonly folder: string
  private exports = 0

  constructor(t: TestContext, cluster: Cluster, user?: string) {
    const keys = user === undefined ? null : cluster.credentials(user)
    this.folder = testFolder(t)
    this.environment = {
      NAMESRV_ADDR: cluster.nameservers.join(';'),
      ...(keys && { APOGEE_ACCESS_KEY: keys.accessKey, APOGEE_SECRET_KEY: keys.secretKey }),
    }
    const invoke = Reflect.get(AdminTransport.prototype, 'invoke')
    const record = (code: number): number => this.codes.push(code)
    t.mock.method(
      AdminTransport.prototype,
      'invoke',
      function (this: AdminTransport, ...all: Parameters<typeof invoke>) {
        record(all[1].code)
        return invoke.apply(this, all)
      },
    )
  }

  get changes(): number[] {
    return this.codes.filter((code) => CHANGES.has(code))
  }

  run(...words: string[]): Promise<CliResult> {
    this.codes = []
    return runCli(words, { environment: this.environment })
  }

  apply(content: string | Buffer, ...flags: string[]): Promise<CliResult> {
    writeFileSync(join(this.folder, 'c.yml'), content)
    return this.run('metadata', 'apply', join(this.folder, 'c.yml'), ...flags)
  }

  async mustApply(content: string | Buffer, ...flags: string[]): Promise<CliResult> {
    const result = await this.apply(content, '--yes', ...flags)
    equal(result.code, 0, result.err)
    return result
  }

  async export(...flags: string[]): Promise<string> {
    const file = join(this.folder, `${this.exports++}.yml`)
    const { code, err } = await this.run('metadata', 'export', file, ...flags)
    equal(code, 0, err)
    if (flags.includes('--with-passwords')) equal(statSync(file).mode & 0o777, 0o600)
    return readFileSync(file, 'utf8').replaceAll(/^#.*\n/gm, '')
  }
}

const FILE = `version: 1
topics:
  "007":
    - brokers: [broker-a]
      queues: 1
    - brokers: [broker-b]
      queues:
        read: 4
        write: 2
      perm: R
  orders:
    queues: 4
    order: true
    attributes:
      message.type: FIFO
orderConf:
  orders: broker-a:4;broker-b:4
groups:
  audit:
    brokers: [broker-b]
  billing:
    retryMaxTimes: 3
    groupRetryPolicy:
      customizedRetryPolicy:
        next: [1000, 5000]
    attributes:
      priority.factor: "50"
    consumeModes:
      orders: POP
  plain: {}
`

test('a file is previewed, confirmed and applied; the export equals it, and a second apply sends no change', async (t) => {
  await using cluster = await startCluster({ mode: 'multi-master', nameservers: 2 })
  const operator = new Operator(t, cluster)
  const dry = await operator.apply(FILE, '--dry-run')
  match(dry.out, /\norders +topic +create +broker-a, ?broker-b +queues: 4, order: true/)
  deepEqual(operator.changes, [])
  const unasked = await operator.apply(FILE)
  match(unasked.err, /^NAME +KIND[\s\S]*billing[\s\S]*changes will be made.*CLI_NOT_CONFIRMED/)
  deepEqual([unasked.code, operator.changes], [2, []])
  await operator.mustApply(FILE)
  equal(await operator.export(), FILE)
  const windows = `\ufeff${FILE.replaceAll('\n', '\r\n')}`
  for (const saved of [FILE, windows, Buffer.from(windows, 'utf16le')]) {
    const again = await operator.apply(saved)
    deepEqual([again.code, again.err, operator.changes], [0, 'Nothing to change.\n', []])
  }
})

test('other broker names need a renaming only where the file names brokers', async (t) => {
  await using cluster = await startCluster()
  const operator = new Operator(t, cluster)
  const file = 'version: 1\ntopics:\n  t: {queues: 2, brokers: [x]}\norderConf:\n  t: x:2\n'
  match(
    (await operator.apply(file, '--yes')).err,
    /c\.yml:3: topics\.t: no broker x .*--rename-broker x=NEW/,
  )
  await operator.mustApply(file, '--rename-broker', 'x=broker-a')
  await operator.mustApply(file, '--rename-broker', 'x=broker-a')
  deepEqual(operator.changes, [])
  match(
    await operator.export(),
    /t:\n {4}queues: 2\n {4}order: true\norderConf:\n {2}t: broker-a:2\n/,
  )
})

test('an entry that the file lacks is left and listed, and hidden messages are named', async (t) => {
  await using cluster = await startCluster({
    topics: { old: 1, orders: { queues: 2, type: 'normal' } },
  })
  await using mq = new RocketMQ({ nameservers: cluster.nameservers })
  const producer = await mq.producer()
  for (let i = 0; i < 4; i++) await producer.send({ topic: 'orders', body: 'one' })
  const operator = new Operator(t, cluster)
  const file = 'version: 1\ntopics:\n  orders:\n    queues: 1\n'
  for (const flags of [['--dry-run'], []]) {
    match(
      (await operator.apply(file, ...flags)).err,
      /2 messages in queue 1 of orders on broker-a will become/,
    )
  }
  const { out } = await operator.mustApply(file, '-o', 'json')
  const { items } = JSON.parse(out) as { items: Record<string, string>[] }
  deepEqual(
    items.map(({ action, details, name }) => `${action} ${name} ${details}`),
    ['change orders queues: 2 -> 1', 'leave orders attribute message.type', 'leave old '],
  )
  match(await operator.export(), /old:[\s\S]*queues: 1\n {4}attributes:/)
})

test('a bad file changes nothing, and its error names the line and the member', async (t) => {
  await using cluster = await startCluster()
  const operator = new Operator(t, cluster)
  const good = 'version: 1\ntopics:\n  fine: {queues: 1}\n'
  const cases: [string, RegExp][] = [
    ['', /c\.yml:1: `version: 1` is missing/],
    ['version: 2', /:1: version: only version 1 is supported/],
    [`${good}  t: {queue: 1}`, /:4: topics\.t\.queue: unknown field; did you mean queues/],
    [`${good}  t:`, /:4: topics\.t: queues is missing/],
    [`${good}  t: {queues: 1.5}`, /:4: topics\.t\.queues: must be an integer/],
    [`${good}  fine: {queues: 2}`, /:4: fine is already defined on line 3/],
    [`${good}\tt: 1`, /:4: not valid YAML/],
    [`${good}  a b: {queues: 1}`, /:4: topics\.a b: /],
    [`${good}  TBW102: {queues: 1}`, /:4: topics\.TBW102: brokers create/],
    [`${good}  t: {queues: 1, attributes: {cleanup.policy: COMPACTION}}`, /does not compact/],
    [`${good}group: {}`, /:4: group: unknown field; did you mean groups/],
    [`${good}groups:\n  g: {attributes: {x: 1}}`, /:5: groups\.g\.attributes: unsupported/],
    [
      `${good}groups:\n  g: {consumeModes: {fnie: POP}}`,
      /:5: .* topic fnie is not in the file or on any broker/,
    ],
    [`${good}orderConf: {fine: 4}`, /:4: orderConf\.fine: must be a list/],
    [`${good}users:\n  u:\n    password: !hunter2`, /:6: not valid YAML: .* needs quotes/],
    [
      `${good}users:\n  u:\n    password: \${env:UNSET}`,
      /:6: users\.u\.password: .*UNSET is not set/,
    ],
    [
      `${good}users:\n  u: {rules: [{resource: '*', actions: Eat}]}`,
      /users\.u\.rules\[0\]\.actions/,
    ],
    [`${good}users:\n  u: {password: hunter2}`, /access control is off on broker-a/],
  ]
  for (const [file, message] of cases) {
    const { code, err } = await operator.apply(file, '--yes')
    match(err, message)
    doesNotMatch(err, /hunter2/)
    deepEqual([code === 0, operator.changes], [false, []], file)
  }
})

const USERS = `version: 1
users:
  app:
    password: \${env:APP_PASSWORD}
    rules:
      - {resource: 'topic:orders', actions: [sub, pub], sourceIps: [10.0.0.0/8]}
      - {resource: 'Topic:secret*', actions: All, decision: Deny}
  fresh: {isEnabled: false}
`

test('users get passwords from references or generated ones, and an export has them only on request', async (t) => {
  await using cluster = await startCluster({
    mode: 'multi-master',
    users: { boss: { super: true } },
  })
  const operator = new Operator(t, cluster, 'boss')
  operator.environment['APP_PASSWORD'] = '0070'
  match((await operator.apply(USERS, '--yes')).err, /:8: users\.fresh: a new user needs a password/)
  deepEqual(operator.changes, [])
  const dry = await operator.apply(USERS, '--generate-passwords', '--dry-run', '-o', 'json')
  doesNotMatch(dry.out, /password/)
  const { err, out } = await operator.mustApply(USERS, '--generate-passwords')
  const generated = /once:\n {2}fresh {2}([0-9a-f]{32})\n$/.exec(err)![1]!
  doesNotMatch(out, /0070/)
  const [open, secret] = [await operator.export(), await operator.export('--with-passwords')]
  doesNotMatch(open, /password/)
  match(open, /resource: Topic:secret\*\n +actions: \[All\]\n +decision: Deny/)
  match(secret, new RegExp(`password: "0070"[\\s\\S]*password: "?${generated}`))
  for (const file of [USERS, open, secret]) {
    await operator.mustApply(file, '--generate-passwords')
    deepEqual(operator.changes, [])
  }
  // The caller's own password changes after the others, although it stands first.
  writeFileSync(join(operator.folder, 'secret'), 'a new one\n')
  const own = `  boss:\n    isSuper: true\n    password: \${file:${operator.folder}/secret}\n`
  const changed = await operator.mustApply(`version: 1\nusers:\n${own}  app:\n  fresh:\n`)
  match(
    changed.out,
    /fresh .*isEnabled: false -> true\nboss .*another password\n[\s\S]*app .* leave .* rule: Deny/,
  )
  operator.environment['APOGEE_SECRET_KEY'] = 'a new one'
  doesNotMatch(await operator.export(), /isEnabled/)
})

test('1,000 topics and 2,300 groups take a few requests [full]', async (t) => {
  await using cluster = await startCluster()
  const operator = new Operator(t, cluster)
  const lines = (count: number, value: string): string =>
    Array.from({ length: count }, (_, i) => `  n${i}: ${value}\n`).join('')
  const file = `version: 1\ntopics:\n${lines(1000, '{queues: 1}')}groups:\n${lines(2300, '{}')}`
  await operator.mustApply(file)
  deepEqual(operator.changes, [18, 225, 225, 225])
  ok(operator.codes.length < 40, `${operator.codes.length} requests`)
  const exported = await operator.export()
  equal(exported.match(/^ {2}n\d+:/gm)?.length, 3300)
  ok(operator.codes.length < 15, `${operator.codes.length} requests`)
})

test('attributes survive updates that omit them, and an empty value removes them [full]', async (t) => {
  await using cluster = await startCluster()
  const operator = new Operator(t, cluster)
  const file = (value: string): string =>
    `version: 1\ntopics:\n  t: {queues: 1, attributes: {message.ttl: ${value}, max.send.tps: ${value}}}\ngroups:\n  g: {attributes: {max.receive.tps: ${value}}}\n`
  match((await operator.apply(file('0'), '--yes')).err, /must be an integer from 1/)
  match((await operator.mustApply(file('777777'))).err, /retains messages for only 72 h .* of t\./)
  doesNotMatch((await operator.mustApply(file('77'))).err, /retains/)
  await operator.mustApply(
    'version: 1\ntopics:\n  t: {queues: 2}\ngroups:\n  g: {retryMaxTimes: 1}\n',
  )
  equal((await operator.run('group', 'create', 'g', '-r', '2')).code, 0)
  equal((await operator.run('topic', 'create', 't', '--attributes=-max.send.tps')).code, 0)
  match((await operator.run('topic', 'describe', 't')).out, /message\.ttl\W+77/)
  match((await operator.run('group', 'describe', 'g', '-o', 'wide')).out, /max\.receive\.tps\W+77/)
  await operator.mustApply(file('""'))
  doesNotMatch(await operator.export(), /attributes/)
  equal((await operator.apply(file('""'))).err, 'Nothing to change.\n')
})

// Runs `apogee migrate check` and `apogee doctor` against real Apache brokers in each topology.
import { deepEqual, equal, match } from 'node:assert/strict'
import { rmSync } from 'node:fs'
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { after, before, type TestContext, test } from 'node:test'
import { type Admin, connectAdmin, type MigrationReport } from '@apogee/admin'
import { schemaProblems } from '../cli/json-schema.ts'
import { startApacheBroker, startApacheBroker4, startApacheNamesrv } from '../harness/apache.ts'
import { apogeeCommand, untilBooted } from '../harness/apogee.ts'
import { apogeeBin, rocketmqVersions } from '../harness/builds.ts'
import { startJavaClient } from '../harness/java-client.ts'
import {
  endAllProcesses,
  freePorts,
  RunningProcess,
  runCommand,
  temporaryFolder,
} from '../harness/processes.ts'
import { createGroup, createTopics, RawClient, waitForRoute } from '../harness/raw-client.ts'
import { type BrokerConf, commonBrokerConf } from '../harness/target.ts'
import { until } from '../harness/until.ts'

const timeout = 400_000
const STEP_MS = 90_000
const CODES = { commit: 15, runtimeInfo: 28, send: 310, staticTopic: 513, pop: 200_050 } as const
const CONF: BrokerConf = {
  mappedFileSizeCommitLog: 1 << 20,
  mappedFileSizeConsumeQueue: 20_000,
  maxMessageSize: 1 << 19,
  maxHashSlotNum: 1000,
  maxIndexNum: 10_000,
  messageDelayLevel: '1s 1h',
  transactionCheckInterval: 3_600_000,
}
const root = temporaryFolder('migrate-check')
const ENV = { XDG_CONFIG_HOME: root }
let namesrvAddr: string
let controllerAddr: string
let admin: Admin

interface Broker {
  readonly dir: string
  readonly address: string
  readonly running: RunningProcess
}

async function startBroker(t: TestContext, major: number, own: BrokerConf): Promise<Broker> {
  const broker = (await freePorts(5)) + 2
  const dir = join(root, String(broker))
  const brokerConf = { ...CONF, namesrvAddr, ...own }
  const conf = commonBrokerConf({ dir, brokerConf }, { namesrv: 0, broker }, join(dir, 'store'))
  const running = await (major === 5 ? startApacheBroker : startApacheBroker4)(dir, conf)
  t.after(() => running.kill())
  return { dir, running, address: `127.0.0.1:${broker}` }
}

function startApogee(t: TestContext, ...words: string[]): Promise<RunningProcess> {
  const args = [apogeeBin, ...words]
  const logFile = join(root, 'apogee.out')
  const running = new RunningProcess({ name: 'apogee', command: process.execPath, args, logFile })
  t.after(() => running.kill())
  return untilBooted(running)
}

async function registered(...brokers: Broker[]): Promise<void> {
  await until('exactly these brokers are registered', STEP_MS, async () => {
    const all = await admin.cluster.brokers()
    const listOf = (list: { address: string }[]) => String(list.map((one) => one.address).sort())
    return all[0]?.brokerId === 0 && listOf(all) === listOf(brokers)
  })
  // Apache 4.9 fails this request with a NoSuchElementException right after its start.
  for (const { address } of brokers) {
    const client = await RawClient.connect(address)
    const responds = async (): Promise<boolean> => {
      const { remark } = await client.request(CODES.runtimeInfo, {})
      return !String(remark).includes('NoSuchElementException')
    }
    await until(`${address} has statistics`, STEP_MS, responds).finally(() => client.close())
  }
}

async function report(words: string[], keys = {}): Promise<MigrationReport & { failed: string }> {
  const args = [apogeeBin, ...words, '-n', namesrvAddr, '--timeout', '30s', '-o', 'json']
  const env = { ...ENV, ...keys }
  const run = await runCommand({ command: process.execPath, args, env, timeoutMs: STEP_MS })
  equal(run.stderr, '')
  const result = JSON.parse(run.stdout) as MigrationReport
  deepEqual(schemaProblems(words[0]!, result), [])
  equal(run.code, result.ok ? 0 : 1)
  const failed = result.checks.filter(
    ({ id, status }) =>
      status === 'problem' || (status !== 'ok' && id === 'settings') || status === 'skipped',
  )
  return { ...result, failed: failed.map(({ id, message }) => `${id}: ${message}`).join('\n') }
}

const check = (...words: string[]) => report(['migrate', 'check', ...words])

async function send(
  client: RawClient,
  topic: string,
  more: Record<string, string> = {},
  bytes = 1,
): Promise<void> {
  const i = Object.entries(more)
    .map(([key, value]) => `${key}\u0001${value}\u0002`)
    .join('')
  const f = 'TRAN_MSG' in more ? 4 : 0
  const header = { a: 'p', b: topic, c: 'TBW102', d: 1, e: 0, f, g: Date.now(), h: 0, i }
  const { code, remark } = await client.request(CODES.send, header, Buffer.alloc(bytes, 'x'))
  equal(code, 0, String(remark))
}

/** Leaves one waiting message of each kind in the first of several log files. */
async function fill(client: RawClient, address: string, major: number): Promise<void> {
  await createTopics(address, ['Orders', 'Filler', 'Popped', 'Sequence'], 1)
  await createGroup(address, 'Billing')
  for (const topic of ['Orders', 'Orders', 'Popped']) await send(client, topic)
  const position = { consumerGroup: 'Billing', topic: 'Orders', queueId: 0 }
  await client.request(CODES.commit, { ...position, commitOffset: 1 })
  await send(client, 'Orders', { DELAY: '2' })
  await send(client, 'Orders', { TRAN_MSG: 'true', PGROUP: 'p', UNIQ_KEY: 'A'.repeat(32) })
  if (major === 5) await send(client, 'Orders', { TIMER_DELAY_SEC: '3600' })
  for (let i = 0; i < 8; i++) await send(client, 'Filler', {}, 200_000)
  if (major === 4) return
  const pop = {
    maxMsgNums: 1,
    invisibleTime: 3_600_000,
    pollTime: 20_000,
    bornTime: Date.now(),
    initMode: 0,
  }
  equal((await client.request(CODES.pop, { ...position, ...pop, topic: 'Popped' })).code, 0)
}

/** The tables of topics, groups and offsets, as the broker sends them. */
function tablesOf(client: RawClient): Promise<string[]> {
  return Promise.all(
    [21, 201, 43].map(async (code) => String((await client.request(code, {})).body)),
  )
}

/** Starts a copy, sends more messages to production, and compares the two. */
async function compare(t: TestContext, store: string, client: RawClient): ReturnType<typeof check> {
  const port = await freePorts(1)
  await startApogee(t, 'start', '--store', store, '--namesrv-port', String(port))
  await waitForRoute(`127.0.0.1:${port}`, 'Orders', STEP_MS)
  for (const more of [{}, { DELAY: '1' }, { DELAY: '2' }]) await send(client, 'Orders', more)
  return await check('--against', `127.0.0.1:${port}`)
}

async function pair(t: TestContext, major: number): Promise<void> {
  const brokerName = `pair-${major}`
  const master = await startBroker(t, major, { brokerName })
  await registered(master)
  const client = await RawClient.connect(master.address)
  t.after(() => client.close())
  await fill(client, master.address, major)
  await t.test('a single master passes with its defaults, and is not changed', async () => {
    const tables = await tablesOf(client)
    const { failed, sets } = await check()
    deepEqual(await tablesOf(client), tables)
    equal(failed, '')
    const { delayed, timers, transactions } = sets[0]!.backlog!
    deepEqual([sets[0]!.nextStep, delayed, transactions, timers > 0], [2, 1, 1, major === 5])
  })
  await t.test('a copy passes after production has moved on', async (own) => {
    const [backup, store] = [join(master.dir, 'backup'), join(master.dir, 'copy')]
    await apogeeCommand(['backup', '-n', namesrvAddr, '-b', brokerName, '--to', backup], ENV)
    await apogeeCommand(['restore', backup, '--store', store], ENV)
    const { failed, sets } = await compare(own, store, client)
    deepEqual([failed, sets[0]!.nextStep], ['', 6])
  })
  await t.test('an orderly Java consumer and its version are found', async (own) => {
    const version = major === 5 ? rocketmqVersions.current : '4.9.8'
    const java = await startJavaClient({ version, namesrvAddr, dir: master.dir })
    own.after(() => java.stop())
    await java.run('start-consumer', {
      name: 'c',
      topic: 'Sequence',
      group: 'Ledger',
      orderly: true,
    })
    await until(
      'it is online',
      STEP_MS,
      async () => (await admin.clients.consumers('Ledger')).clients.length > 0,
    )
    const { clients, orderedTopics } = (await check()).sets[0]!
    deepEqual(
      clients?.map((one) => one.version),
      [version],
    )
    deepEqual(
      orderedTopics?.map((one) => [one.topic, ...one.reasons]),
      [['Sequence', 'orderly group Ledger']],
    )
  })
  await t.test('a slave with only the last log file is reported', (own) =>
    shortSlave(own, major, master),
  )
}

async function shortSlave(t: TestContext, major: number, master: Broker): Promise<void> {
  const slave = await startBroker(t, major, {
    brokerName: `pair-${major}`,
    brokerId: 1,
    brokerRole: 'SLAVE',
    grpcServerPort: -1,
  })
  await registered(master, slave)
  await until('the slave has no lag', STEP_MS, async () => {
    const replicas = await admin.cluster.replicas()
    equal(replicas.results[1]?.lagBytes, 0, JSON.stringify(replicas))
    return true
  })
  const { failed } = await report(['doctor'])
  match(
    failed,
    /replica-log: .*delayed messages.*open transactions, unread messages of Billing in Orders/,
  )
  if (major === 5)
    match(failed, /lacks timer messages.*in-flight POP messages of Billing in Popped/)
  await slave.running.stop(STEP_MS)
  rmSync(join(slave.dir, 'store'), { recursive: true })
  await startApogee(t, 'broker', '-c', join(slave.dir, 'broker.conf'))
  await registered(master, slave)
  const mixed = await check()
  deepEqual([mixed.failed, mixed.sets[0]!.nextStep], ['', 9])
}

async function dledger(t: TestContext, major: number): Promise<void> {
  const port = await freePorts(3)
  const dLegerPeers = [0, 1, 2].map((i) => `n${i}-127.0.0.1:${port + i}`).join(';')
  const group = {
    brokerName: `group-${major}`,
    enableDLegerCommitLog: true,
    dLegerGroup: 'group',
    dLegerPeers,
  }
  const members = await Promise.all(
    [0, 1, 2].map((i) => startBroker(t, major, { ...group, dLegerSelfId: `n${i}` })),
  )
  await registered(...members)
  const { address } = await admin.cluster.master(group.brokerName)
  const client = await RawClient.connect(address)
  t.after(() => client.close())
  await fill(client, address, major)
  const { dir } = members.find((one) => one.address === address)!
  await until('the leader has saved the offsets', STEP_MS, async () => {
    const saved = await readFile(join(dir, 'store', 'config', 'consumerOffset.json'), 'utf8')
    return saved.includes(major === 5 ? 'Popped@' : 'Orders@')
  })
  const [conf, store] = [join(dir, 'broker.conf'), join(dir, 'copy')]
  await apogeeCommand(['store', 'convert', '-c', conf, '--to', store, '--rehearsal'], ENV)
  const { failed, sets } = await compare(t, store, client)
  deepEqual([failed, sets[0]!.topology, sets[0]!.nextStep], ['', 'dledger', 5])
  const follower = members.find((one) => one.address !== address)!
  follower.running.kill()
  await registered(...members.filter((one) => one !== follower))
  match((await check()).failed, /has 2 of the 3 members/)
}

before(async () => {
  const port = await freePorts(2)
  namesrvAddr = `127.0.0.1:${port}`
  controllerAddr = `127.0.0.1:${port + 1}`
  await startApacheNamesrv(join(root, 'namesrv'), port, {
    enableControllerInNamesrv: true,
    controllerDLegerGroup: 'controllers',
    controllerDLegerPeers: `n0-${controllerAddr}`,
    controllerDLegerSelfId: 'n0',
    controllerStorePath: join(root, 'controller'),
  })
  admin = await connectAdmin({ nameservers: [namesrvAddr] })
})
after(async () => {
  await admin.close()
  await endAllProcesses()
})

for (const major of [5, 4]) {
  test(`a pair of RocketMQ ${major}`, { timeout }, (t) => pair(t, major))
  test(`a DLedger group of RocketMQ ${major}`, { timeout }, (t) => dledger(t, major))
}

test('a controller cluster passes until it uses unsupported topics', { timeout }, async (t) => {
  const conf = { enableControllerMode: true, controllerAddr, brokerId: -1, brokerRole: 'SLAVE' }
  const master = await startBroker(t, 5, { ...conf, brokerName: 'controlled', enableLmq: true })
  await registered(master)
  const { failed, sets } = await check()
  const client = await RawClient.connect(master.address)
  t.after(() => client.close())
  await client.createTopic('Latest', 1, { attributes: '+cleanup.policy=COMPACTION' })
  await client.createTopic('Batched', 1, { attributes: '+queue.type=BatchCQ' })
  const topic = {
    topic: 'Static',
    defaultTopic: 'TBW102',
    readQueueNums: 1,
    writeQueueNums: 1,
    perm: 6,
    topicFilterType: 'SINGLE_TAG',
    order: false,
  }
  const mapping = {
    topic: 'Static',
    bname: 'controlled',
    totalQueues: 1,
    epoch: 1,
    hostedQueues: {},
  }
  await client.request(CODES.staticTopic, topic, Buffer.from(JSON.stringify(mapping)))
  await client.request(CODES.commit, {
    consumerGroup: '%LMQ%g',
    topic: '%LMQ%t',
    queueId: 0,
    commitOffset: 0,
  })
  match(
    (await check()).failed,
    /static topics.*Static\n.*compacted.*Latest\n.*batch.*Batched\n.*%LMQ%/,
  )
  deepEqual([failed, sets[0]!.topology], ['', 'controller'])
})

test('ACL 2.0 needs credentials, and its users are exported in the steps', {
  timeout,
}, async (t) => {
  const master = await startBroker(t, 5, {
    brokerName: 'secured',
    authenticationEnabled: true,
    authenticationMetadataProvider:
      'org.apache.rocketmq.auth.authentication.provider.LocalAuthenticationMetadataProvider',
    initAuthenticationUser: '{"username":"operator","password":"test-password"}',
  })
  await registered(master)
  equal((await check()).ok, false)
  const keys = { APOGEE_ACCESS_KEY: 'operator', APOGEE_SECRET_KEY: 'test-password' }
  const { checks, failed, sets } = await report(['migrate', 'check'], keys)
  equal(failed, '')
  match(checks.find(({ id }) => id === 'users')!.message, /ACL 2.0 users.*operator/)
  match(JSON.stringify(sets[0]!.steps), /access import .*--to-file.*access import .*--from-file/)
})

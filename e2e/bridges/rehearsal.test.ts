// A backup and an empty slave copy the whole log of an Apache SYNC_MASTER, before and after retention has deleted a file.
import { deepEqual, equal, match, notEqual, ok } from 'node:assert/strict'
import { mkdirSync, utimesSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { ADMIN, brokerAccessConf } from '../access/conf.ts'
import { startApacheBroker, startApacheBroker4 } from '../harness/apache.ts'
import { startApogeeNamesrv, startApogeeProcess } from '../harness/apogee.ts'
import {
  caughtUp,
  commitOffset,
  committedOffset,
  logRange,
  runtimeInfo,
} from '../harness/broker-facts.ts'
import { BrokerNode } from '../harness/broker-node.ts'
import { apogeeBin } from '../harness/builds.ts'
import { haStatus } from '../harness/ha-status.ts'
import {
  type CommandResult,
  endAllProcesses,
  freePorts,
  runCommand,
  temporaryFolder,
} from '../harness/processes.ts'
import { codes, createGroup, type Fields, RawClient, waitForRoute } from '../harness/raw-client.ts'
import { readQueue } from '../harness/read-queue.ts'
import { type BrokerConf, commonBrokerConf } from '../harness/target.ts'
import { until } from '../harness/until.ts'

const WAIT_MS = 180_000
const FILE_SIZE = 1 << 20
const NAME = 'production-a'
const DELETE_TOPIC = 215
const TIMER_CHECKPOINT = 60
const PREPARED = 4
const LEVELS = '1s 2h'
const CONF: BrokerConf = {
  brokerName: NAME,
  brokerRole: 'SYNC_MASTER',
  inSyncReplicas: 2,
  slaveTimeout: 500,
  syncFlushTimeout: 500,
  mappedFileSizeCommitLog: FILE_SIZE,
  maxMessageSize: FILE_SIZE / 2,
  messageDelayLevel: LEVELS,
  enableLmq: true,
  splitMetadataSize: 3,
  transactionCheckInterval: 3_600_000,
  cleanResourceInterval: 1000,
  deleteWhen: Array.from({ length: 24 }, (_, hour) => hour).join(';'),
  osPageCacheBusyTimeOutMills: 60_000,
}

class Production {
  readonly dir = temporaryFolder('rehearsal')
  readonly isVersion5: boolean
  namesrvAddr = ''
  address = ''
  client!: RawClient

  constructor(version: string) {
    this.isVersion5 = version === '5'
  }

  async start(conf: BrokerConf = {}): Promise<void> {
    const { dir } = this
    const ports = { namesrv: await freePorts(1), broker: (await freePorts(5)) + 2 }
    this.namesrvAddr = `127.0.0.1:${ports.namesrv}`
    this.address = `127.0.0.1:${ports.broker}`
    await startApogeeNamesrv(join(dir, 'namesrv'), ports.namesrv)
    const gap = this.isVersion5 ? { haMaxGapNotInSync: 2 * FILE_SIZE } : {}
    const brokerConf = { ...CONF, ...gap, ...conf, namesrvAddr: this.namesrvAddr }
    const start = this.isVersion5 ? startApacheBroker : startApacheBroker4
    await start(dir, commonBrokerConf({ dir, brokerConf }, ports, join(dir, 'store')))
    await waitForRoute(this.namesrvAddr, NAME)
    this.client = await RawClient.connect(this.address)
  }

  /** Returns the response code. Only a message with `WAIT` waits for a slave. */
  async send(topic: string, body: string, properties: Fields = {}, sysFlag = 0): Promise<number> {
    const i = Object.entries({ WAIT: false, UNIQ_KEY: body.slice(0, 32), ...properties })
      .map(([key, value]) => `${key}\u0001${value}\u0002`)
      .join('')
    const fields = { a: 'p', b: topic, c: 'TBW102', d: 1, e: 0, f: sysFlag, g: Date.now(), h: 0, i }
    const { code, remark } = await this.client.request(
      codes.sendMessageV2,
      fields,
      Buffer.from(body),
    )
    if (properties['WAIT'] !== true) equal(code, 0, remark ?? '')
    return code
  }

  async fill(files: number): Promise<void> {
    for (let i = 0; i < 10 * files; i++) await this.send('filler', 'f'.repeat(FILE_SIZE / 10))
  }

  apogee(words: string[], env: Record<string, string> = {}): Promise<CommandResult> {
    const options = {
      cwd: this.dir,
      env: { XDG_CONFIG_HOME: this.dir, ...env },
      timeoutMs: WAIT_MS,
    }
    return runCommand({ command: process.execPath, args: [apogeeBin, ...words], ...options })
  }

  tryBackUp(flags: string[], env?: Record<string, string>): Promise<CommandResult> {
    return this.apogee(
      ['backup', '-n', this.namesrvAddr, '-b', NAME, '--to', 'backup', ...flags],
      env,
    )
  }

  async backUp(flags: string[] = [], env?: Record<string, string>): Promise<string> {
    const { code, stderr, stdout } = await this.tryBackUp(flags, env)
    equal(code, 0, stderr)
    return stdout + stderr
  }
}

/** Returns a launcher of Apogee by whose clock all waiting messages are due. */
function binInThreeHours(dir: string): string {
  const path = join(dir, 'later.mjs')
  const shift = 'const { now } = Date; Date.now = () => now() + 3 * 3_600_000'
  writeFileSync(path, `${shift}; await import(${JSON.stringify(apogeeBin)})`)
  return path
}

async function bodiesOf(address: string, topic: string): Promise<string[]> {
  const client = await RawClient.connect(address)
  const records = await readQueue(client, { group: 'g', topic, queueId: 0 }).finally(() =>
    client.close(),
  )
  return records.map(({ body }) => body.toString()).sort()
}

/** Stores an unread, a delayed and a timer message in the first file, and again in the second. */
async function populate(it: Production): Promise<void> {
  const { address, client } = it
  for (const topic of ['first', 'second', 'delivered', 'deleted', 'recreated', 'filler']) {
    await client.createTopic(topic, 1)
  }
  await createGroup(address, 'g')
  const sendWaiting = async (topic: string): Promise<void> => {
    await it.send(topic, 'unread')
    await it.send(topic, 'delayed', { DELAY: 2 })
    if (it.isVersion5) await it.send(topic, 'timer', { TIMER_DELAY_SEC: 7200 })
    await it.fill(1)
  }
  await it.send('delivered', 'delayed', { DELAY: 1 })
  if (it.isVersion5) {
    await it.send('delivered', 'timer', { TIMER_DELAY_SEC: 2 })
    const dueMs = Date.now() + 3000
    await until('the timer checkpoint', WAIT_MS, async () => {
      return (await client.request(TIMER_CHECKPOINT, {})).body.readBigInt64BE() > dueMs
    })
  }
  await sendWaiting('first')
  await sendWaiting('second')
  for (const topic of ['deleted', 'recreated']) {
    for (const body of ['old 1', 'old 2']) await it.send(topic, body)
    await until('dispatch', WAIT_MS, async () => (await client.maxOffset(topic, 0)) === 2)
    equal((await client.request(DELETE_TOPIC, { topic })).code, 0)
  }
  await client.createTopic('recreated', 1)
  await it.send('recreated', 'new')
  await it.send('filler', 'open', { TRAN_MSG: true, PGROUP: 'p' }, PREPARED)
  await commitOffset(address, 'g', 'filler', 0, 17)
}

async function assertDelivers(it: Production, address: string, topic: string): Promise<void> {
  const expected = it.isVersion5 ? ['delayed', 'timer', 'unread'] : ['delayed', 'unread']
  const hasAll = async (): Promise<boolean> =>
    (await bodiesOf(address, topic)).length >= expected.length
  await until(`the waiting messages of ${topic}`, WAIT_MS, hasAll)
  deepEqual(await bodiesOf(address, topic), expected)
  deepEqual(await bodiesOf(it.address, topic), ['unread'])
  const client = await RawClient.connect(address)
  const delivered = await client.maxOffset('delivered', 0).finally(() => client.close())
  equal(delivered, expected.length - 1, 'delivered messages are not repeated')
}

/** Sends during a full and an incremental backup must get the same status as without one. */
async function backUpWithoutSlave(it: Production, t: TestContext): Promise<void> {
  const send = (): Promise<number> => it.send('filler', 'synchronous', { WAIT: true })
  const expected = await send()
  notEqual(expected, 0)
  for (const run of ['full', 'incremental']) {
    await it.fill(3)
    const sends: Promise<number>[] = []
    const inSync: boolean[] = []
    const backup = it.backUp(['--rate', '1'])
    while ((await Promise.race([backup, sleep(100)])) === undefined) {
      sends.push(send())
      if (it.isVersion5)
        inSync.push(...(await haStatus(it.address)).haConnectionInfo.map((one) => one.inSync))
    }
    deepEqual(new Set(await Promise.all(sends)), new Set([expected]))
    if (it.isVersion5) deepEqual(new Set(inSync), new Set([false]))
    else match(await backup, /read from the client port/)
    t.diagnostic(
      `${run}: ${sends.length} sends, all with code ${expected}; in sync in ${inSync.filter(Boolean).length} of ${inSync.length} samples`,
    )
  }
}

async function checkCopy(it: Production, topic: string): Promise<void> {
  const store = join(it.dir, `copy-${topic}`)
  const { stderr, stdout } = await it.apogee(['restore', 'backup', '--store', store])
  ok((stdout + stderr).includes(`apogee start --store ${store}\n`), stdout + stderr)
  const args = ['--store', store, '--namesrv-port', '0']
  const { ports, running } = await startApogeeProcess('start', args, store, binInThreeHours(it.dir))
  const address = `127.0.0.1:${ports.broker}`
  await assertDelivers(it, address, topic)
  ok(Number((await runtimeInfo(address))['rehearsalCopyTimestamp']) > 0)
  equal(await committedOffset(address, 'g', 'filler', 0), 17)
  deepEqual(await bodiesOf(address, 'recreated'), ['new'])
  const client = await RawClient.connect(address)
  for (const name of ['deleted', 'RMQ_SYS_TRANS_HALF_TOPIC']) {
    equal(await client.maxOffset(name, 0), await it.client.maxOffset(name, 0), name)
  }
  running.kill()
}

async function checkSlave(it: Production, topic: string): Promise<void> {
  const slave = await BrokerNode.place({
    kind: 'apogee',
    dir: join(it.dir, `slave-${topic}`),
    brokerName: NAME,
    brokerId: 1,
    role: 'SLAVE',
    namesrvAddr: it.namesrvAddr,
    conf: {
      mappedFileSizeCommitLog: FILE_SIZE,
      maxMessageSize: FILE_SIZE / 2,
      messageDelayLevel: LEVELS,
    },
  })
  await slave.start()
  await it.fill(1)
  await caughtUp(it.address, slave.address, WAIT_MS)
  const client = await RawClient.connect(slave.address)
  await until('the oldest queue', WAIT_MS, async () => (await client.maxOffset('delivered', 0)) > 0)
  client.close()
  deepEqual(await logRange(slave.address), await logRange(it.address))
  await until(
    'the tables',
    WAIT_MS,
    async () => (await committedOffset(slave.address, 'g', 'filler', 0)) === 17,
  )
  await it.backUp()
  await slave.stop()
  Object.assign(slave, { role: 'ASYNC_MASTER', brokerId: 0, namesrvAddr: '' })
  slave.command = [binInThreeHours(it.dir), 'broker']
  await slave.start()
  await assertDelivers(it, slave.address, topic)
  deepEqual(await bodiesOf(slave.address, 'recreated'), ['new'])
  await slave.kill()
}

for (const version of ['4', '5']) {
  test(`a backup and a slave copy the whole log of Apache ${version}`, async (t) => {
    t.after(endAllProcesses)
    const it = new Production(version)
    await it.start()
    await populate(it)
    await t.test('a backup changes no send status', (own) => backUpWithoutSlave(it, own))
    await t.test('a slave copies from offset 0', () => checkSlave(it, 'first'))
    await t.test('a copy has the state', () => checkCopy(it, 'first'))
    utimesSync(join(it.dir, 'store/commitlog', '0'.repeat(20)), 1, 1)
    await until('retention', WAIT_MS, async () => (await logRange(it.address)).min === FILE_SIZE)
    await t.test('a slave copies from the first retained file', () => checkSlave(it, 'second'))
    await t.test('a copy keeps the offsets of expired queues', () => checkCopy(it, 'second'))
  })

  test(`a backup signs its requests to Apache ${version}`, async (t) => {
    t.after(endAllProcesses)
    const it = new Production(version)
    mkdirSync(join(it.dir, 'conf/acl'), { recursive: true })
    // ACL 1.0 rejects short access keys.
    const keys = it.isVersion5 ? ADMIN : { ...ADMIN, accessKey: 'administrator' }
    const accounts = [{ ...keys, admin: true }]
    writeFileSync(join(it.dir, 'conf/plain_acl.yml'), JSON.stringify({ accounts }, null, 1))
    await it.start({
      brokerRole: 'ASYNC_MASTER',
      ...(it.isVersion5 ? brokerAccessConf : { aclEnable: true }),
    })
    it.client.keys = keys
    await it.fill(2)
    match((await it.tryBackUp([])).stderr, /BACKUP_NO_PERMISSION/)
    const env = { APOGEE_ACCESS_KEY: keys.accessKey, APOGEE_SECRET_KEY: keys.secretKey }
    match(await it.backUp([], env), /does not include its users/)
    await it.fill(2)
    await it.backUp(['--ha-address', 'none'], env)
  })
}

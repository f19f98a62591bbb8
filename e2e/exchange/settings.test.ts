// A store goes from Apache to Apogee and back with the settings that change where Apache keeps its state.
import { deepEqual, equal, match, ok } from 'node:assert/strict'
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { startApacheBroker, startApacheBroker4 } from '../harness/apache.ts'
import { startApogeeBroker, startApogeeNamesrv } from '../harness/apogee.ts'
import { apogeeBin } from '../harness/builds.ts'
import { endAllProcesses, freePorts, runCommand, temporaryFolder } from '../harness/processes.ts'
import { type Fields, RawClient } from '../harness/raw-client.ts'
import { readQueue } from '../harness/read-queue.ts'
import { parseRecords } from '../harness/records.ts'
import { type BrokerConf, commonBrokerConf, writeConf } from '../harness/target.ts'
import { until } from '../harness/until.ts'

const CODES = {
  query: 14,
  commit: 15,
  group: 200,
  send: 310,
  popLite: 200_070,
  subscribeLite: 200_071,
} as const
const WAIT_MS = 90_000
const OPTIONS = { timeout: 600_000 }
const LMQ = { enableLmq: true, enableMultiDispatch: true }
const STARTS = {
  '5.x': startApacheBroker,
  '4.9': startApacheBroker4,
  apogee: async (dir: string, conf: BrokerConf) =>
    (await startApogeeBroker(dir, conf, String(conf['namesrvAddr']))).running,
}

/** One store, and a client of the broker that currently runs on it. */
class Site {
  readonly dir = temporaryFolder('settings')
  readonly store = join(this.dir, 'store')
  client!: RawClient
  private conf: BrokerConf = {}

  static async create(): Promise<Site> {
    const site = new Site()
    const ports = { namesrv: await freePorts(1), broker: (await freePorts(4)) + 2 }
    await startApogeeNamesrv(join(site.dir, 'namesrv'), ports.namesrv)
    site.conf = {
      ...commonBrokerConf(site, ports, site.store),
      namesrvAddr: `127.0.0.1:${ports.namesrv}`,
    }
    return site
  }

  async run(
    product: keyof typeof STARTS,
    conf: BrokerConf,
    work: () => Promise<unknown>,
  ): Promise<void> {
    const running = await STARTS[product](this.dir, { ...this.conf, ...conf })
    try {
      this.client = await RawClient.connect(`127.0.0.1:${this.conf['listenPort']}`)
      await work().finally(() => this.client.close())
    } finally {
      await running.stop(WAIT_MS)
    }
  }

  async check(conf: BrokerConf, code: number): Promise<string> {
    const file = writeConf(this.dir, 'checked.conf', { ...this.conf, ...conf })
    return await command(['config', 'check', file, '--strict'], code)
  }

  async call(code: number, fields: Fields, body = ''): ReturnType<RawClient['request']> {
    const response = await this.client.request(code, fields, Buffer.from(body))
    equal(response.code, 0, `request ${code}: ${response.remark}`)
    return response
  }

  async send(topic: string, body: string, properties: Fields = {}): Promise<void> {
    const i = Object.entries(properties)
      .map(([key, value]) => `${key}\u0001${value}\u0002`)
      .join('')
    const fields = { a: 'p', b: topic, c: 'TBW102', d: 1, e: 0, f: 0, g: Date.now(), h: 0, i }
    await this.call(CODES.send, { ...fields, j: 0, k: false, m: false }, body)
  }

  async commit(consumerGroup: string, topic: string, commitOffset: number): Promise<void> {
    await this.call(CODES.commit, { consumerGroup, topic, queueId: 0, commitOffset })
  }

  async offset(consumerGroup: string, topic: string): Promise<number> {
    const { fields } = await this.call(CODES.query, { consumerGroup, topic, queueId: 0 })
    return Number(fields['offset'])
  }

  async awaitMessages(topic: string, count: number): Promise<void> {
    await until(
      `${count} messages in ${topic}`,
      WAIT_MS,
      async () => (await this.client.maxOffset(topic, 0)) >= count,
    )
  }

  async fillOrders(): Promise<void> {
    await this.client.createTopic('orders', 1)
    await this.call(CODES.group, {}, JSON.stringify({ groupName: 'g' }))
    for (let i = 0; i < 10; i++) await this.send('orders', `order ${i}`)
    await this.awaitMessages('orders', 10)
    await this.commit('g', 'orders', 3)
  }
}

async function command(words: string[], expected: number): Promise<string> {
  const { code, stderr, stdout } = await runCommand({
    command: process.execPath,
    args: [apogeeBin, ...words],
    timeoutMs: WAIT_MS,
  })
  equal(code, expected, stdout + stderr)
  return stdout
}

after(endAllProcesses)

for (const version of ['5.x', '4.9'] as const) {
  test(`enableLmq: consumer offsets move from Apache ${version} and back`, OPTIONS, async () => {
    const site = await Site.create()
    await site.run(version, LMQ, async () => {
      await site.fillOrders()
      await site.check({ enableLmq: true }, 0)
      await site.send('orders', 'light', { INNER_MULTI_DISPATCH: '%LMQ%a' })
      await site.awaitMessages('%LMQ%a', 1)
      await site.commit('%LMQ%g', '%LMQ%a', 1)
    })
    const findings = (await site.check({}, 3)).match(/warning: .*/g)!
    equal(findings.length, 2, findings.join('\n'))
    match(findings.join(), /light message queues.*offsets of %LMQ% groups/)
    await site.run('apogee', {}, async () => {
      equal(await site.offset('g', 'orders'), 3)
      await site.commit('g', 'orders', 7)
    })
    await site.run(version, LMQ, async () => {
      equal(await site.offset('g', 'orders'), 7)
      equal(await site.offset('%LMQ%g', '%LMQ%a'), 1)
      await site.commit('g', 'orders', 5)
    })
    await command(['store', 'check', site.store], 0)
    await site.run('apogee', LMQ, async () => equal(await site.offset('g', 'orders'), 5))
  })
}

test('lite topics keep their messages and offsets in both directions', OPTIONS, async () => {
  const site = await Site.create()
  const queue = '%LMQ%$chats$a'
  const send = async (body: string): Promise<void> => {
    await site.send('chats', 'other', { __LITE_TOPIC: 'b' })
    await site.send('chats', body, { __LITE_TOPIC: 'a' })
  }
  await site.run('5.x', LMQ, async () => {
    await site.client.createTopic('chats', 1, { attributes: '+message.type=LITE' })
    const group = { groupName: 'g', attributes: { '+lite.bind.topic': 'chats' } }
    await site.call(CODES.group, {}, JSON.stringify(group))
    for (const body of ['0', '1']) await send(body)
    await site.awaitMessages(queue, 2)
    await site.commit('g', queue, 1)
  })
  await site.run('apogee', {}, () => send('2'))
  await site.run('5.x', LMQ, async () => {
    await send('3')
    await site.awaitMessages(queue, 4)
    const records = await readQueue(site.client, { group: 'reader', topic: queue, queueId: 0 })
    equal(records.map(({ body }) => body).join(), '0,1,2,3')
  })
  await site.run('apogee', {}, async () => {
    const client = { clientId: 'c', topic: 'chats' }
    const subscriptionSet = [{ ...client, action: 'PARTIAL_ADD', group: 'g', liteTopicSet: ['a'] }]
    await site.call(CODES.subscribeLite, {}, JSON.stringify({ subscriptionSet }))
    const wait = { invisibleTime: 60_000, pollTime: 5000, bornTime: Date.now() }
    const response = await site.call(CODES.popLite, {
      ...client,
      ...wait,
      consumerGroup: 'g',
      maxMsgNum: 8,
    })
    const received = parseRecords(response.body).map(
      ({ body, queueOffset }) => `${body.toString()}@${queueOffset}`,
    )
    deepEqual(received, ['1@1', '2@2', '3@3'])
  })
  await command(['store', 'check', site.store], 0)
})

test(
  'Apache delivers all timers despite old wheel snapshots and many timer log files',
  OPTIONS,
  async () => {
    const site = await Site.create()
    const count = 400
    const conf = {
      timerWheelSnapshotFlush: true,
      timerWheelSnapshotIntervalMs: 500,
      timerFlushIntervalMs: 500,
      mappedFileSizeTimerLog: 4096,
    }
    await site.run('5.x', conf, async () => {
      await site.client.createTopic('timed', 1)
      for (let i = 0; i < count; i++)
        await site.send('timed', `first ${i}`, { TIMER_DELAY_SEC: 3600 })
      const isLate = (name: string): boolean => Number(name.replace('timerwheel.', '')) > 4 * 4096
      await until('a snapshot', WAIT_MS, () => readdirSync(site.store).some(isLate))
    })
    await site.run('apogee', { ...conf, timerStopDequeue: true }, async () => {
      for (let i = 0; i < count; i++)
        await site.send('timed', `second ${i}`, { TIMER_DELAY_MS: 3000 + 20 * i })
    })
    ok(readdirSync(join(site.store, 'timerlog')).length > 5)
    await site.run('5.x', conf, async () => {
      await site.awaitMessages('timed', count)
      const records = await readQueue(site.client, { group: 'g', topic: 'timed', queueId: 0 })
      const expected = Array.from({ length: count }, (_, i) => `second ${i}`)
      deepEqual(records.map(({ body }) => body.toString()).sort(), expected.sort())
    })
  },
)

test('RocksDB tables are reported although the setting was removed', OPTIONS, async () => {
  const site = await Site.create()
  await site.run('5.x', { storeType: 'defaultRocksDB' }, () => site.fillOrders())
  match(await site.check({}, 3), /error: .*config\/consumerOffsets.*BROKER_STORE_UNSUPPORTED/)
})

test('RocksDB queues beside the file queues are reported and skipped', OPTIONS, async () => {
  const site = await Site.create()
  // Apache 5.5.0 does not start with only the first setting.
  const conf = { rocksdbCQDoubleWriteEnable: true, combineCQUseRocksdbForLmq: true }
  await site.run('5.x', conf, () => site.fillOrders())
  match(await site.check({}, 3), /warning: .*consume queues in RocksDB/)
  await site.run('apogee', {}, async () => {
    equal(await site.offset('g', 'orders'), 3)
    await site.send('orders', 'more')
  })
  await site.run('5.x', {}, () => site.awaitMessages('orders', 11))
})

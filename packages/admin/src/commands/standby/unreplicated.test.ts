import { deepEqual, doesNotMatch, equal, match, rejects } from 'node:assert/strict'
import { test } from 'node:test'
import { popFields, poppedFrom, sendRequest } from '@apogee/broker/testing'
import {
  ApogeeRequestCode,
  ConsumerSendMsgBackRequestHeader,
  EndTransactionRequestHeader,
  encodeBatch,
  MessageConst,
  MessageSysFlag,
  RequestCode,
  SavedTailsRequestHeader,
} from '@apogee/protocol'
import type { Admin } from '../../admin.ts'
import type { FoundMessage } from '../../operations/message/found-message.ts'
import { queryBroker } from '../../operations/message/key-query.ts'
import { TwoSites } from '../../testing/two-sites.ts'

const HALF = { TRAN_MSG: 'true', PGROUP: 'shop' }

/** Promotes the standby after `write` has run without it, and lets the first site return. */
async function loseTail(world: TwoSites, write: () => Promise<void>): Promise<void> {
  await world.pass(1000)
  await world.cutLink()
  await write()
  await world.run('standby switch', { acceptsLoss: true })
  world.world.network.heal()
  await world.pass(20_000)
}

async function run(
  world: TwoSites,
  verb: string,
  options = {},
  pages = 1000,
): Promise<{ rows: string[]; problems: string }> {
  const outputs = await world.stream(`standby ${verb}`, options, pages)
  const rows = outputs.flatMap((one) => (one.kind === 'table' ? one.rows : []))
  const problems = outputs
    .flatMap((one) => one.problems ?? [])
    .map(({ message }) => message)
    .join()
  return { rows: rows.map(({ msgId, status }) => `${String(msgId)} ${String(status)}`), problems }
}

async function delivered(world: TwoSites, topic = 'orders'): Promise<FoundMessage[]> {
  await world.pass(200)
  const messages: FoundMessage[] = []
  const read = async (): Promise<void> => {
    for await (const message of world.admin.messages.scan(topic)) messages.push(message)
  }
  await world.settle(read())
  return messages
}

async function transact(
  { first }: TwoSites,
  id: string,
  commitOrRollback: number,
  more: Record<string, string> = {},
): Promise<void> {
  const place = await first.messages.placeFor('orders', 'broker-1', 1)
  const properties = new Map(Object.entries({ ...HALF, ...more, UNIQ_KEY: id }))
  const sent = await first.messages.send(
    { topic: 'orders', body: Buffer.from(id), properties },
    place,
  )
  const values = {
    producerGroup: 'shop',
    tranStateTableOffset: sent.queueOffset,
    commitLogOffset: Number.parseInt(sent.offsetMsgId.slice(-16), 16),
    commitOrRollback,
    fromTransactionCheck: false,
    msgId: id,
  }
  await first.transport.call(place.address, {
    code: RequestCode.END_TRANSACTION,
    header: EndTransactionRequestHeader,
    values,
  })
}

/** Sends a failed message of queue 1 back to the first site, like a consumer. A `delayLevel` of -1 dead-letters it. */
function fail(
  world: TwoSites,
  topic: string,
  queueOffset: number,
  delayLevel: number,
): Promise<unknown> {
  const { address, services } = world.primaries[0]!
  const values = {
    offset: services.store.positionOf(topic, 1, queueOffset),
    group: 'g',
    delayLevel,
  }
  const code = RequestCode.CONSUMER_SEND_MSG_BACK
  const request = { code, header: ConsumerSendMsgBackRequestHeader, values }
  return world.settle(world.first.transport.call(address, request))
}

/** Receives by POP without acknowledging, and returns the bodies. */
async function pop(
  world: TwoSites,
  address: string,
  topic: string,
  invisibleTime: number,
): Promise<string[]> {
  const fields = popFields({ consumerGroup: 'popping', topic, invisibleTime })
  const request = { code: RequestCode.POP_MESSAGE, fields }
  const response = await world.settle(world.admin.transport.invoke(address, request))
  return poppedFrom(response, topic).map(({ text }) => text)
}

async function idsIn(world: TwoSites, topic: string): Promise<string[]> {
  return (await delivered(world, topic)).map(({ msgId }) => msgId)
}

test('every kind of message that three members saved is delivered once, or reported', async () => {
  const world = await TwoSites.open('raft')
  await world.sendFirst('replicated', { TIMER_DELAY_SEC: '13' })
  await loseTail(world, async () => {
    const TIMER_DELIVER_MS = String(world.admin.transport.clock.wallMs() + 45_000)
    await world.sendFirst('plain', { KEYS: 'k', TAGS: 'red', mine: 'kept' })
    await world.sendFirst('due', { DELAY: '1' })
    await world.sendFirst('timer', { TIMER_DELIVER_MS })
    await world.sendFirst('level', { DELAY: '5' })
    await world.sendFirst('withdrawn', { TIMER_DELIVER_MS })
    await world.sendFirst('withdrawal', { TIMER_DELIVER_MS, TIMER_DEL_UNIQKEY: 'withdrawn' })
    await world.sendFirst('open', HALF)
    await world.settle(transact(world, 'committed', MessageSysFlag.TRANSACTION_COMMIT))
    await world.settle(transact(world, 'aborted', MessageSysFlag.TRANSACTION_ROLLBACK))
    await world.pass(5000)
  })
  for (const admin of [world.admin, world.first])
    match(await world.findings(admin), /saved records/)
  const rows = [
    'plain pending',
    'due pending',
    'timer pending',
    'level pending',
    'withdrawn recalled',
    'withdrawal recall',
    'open undecided',
    'committed pending',
    'replicated present',
  ]
  deepEqual(await run(world, 'unreplicated'), { rows, problems: '' })
  world.primaries[2]!.kill()
  const resent = await run(world, 'resend')
  deepEqual(
    resent.rows,
    rows.map((row) => row.replace('pending', 'resent')),
  )
  match(resent.problems, /2 of 3|10\.0\.0\.3/)
  const messages = await delivered(world)
  deepEqual(
    messages.map(({ msgId }) => msgId),
    ['replicated', 'plain', 'due', 'committed'],
  )
  const { keys, properties, queueId, tags } = messages[1]!
  deepEqual([keys, tags, properties.get('mine'), queueId], [['k'], 'red', 'kept', 1])
  await world.addStandbyOf()
  deepEqual(await run(world, 'resend'), { rows: [], problems: '' })
  equal(await world.findings(world.first), '')
  await world.pass(30_000)
  deepEqual(
    (await delivered(world)).slice(4).map(({ msgId }) => msgId),
    ['timer', 'level'],
  )
})

test('a resend across pages and log files continues after an interruption, a refusal and lost progress', async () => {
  const world = await TwoSites.open('masters', {
    autoCreateTopicEnable: false,
    mappedFileSizeCommitLog: 1 << 20,
    maxMessageSize: 1 << 19,
  })
  const ids = Array.from({ length: 130 }, (_, at) => `m${at}`)
  await loseTail(world, async () => {
    for (const id of ids) await world.sendFirst(id, { padding: 'x'.repeat(10_000) })
    await world.settle(world.first.topics.create('late', { queues: 2 }))
    await world.sendFirst('homeless', {}, 'late')
    const large = {
      topic: 'orders',
      body: Buffer.alloc(400_000),
      properties: new Map([['UNIQ_KEY', 'large']]),
    }
    await world.settle(
      world.first.messages.send(large, {
        address: '10.0.0.1:10911',
        brokerName: 'broker-1',
        queueId: 1,
      }),
    )
  })
  equal((await run(world, 'resend', {}, 1)).rows.length, 100)
  const { disk } = world.primaries[0]!.env!
  disk.remove(
    `/store/diverged/${disk.list('/store/diverged').find((name) => name.includes('resolved'))}`,
  )
  const second = await run(world, 'resend')
  deepEqual(second.rows.slice(99, 101), ['m99 present', 'm100 resent'])
  deepEqual(second.rows.slice(-2), ['homeless failed', 'large resent'])
  match(second.problems, /no topic late: .*`apogee topic create late -n 10.0.1.1:9876`/)
  deepEqual(await run(world, 'resend', { excludedTopics: 'late' }), {
    rows: ['homeless excluded', 'large present'],
    problems: '',
  })
  deepEqual(
    (await delivered(world)).map(({ msgId }) => msgId),
    [...ids, 'large'],
  )
})

test('damage is reported and skipped, other files are refused, and a dismissal ends the finding', async () => {
  const world = await TwoSites.open('masters')
  await loseTail(world, async () => {
    for (const id of ['damaged', 'intact']) await world.sendFirst(id)
  })
  const { address, env } = world.primaries[0]!
  const file = env!.disk.open(`/store/diverged/${env!.disk.list('/store/diverged')[0]}`)
  file.writeNow(Buffer.from('?'), 100)
  file.close()
  const request = {
    code: ApogeeRequestCode.SAVED_TAILS,
    header: SavedTailsRequestHeader,
    values: { file: '../config/topics.json', offset: 0 },
  }
  await rejects(
    world.settle(world.admin.transport.call(address, request)),
    /STANDBY_TAIL_NOT_FOUND/,
  )
  const { problems, rows } = await run(world, 'resend', { dismisses: true })
  deepEqual(rows, ['intact dismissed'])
  match(problems, /damaged bytes/)
  deepEqual(await delivered(world), [])
  doesNotMatch(await world.findings(), /saved records/)
})

test('messages that a standby saved after its primary was restored are resent without a switch', async () => {
  const world = await TwoSites.open('masters')
  const master = world.primaries[0]!
  await world.sendFirst('kept')
  await master.stop()
  const backup = master.simHost.backUp()
  await world.boot(master)
  await world.sendFirst('lost')
  await world.pass(1000)
  master.kill()
  master.simHost.restore(backup)
  await world.boot(master)
  await world.pass(10_000)
  match(await world.findings(), /has saved records/)
  deepEqual(await run(world, 'resend'), { rows: ['lost resent'], problems: '' })
})

test('a retry or dead letter is resent if only its original was replicated', async () => {
  const world = await TwoSites.open('masters')
  for (const id of ['retried', 'dead']) await world.sendFirst(id)
  await loseTail(world, async () => {
    await world.sendFirst('new')
    await fail(world, 'orders', 0, 1)
    await fail(world, 'orders', 1, -1)
    await fail(world, 'orders', 2, 1)
    await world.pass(2000)
  })
  deepEqual(await run(world, 'resend'), {
    rows: ['new resent', 'retried resent', 'dead resent'],
    problems: '',
  })
  await world.pass(2000)
  for (const [topic, id] of [
    ['%RETRY%g', 'retried'],
    ['%DLQ%g', 'dead'],
  ] as const) {
    const found = await delivered(world, topic)
    deepEqual(
      found.map(({ msgId, properties }) => [msgId, properties.get('RETRY_TOPIC')]),
      [[id, 'orders']],
    )
  }
})

interface Kind {
  /** The topic in which the message arrives. Default `orders`. */
  readonly in?: string
  readonly properties?: Record<string, string>
  readonly send?: (world: TwoSites, id: string) => Promise<unknown>
}

const MASTER = { address: '10.0.0.1:10911', brokerName: 'broker-1', queueId: 1 }

function compressed(topic: string, properties: Record<string, string> = {}): Kind {
  const send = (world: TwoSites, id: string): Promise<unknown> => {
    const all = new Map(Object.entries({ ...properties, UNIQ_KEY: id }))
    const message = { topic, body: Buffer.from(id), properties: all, compress: true }
    return world.settle(world.first.messages.send(message, MASTER))
  }
  return { properties, send }
}

function committed(properties: Record<string, string> = {}): Kind {
  const { TRANSACTION_COMMIT } = MessageSysFlag
  return {
    properties,
    send: (world, id) => world.settle(transact(world, id, TRANSACTION_COMMIT, properties)),
  }
}

function sendBatch(world: TwoSites, id: string): Promise<unknown> {
  const properties = new Map([['UNIQ_KEY', id]])
  const body = encodeBatch([{ flag: 0, body: Buffer.from(id), properties }])
  const request = sendRequest({ topic: 'orders', queueId: 1, batch: true }, body)
  return world.settle(world.first.transport.invoke(MASTER.address, request))
}

const GROUP = { [MessageConst.SHARDING_KEY]: 'customer' }
const LITE = { [MessageConst.LITE_TOPIC]: 'room' }
const URGENT = { [MessageConst.PRIORITY]: '1' }
const KINDS: Readonly<Record<string, Kind>> = {
  plain: {},
  ordered: { properties: GROUP },
  compressed: compressed('orders'),
  batch: { send: sendBatch },
  level: { properties: { DELAY: '4' } },
  timer: { properties: { TIMER_DELAY_SEC: '30' } },
  priority: { properties: URGENT },
  'delayed priority': { properties: { ...URGENT, TIMER_DELAY_SEC: '30' } },
  'compressed, ordered and delayed': compressed('orders', { ...GROUP, DELAY: '4' }),
  committed: committed(),
  'committed and ordered': committed(GROUP),
  'committed and delayed': committed({ TIMER_DELAY_SEC: '30' }),
  lite: {
    in: '%LMQ%$chat$room',
    properties: LITE,
    send: (world, id) => world.sendFirst(id, LITE, 'chat'),
  },
  'compressed lite': { ...compressed('chat', LITE), in: '%LMQ%$chat$room' },
  retry: { in: '%RETRY%g', send: (world) => fail(world, 'failing', 0, 1) },
  'dead letter': { in: '%DLQ%g', send: (world) => fail(world, 'failing', 1, -1) },
  'POP retry': {
    in: '%RETRY%popping+jobs',
    send: async (world) => {
      await pop(world, MASTER.address, 'jobs', 1000)
      await world.pass(4000)
    },
  },
}

test('every kind of message is resent once, even if it follows a message that stays pending', async () => {
  const world = await TwoSites.open('masters')
  const idOf = (name: string): string => name.replace(/\W+/g, '-')
  const lite = { type: 'lite' } as const
  await world.settle(world.first.topics.create('chat', lite))
  for (const topic of ['failing', 'jobs']) await world.settle(world.first.topics.create(topic))
  for (const id of ['retry', 'dead-letter']) await world.sendFirst(id, {}, 'failing')
  await world.sendFirst('POP-retry', {}, 'jobs')
  await loseTail(world, async () => {
    await world.settle(world.first.topics.create('late', lite))
    await world.sendFirst('homeless', LITE, 'late')
    for (const [name, { properties, send }] of Object.entries(KINDS))
      await (send?.(world, idOf(name)) ?? world.sendFirst(idOf(name), properties))
  })
  const ids = Object.keys(KINDS).map(idOf)
  const first = await run(world, 'resend')
  deepEqual(first.rows, ['homeless failed', ...ids.map((id) => `${id} resent`)])
  match(first.problems, /`apogee topic create late --type lite -n 10.0.1.1:9876`/)
  await world.run('topic create', { topic: 'late', type: 'lite' })
  deepEqual(await run(world, 'resend'), {
    rows: ['homeless resent', ...ids.map((id) => `${id} present`)],
    problems: '',
  })
  deepEqual(await run(world, 'unreplicated'), { rows: [], problems: '' })
  await world.pass(30_000)
  const { address } = world.standbys[0]!
  for (const [name, { in: topic = 'orders', properties = {} }] of Object.entries(KINDS)) {
    const range = { beginMs: 0, endMs: Number.MAX_SAFE_INTEGER, max: 9 }
    const query = { topic, key: idOf(name), indexType: 'U', ...range } as const
    const { messages } = await world.settle(
      queryBroker(world.admin.transport, { ...MASTER, address }, query),
    )
    const kept = Object.keys({ ...GROUP, ...LITE, ...URGENT })
    deepEqual(
      messages.map((one) => [
        Buffer.from(one.body).toString(),
        one.waitsFor,
        (one.sysFlag & MessageSysFlag.COMPRESSED) !== 0,
        kept.map((key) => one.properties.get(key)),
      ]),
      [[idOf(name), undefined, name.includes('compressed'), kept.map((key) => properties[key])]],
      name,
    )
  }
  deepEqual(await pop(world, address, 'jobs', 60_000), ['POP-retry', 'POP-retry'])
})

test('a failed message holds back only its message group, or its queue in an ordered topic', async () => {
  const world = await TwoSites.open('masters')
  const limit = (maxMessageSize: number): Promise<void> => {
    Object.assign(world.standbys[0]!.values, { maxMessageSize })
    return world.boot(world.standbys[0]!)
  }
  const sendLarge = (
    id: string,
    more: Record<string, string>,
    topic = 'orders',
  ): Promise<unknown> => {
    const properties = new Map(Object.entries({ ...more, UNIQ_KEY: id }))
    const message = { topic, body: Buffer.alloc(9000), properties }
    return world.settle(world.first.messages.send(message, MASTER))
  }
  await world.settle(world.first.topics.create('ledger', { queues: 2, order: true }))
  await loseTail(world, async () => {
    await world.sendFirst('failing')
    await sendLarge('a1', GROUP)
    await world.sendFirst('a2', GROUP)
    await world.sendFirst('b1', { [MessageConst.SHARDING_KEY]: 'other' })
    await sendLarge('l1', {}, 'ledger')
    await world.sendFirst('l2', {}, 'ledger')
    await world.sendFirst('plain')
    await fail(world, 'orders', 0, 1)
  })
  await limit(8000)
  const { problems, rows } = await run(world, 'resend')
  equal(rows.join(), 'failing resent,a1 failed,a2 held,b1 resent,l1 failed,l2 held,plain resent')
  match(problems, /could not resend a1: .*could not resend l1: /)
  await limit(10_000)
  equal(
    (await run(world, 'resend')).rows.join(),
    'a1 resent,a2 resent,b1 present,l1 resent,l2 resent,plain present',
  )
  deepEqual(await idsIn(world, 'orders'), ['failing', 'b1', 'plain', 'a1', 'a2'])
  deepEqual(await idsIn(world, 'ledger'), ['l1', 'l2'])
})

test('without a key index, a resend stops at a failure, because it could not skip later messages next time', async () => {
  const world = await TwoSites.open('masters', {
    messageIndexEnable: false,
    autoCreateTopicEnable: false,
  })
  await loseTail(world, async () => {
    await world.settle(world.first.topics.create('late', { queues: 2 }))
    await world.sendFirst('homeless', {}, 'late')
    await world.sendFirst('next')
  })
  const { problems, rows } = await run(world, 'resend')
  deepEqual(rows, [])
  match(problems, /stopped at offset .* no topic late/)
})

for (const kind of ['masters', 'empty masters', 'raft'] as const) {
  test(`a topic that either site has deleted gets none of its older messages: ${kind}`, async () => {
    const world = await TwoSites.open(kind === 'raft' ? kind : 'masters')
    if (kind === 'masters') await world.sendFirst('replicated')
    const { admin, first } = world
    const create = (site: Admin, topic: string): Promise<unknown> =>
      world.settle(site.topics.create(topic, { queues: 2 }))
    const remove = (site: Admin, topic: string): Promise<unknown> =>
      world.settle(site.topics.delete(topic))
    const topics = ['gone', 'renewed', 'dropped', 'reused', 'earlier']
    for (const topic of topics) await create(first, topic)
    await remove(first, 'earlier')
    await loseTail(world, async () => {
      for (const topic of ['earlier', 'late']) await create(first, topic)
      for (const topic of [...topics, 'late']) await world.sendFirst(topic, {}, topic)
      await world.sendFirst('waiting', { DELAY: '9' }, 'gone')
      for (const topic of ['dropped', 'reused']) await remove(first, topic)
      await create(first, 'reused')
      await world.sendFirst('newer', {}, 'reused')
    })
    for (const topic of ['renewed', 'gone']) await remove(admin, topic)
    await create(admin, 'renewed')
    const skipped = ['gone', 'renewed', 'dropped', 'reused'].map((id) => `${id} deleted`)
    deepEqual(await run(world, 'resend'), {
      rows: [...skipped, 'earlier resent', 'late resent', 'waiting deleted', 'newer resent'],
      problems: '',
    })
    await rejects(world.settle(admin.topics.route('gone')), { code: 'ADMIN_TOPIC_NOT_FOUND' })
    deepEqual(await idsIn(world, 'renewed'), [])
    deepEqual(await idsIn(world, 'late'), ['late'])
  })
}

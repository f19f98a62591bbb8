import { deepEqual, doesNotMatch, equal, match, rejects } from 'node:assert/strict'
import { test } from 'node:test'
import {
  ApogeeRequestCode,
  ConsumerSendMsgBackRequestHeader,
  EndTransactionRequestHeader,
  MessageSysFlag,
  RequestCode,
  SavedTailsRequestHeader,
} from '@apogee/protocol'
import type { FoundMessage } from '../../operations/message/found-message.ts'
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

async function transact({ first }: TwoSites, id: string, commitOrRollback: number): Promise<void> {
  const place = await first.messages.placeFor('orders', 'broker-1', 1)
  const properties = new Map(Object.entries({ ...HALF, UNIQ_KEY: id }))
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
  match(second.problems, /stopped at offset.*late/)
  deepEqual(await run(world, 'resend', { excludedTopics: 'late' }), {
    rows: ['homeless excluded', 'large resent'],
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
  const { address, services } = world.primaries[0]!
  const fail = (queueOffset: number, delayLevel: number): Promise<unknown> => {
    const values = {
      offset: services.store.positionOf('orders', 1, queueOffset),
      group: 'g',
      delayLevel,
    }
    const request = {
      code: RequestCode.CONSUMER_SEND_MSG_BACK,
      header: ConsumerSendMsgBackRequestHeader,
      values,
    }
    return world.settle(world.first.transport.call(address, request))
  }
  for (const id of ['retried', 'dead']) await world.sendFirst(id)
  await loseTail(world, async () => {
    await world.sendFirst('new')
    await fail(0, 1)
    await fail(1, -1)
    await fail(2, 1)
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

import { deepEqual, equal, ok, rejects } from 'node:assert/strict'
import { test } from 'node:test'
import { fc } from '@apogee/base/testing/fast-check'
import type { BrokerConfigValues } from '@apogee/broker'
import { credentialsFor, pullRequest, SECURED, sendRequest } from '@apogee/broker/testing'
import { formatProperties, RequestCode } from '@apogee/protocol'
import { DeadLetterWorld } from '../../testing/dead-letter-world.ts'
import type { FoundMessage } from '../message/found-message.ts'
import { heldRecords } from './held-records.ts'
import { isMatch } from './queue-ends.ts'

const HALF = { TRAN_MSG: 'true', PGROUP: 'P' }

function timelineReader(world: DeadLetterWorld) {
  const { search } = world.admin
  const timelineOf = async (id: string) => {
    const [message] = (await world.settle(search.byId(id))).results
    ok(message, `${id} is found`)
    return await world.settle(search.timeline(message))
  }
  /** Also checks that every id, in the API and the CLI, gives the same timeline. */
  return async ({ id, key }: { id: string; key: string }) => {
    const first = await timelineOf(key)
    deepEqual(first.problems, [])
    for (const one of [key, id, ...first.events.flatMap((event) => event.offsetMsgId ?? [])]) {
      deepEqual((await timelineOf(one)).events, first.events)
      const shown = await world.run('message show', { id: one })
      deepEqual(shown.kind === 'record' && shown.value['timeline'], first.events)
    }
    return first
  }
}

async function start(values: Partial<BrokerConfigValues> = {}) {
  const world = new DeadLetterWorld(43, {
    enablePropertyFilter: true,
    recallMessageEnable: true,
    ...values,
  })
  await world.startNameServer()
  const node = world.node('10.0.0.1', { brokerName: 'broker-1' })
  await node.start()
  await world.prepare()
  let count = 0
  const call = async (code: number, header: Record<string, unknown>) => {
    const fields = new Map(Object.entries(header).map(([name, value]) => [name, String(value)]))
    const answer = await world.ask({ code, fields })
    equal(answer.code, 0, answer.remark ?? '')
    await world.pass(100)
  }
  const send = async (extra: Record<string, string> = {}, body = 'x') => {
    const key = `01${String(++count).padStart(32, 'A')}`
    const properties = formatProperties(Object.entries({ UNIQ_KEY: key, ...extra }))
    const header = { topic: 'orders', queueId: 0, sysFlag: 'PGROUP' in extra ? 4 : 0, properties }
    const { fields } = await world.ask(sendRequest(header, body))
    await world.pass(100)
    const id = fields.get('msgId')!
    return { key, id, fields, position: Number.parseInt(id.slice(16), 16) }
  }
  type Sent = Awaited<ReturnType<typeof send>>
  const timeline = timelineReader(world)
  return {
    world,
    call,
    send,
    timeline,
    steps: async (sent: Sent) => (await timeline(sent)).events.map(({ kind }) => kind).join(' '),
    statuses: async (...all: Sent[]) => {
      const statuses = []
      for (const sent of all) statuses.push((await timeline(sent)).groups[0]?.status)
      return statuses
    },
    end: ({ fields, key, position }: Sent, commitOrRollback: number) =>
      call(RequestCode.END_TRANSACTION, {
        producerGroup: 'P',
        tranStateTableOffset: fields.get('queueOffset'),
        commitLogOffset: position,
        commitOrRollback,
        msgId: key,
      }),
    fail: ({ position }: Sent, delayLevel: number) =>
      call(RequestCode.CONSUMER_SEND_MSG_BACK, { offset: position, group: 'billing', delayLevel }),
    commit: (commitOffset: number) =>
      call(RequestCode.UPDATE_CONSUMER_OFFSET, {
        consumerGroup: 'billing',
        topic: 'orders',
        queueId: 0,
        commitOffset,
      }),
    skipAll: () =>
      call(RequestCode.INVOKE_BROKER_TO_RESET_OFFSET, {
        topic: 'orders',
        group: 'billing',
        timestamp: -1,
        isForce: true,
      }),
    restart: async () => {
      await node.stop()
      await node.start()
      await world.pass(2000)
    },
  }
}

for (const [type, expression] of [
  ['TAG', 'Aa || c'],
  ['SQL92', "region = 'eu'"],
] as const) {
  for (const mode of ['pull', 'POP']) {
    test(`a status follows the ${type} filter that ${mode} used, and is unknown after a restart`, async () => {
      const { commit, restart, send, statuses, world } = await start()
      // The two tags have the same hash.
      const sent = [
        await send({ TAGS: 'Aa', region: 'eu' }),
        await send({ TAGS: 'BB', region: 'us' }),
      ]
      if (mode === 'POP')
        await world.ack('billing', await world.pop('billing', { expType: type, exp: expression }))
      else {
        await world.ask(
          pullRequest({
            consumerGroup: 'billing',
            topic: 'orders',
            queueId: 0,
            expressionType: type,
            subscription: expression,
          }),
        )
        await commit(2)
      }
      deepEqual(await statuses(...sent), ['consumed', 'filtered-out'])
      const changed = await world.consumer({ group: 'billing', topic: 'orders', expression: 'BB' })
      deepEqual(await statuses(...sent), ['consumed', 'filtered-out'])
      await restart()
      await world.settle(changed.heartbeat(world.address))
      deepEqual(await statuses(...sent), ['passed-not-matching', 'consumed-or-skipped'])
    })
  }
}

test('a reset of a pull group distinguishes consumed, failed, uncommitted and unread messages', async () => {
  const { commit, fail, send, skipAll, statuses, world } = await start()
  const sent = [await send(), await send(), await send()]
  await world.pull('orders')
  await fail(sent[1]!, 10)
  await commit(2)
  deepEqual(await statuses(sent[1]!), ['waiting-for-retry'])
  sent.push(await send())
  await skipAll()
  await world.pull('orders')
  deepEqual(await statuses(...sent), ['consumed', 'abandoned', 'abandoned', 'skipped'])
})

test('the starting offset and a reset of a POP group skip messages', async () => {
  const { send, skipAll, statuses, world } = await start({ initPopOffsetByCheckMsgInMem: false })
  const sent = [await send(), await send()]
  await world.pop('billing', { initMode: 1 })
  sent.push(await send())
  await world.drain('billing')
  sent.push(await send())
  await skipAll()
  sent.push(await send())
  await world.drain('billing')
  deepEqual(await statuses(...sent), ['skipped', 'abandoned', 'consumed', 'skipped', 'consumed'])
})

test('every id of a delayed or transactional message leads to its fate, also after a restart', async () => {
  const { call, end, restart, send, steps, world } = await start()
  const [level, timer, recalled] = [
    await send({ DELAY: '2' }),
    await send({ TIMER_DELAY_SEC: '9' }),
    await send({ TIMER_DELAY_SEC: '9' }),
  ]
  const [open, committed, rolledBack] = [await send(HALF), await send(HALF), await send(HALF)]
  await call(RequestCode.RECALL_MESSAGE, {
    topic: 'orders',
    recallHandle: recalled.fields.get('recallHandle'),
  })
  await end(committed, 8)
  await end(rolledBack, 12)
  equal(await steps(timer), 'sent scheduled')
  equal(await steps(recalled), 'sent scheduled recalled')
  for (const wait of [() => world.pass(12_000), restart]) {
    await wait()
    for (const one of [level, timer]) equal(await steps(one), 'sent scheduled released')
    equal(await steps(recalled), 'sent scheduled recalled')
    equal(await steps(rolledBack), 'sent prepared rolled-back')
    equal(await steps(open), 'sent prepared')
    equal(await steps(committed), 'sent prepared committed')
  }
  deepEqual((await world.settle(world.admin.search.byId(recalled.key, '%DLQ%billing'))).results, [])
})

test('transaction checks do not change the time of storage, and end in out-of-checks', async () => {
  const { send, steps, timeline, world } = await start({
    transactionCheckMax: 3,
    transactionCheckInterval: 5000,
    transactionTimeOut: 1000,
  })
  await world.consumer({ group: 'billing', topic: 'orders', producerGroup: 'P' })
  const half = await send(HALF)
  const { events } = await timeline(half)
  await world.pass(11_000)
  deepEqual((await timeline(half)).events, events)
  await world.pass(40_000)
  equal(await steps(half), 'sent prepared out-of-checks')
})

for (const to of ['group', 'topic'] as const) {
  test(`a dead letter that is resent to its ${to} continues the timeline`, async () => {
    const { commit, fail, send, steps, world } = await start()
    const sent = await send()
    await world.pull('orders')
    await fail(sent, -1)
    await commit(1)
    const { deadLetters } = world.admin
    await world.settle(
      deadLetters.resolve(await world.settle(deadLetters.select('billing')), { to }).next(),
    )
    await world.pass(100)
    equal(await steps(sent), 'sent stored dead-lettered resent')
  })
}

test('a queue is browsed forward from an offset', async () => {
  const { world } = await start()
  await world.send('orders', 5)
  const page = (query: object) =>
    world.settle(
      world.admin.search.newest('orders', { queueId: 0, fromOffset: 1, max: 3, ...query }),
    )
  const first = await page({})
  const pages = [first, await page({ cursor: first.next }), await page({ fromOffset: 9 })]
  deepEqual(
    pages.map(({ results }) => results.map((one) => one.queueOffset)),
    [[1, 2, 3], [4], []],
  )
  deepEqual(
    pages.map(({ next }) => next === null),
    [false, true, true],
  )
  await rejects(page({ queueId: undefined }), { code: 'ADMIN_USAGE' })
})

test('an offset id and a queue offset are reported as expired', async () => {
  const { send, world } = await start({
    mappedFileSizeCommitLog: 1024 * 1024,
    maxMessageSize: 500_000,
    fileReservedTime: 1,
  })
  const { id } = await send()
  for (let i = 0; i < 8; i++) await send({}, 'x'.repeat(400_000))
  await world.pass(3_700_000)
  await world.ask({ code: RequestCode.DELETE_EXPIRED_COMMITLOG })
  await world.pass(120_000)
  await rejects(world.run('message show', { id }), /has expired/)
  const page = await world.settle(
    world.admin.search.newest('orders', { queueId: 0, fromOffset: 0 }),
  )
  equal(page.expired, page.results[0]!.queueOffset)
})

test('internal records need permission on their own topic, and a Deny applies to a held retry', async () => {
  const world = new DeadLetterWorld(44, SECURED, undefined, {
    namesrv: SECURED,
    keys: credentialsFor('admin'),
  })
  await world.startNameServer()
  await world.startBroker(1)
  await world.prepare()
  await world.topic('salaries')
  const id = `01${'B'.repeat(32)}`
  for (const topic of ['salaries', '%RETRY%billing', 'orders']) {
    const properties = formatProperties(
      Object.entries({ UNIQ_KEY: id, DELAY: '18', RETRY_TOPIC: 'salaries' }),
    )
    await world.ask(sendRequest({ topic, properties }, topic))
  }
  const keys = credentialsFor('reader')
  const user = keys.accessKey
  await world.run('createUser', { user, password: keys.secretKey })
  await world.run('acl set', {
    user,
    resources: 'Topic:orders,Group:billing',
    actions: 'Sub,Get',
    decision: 'Allow',
  })
  await world.run('acl set', {
    user,
    resources: 'Topic:salaries',
    actions: 'All',
    decision: 'Deny',
  })
  await world.pass(1000)
  const held = (topic: string) => world.settle(heldRecords(world.adminWith(keys), topic, id))
  deepEqual(
    (await held('orders')).results.map(({ body }) => Buffer.from(body).toString()),
    ['orders'],
  )
  const { problems, results } = await held('%RETRY%billing')
  deepEqual([results, problems[0]?.message.includes('Topic:salaries')], [[], true])
})

function messageOf(body: string, tags = ''): FoundMessage {
  const message: Partial<FoundMessage> = {
    body: Buffer.from(body),
    tags,
    properties: new Map([['TAGS', tags]]),
  }
  return message as FoundMessage
}

test('a text is found however JSON escapes it', () => {
  const text = fc.oneof(fc.string({ unit: 'binary' }), fc.string())
  fc.assert(
    fc.property(text, text, fc.infiniteStream(fc.nat(3)), (before, wanted, choices) => {
      const escaped = Array.from(before + wanted, (character) => {
        const choice = choices.next().value
        const plain = JSON.stringify(character).slice(1, -1)
        if (choice < 2) return choice === 0 ? plain : plain.replace('/', '\\/')
        const units = character
          .split('')
          .map((unit) => unit.charCodeAt(0).toString(16).padStart(4, '0'))
        return units.map((hex) => `\\u${choice === 2 ? hex : hex.toUpperCase()}`).join('')
      })
      const json = `{"a":"${escaped.join('')}"}`
      for (const one of [messageOf(json), messageOf(JSON.stringify({ json })), messageOf('', json)])
        ok(isMatch(one, { text: wanted }))
    }),
  )
  equal(isMatch(messageOf('K\\u00f6ln \\u12 \\'), { text: 'köln' }), false)
})

test('tags are case-sensitive expressions', () => {
  const tags = ['paid', 'created || paid', '*', 'Paid', 'a||b', '']
  deepEqual(
    tags.filter((tag) => isMatch(messageOf('', 'paid'), { tag })),
    tags.slice(0, 3),
  )
})

import { deepEqual, equal, ok, rejects } from 'node:assert/strict'
import { test } from 'node:test'
import { largeGroup, largeTopic, type TableSizes, writeLargeTables } from '@apogee/broker/testing'
import { assertShortTurns } from '@apogee/env/testing'
import {
  ApogeeRequestCode,
  FIRST_PAGE,
  NEXT_PAGE_FIELD,
  PAGE_FIELD,
  RequestCode,
  ResponseCode,
} from '@apogee/protocol'
import type { ClientRequest, Response } from '@apogee/remoting'
import { AdminWorld, BROKER_1 } from '../testing/admin-world.ts'
import { ScriptedServer } from '../testing/scripted-server.ts'

async function large(seed: number, sizes: TableSizes, values = {}): Promise<AdminWorld> {
  const world = new AdminWorld(seed, values)
  await world.startNameServer()
  writeLargeTables(world.machine('10.0.0.1').disk, sizes)
  await world.startBroker(1)
  await world.pass(1000)
  return world
}

/** Replaces each response of the world's Admin with the result of `change`. */
function intercept(
  { admin: { transport } }: AdminWorld,
  change: (request: ClientRequest, response: Response) => Response | Promise<Response>,
): void {
  const invoke = transport.invoke.bind(transport)
  transport.invoke = async (address, request, timeoutMs) =>
    await change(request, await invoke(address, request, timeoutMs))
}

test('paging ends and misses no row while topics are created and deleted between all pages', async () => {
  const world = await large(59_001, { topics: 200, groups: 1 }, { splitMetadataSize: 20 })
  const { topics } = world.admin
  let pages = 0
  intercept(world, async ({ code, fields }, response) => {
    if (code !== RequestCode.GET_ALL_TOPIC_CONFIG) return response
    equal(fields!.get('topicSeq'), String(20 * pages))
    await topics.create(`a-new-${pages}`)
    await topics.delete(largeTopic(pages++))
    return response
  })
  const names = (await world.settle(topics.configs(BROKER_1))).map(({ topicName }) => topicName)
  equal(names.filter((name) => name.startsWith('site-')).length, 200)
  equal(pages, Math.ceil(names.length / 20))
})

test('a broker that starts again after every change is asked for its whole table', async () => {
  const env = new AdminWorld(59_002).machine('10.0.2.9').boot()
  let counter = 0
  const { admin, asked } = new ScriptedServer(env, [], ({ fields }) => {
    const names = fields?.has('topicSeq') ? ['a'] : ['a', 'b']
    const table = names.map((name) => `"${name}":{"topicName":"${name}"}`)
    const body = `{"topicConfigTable":{${table.join(',')}},"dataVersion":{"counter":${++counter}}}`
    return { fields: { totalTopicNum: '2' }, body }
  })
  equal((await admin.topics.configs(BROKER_1)).length, 2)
  equal(asked.length, 5)
})

test('a NameServer may list more than 50,000 topics', async () => {
  const world = new AdminWorld(59_003)
  const topicList = Array.from({ length: 60_000 }, (_, n) => `t${n}`)
  const body = JSON.stringify({ topicList })
  const { admin } = new ScriptedServer(world.machine('10.0.2.9').boot(), ['10.0.1.1:9876'], () => ({
    body,
  }))
  equal((await world.settle(admin.topics.names())).length, 60_000)
})

test('lists take a few small responses and short turns, and one group takes one small response', async () => {
  const world = await large(59_004, { topics: 3000, groups: 3000 })
  await world.send(largeTopic(2999), 2)
  const sizes: number[] = []
  intercept(world, (_, response) => {
    sizes.push(response.body.length)
    return response
  })
  const lastOf = async (name: string, raw = {}): Promise<Record<string, unknown>> => {
    sizes.length = 0
    const rows = await world.rows(name, raw)
    ok(sizes.length < 40 && Math.max(...sizes) < 1 << 20, `${name}: ${sizes.join()}`)
    return rows.findLast(({ group }) => group === largeGroup(2999))!
  }
  await assertShortTurns([world.machine('10.0.0.1')], async () => {
    equal((await lastOf('group list', { isOnlineShown: true }))['lag'], 2)
    equal((await lastOf('topic traffic'))['lag'], 2)
    equal((await lastOf('topicList', { isClusterModel: true }))['topic'], largeTopic(2999))
  })
  sizes.length = 0
  equal((await world.rows('group describe', { group: largeGroup(2999) })).length, 1)
  ok(Math.max(...sizes) < 2000, sizes.join())
})

test('a group with many topics is added up over its pages, also if the broker drops a listing', async () => {
  const world = await large(59_005, { topics: 500, groups: 1, offsets: 4000 })
  const { brokers, groups } = world.admin
  const group = largeGroup(0)
  await world.send(largeTopic(0), 1)
  await world.send(largeTopic(499), 2)
  let drops = 1
  intercept(world, ({ fields }, response) => {
    const isDropped = (fields?.get(PAGE_FIELD) ?? FIRST_PAGE) !== FIRST_PAGE && drops-- > 0
    return isDropped ? { ...response, code: ResponseCode.QUERY_NOT_FOUND } : response
  })
  const lag = await world.settle(groups.lag(group))
  deepEqual([lag.queues.length, lag.totalLag, drops < 0], [4000, 3, true])
  const { consumeStatsList, totalDiff } = await world.settle(brokers.consumeStats(BROKER_1))
  const own = consumeStatsList.filter((byGroup) => byGroup.has(group))
  deepEqual([own.map((byGroup) => byGroup.get(group)!.length), totalDiff], [[500], 3])
  const overview = (await world.settle(groups.overview())).results.find(
    (one) => one.group === group,
  )!
  deepEqual([overview.topics.length, overview.lag, overview.deadLetters], [500, 3, 0])
  drops = 3
  await rejects(world.settle(groups.lag(group)), { code: 'ADMIN_BUSY' })
})

test('a page token is valid once and on one connection, and a whole response must fit a frame', async () => {
  const world = await large(59_006, { topics: 100, queues: 100, groups: 1500 })
  const { transport } = world.admin
  const code = ApogeeRequestCode.GET_GROUP_SUMS
  const ask = (page: string, via = transport): Promise<Response> =>
    world.settle(via.invoke(BROKER_1, { code, fields: new Map([[PAGE_FIELD, page]]) }))
  const token = (await ask(FIRST_PAGE)).fields.get(NEXT_PAGE_FIELD)!
  equal((await ask(token, transport.withNewConnections())).code, ResponseCode.QUERY_NOT_FOUND)
  equal((await ask(token)).code, ResponseCode.SUCCESS)
  equal((await ask(token)).code, ResponseCode.QUERY_NOT_FOUND)
  const whole = transport.invoke(BROKER_1, { code: RequestCode.GET_BROKER_CONSUME_STATS })
  ok((await world.settle(whole)).remark?.includes('use a tool that requests pages'))
})

test('a list of changes that is too long for one request is applied in batches', async () => {
  const world = await AdminWorld.start(59_007)
  const { groups, topics } = world.admin
  const names = Array.from({ length: 3200 }, (_, n) => `many-${n}`)
  await world.settle(topics.createMany(names.map((topicName) => ({ topicName }))))
  await world.settle(groups.createMany(names.map((groupName) => ({ groupName }))))
  const configs = await world.settle(
    Promise.all([topics.configs(BROKER_1), groups.configs(BROKER_1)]),
  )
  const isNew = (row: object): boolean => JSON.stringify(row).includes('"many-')
  deepEqual(
    configs.map((rows: object[]) => rows.filter(isNew).length),
    [3200, 3200],
  )
})

test('creating a group waits for a save that takes longer than the default timeout', async () => {
  const world = await large(59_020, { topics: 1, groups: 1 })
  world
    .machine('10.0.0.1')
    .disk.faults.failWhen(
      ({ kind, path }) => kind === 'write' && path.includes('subscriptionGroup'),
      { stallMs: 8000 },
      1,
    )
  await world.settle(world.admin.groups.create('late'))
  ok(
    (await world.settle(world.admin.groups.configs(BROKER_1))).some(
      (one) => one.groupName === 'late',
    ),
  )
})

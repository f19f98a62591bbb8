import { deepEqual, doesNotMatch, equal } from 'node:assert/strict'
import { test } from 'node:test'
import { credentialsFor } from '@apogee/broker/testing'
import { ConsoleWorld } from '../testing/console-world.ts'

type Roles = Parameters<ConsoleWorld['admin']['access']['grant']>[1]
type Rows = { results: Record<string, string>[] }

const READER = { topic: 'orders', group: 'billing' }

/** Logs in as a user with these roles and Deny rules. The names of other tenants contain `secret`. */
async function visit(roles: Roles, denied: string[] = []): Promise<ConsoleWorld> {
  const world = await ConsoleWorld.open(43_001, true)
  for (const topic of ['orders-secret', '%DLQ%billing-secret']) await world.topic(topic)
  await world.send('orders', 2)
  await world.bury(['A'.repeat(32)])
  for (const group of ['billing', 'billing-secret']) {
    await world.settle(world.admin.groups.create(group))
    for (const queue of await world.settle(world.admin.offsets.queues('orders')))
      await world.settle(world.admin.offsets.commit(group, queue, 0))
  }
  const keys = credentialsFor('app')
  await world.settle(world.admin.access.grant('app', roles, { password: keys.secretKey }))
  for (const resources of denied)
    await world.run('acl set', { user: 'app', resources, actions: 'All', decision: 'Deny' })
  world.commandKeys = keys
  await world.logIn('app')
  return world
}

async function served<Value = Rows>(world: ConsoleWorld, name: string, input = {}): Promise<Value> {
  const { status, text, value } = await world.call<Value>(name, input)
  equal(status, 200, `${name}: ${text}`)
  doesNotMatch(`${name}: ${text}`, /secret|NO_PERMISSION/)
  return value
}

async function denials(world: ConsoleWorld): Promise<{ counted: number; listed: number }> {
  const { results } = await world.settle(world.admin.access.status())
  const sum = { counted: 0, listed: 0 }
  for (const { status } of results) {
    sum.counted += status.refusalTotals.get('no_rule')! + status.refusalTotals.get('denied')!
    sum.listed += status.refusals.filter(({ user }) => user === 'app').length
  }
  return sum
}

const CASES: [title: string, roles: Roles, topics: string[], denied?: string[]][] = [
  ['a consumer', { reads: [READER] }, ['orders']],
  [
    'a consumer of dead letters',
    { reads: [{ ...READER, deadLetters: true }] },
    ['%DLQ%billing', 'orders'],
  ],
  [
    'a user with prefixes and Deny rules',
    { reads: [{ topic: 'ord*', group: 'bill*' }] },
    ['orders'],
    ['Topic:orders-secret', 'Group:billing-secret'],
  ],
  ['a producer', { sendsTo: ['orders'] }, ['orders']],
]

for (const [title, roles, topics, denied] of CASES) {
  test(`${title} finds only its own resources, and no request is denied`, async () => {
    const world = await visit(roles, denied)
    const groups = roles.reads ? ['billing'] : []
    const column = (rows: readonly Record<string, unknown>[], key: string) =>
      rows.map((row) => row[key])
    deepEqual(column((await served(world, 'topics.list')).results, 'topic'), topics)
    deepEqual(column((await served(world, 'groups.overview')).results, 'group'), groups)
    deepEqual(column(await world.rows('topic list'), 'topic'), ['orders'])
    deepEqual(
      (await world.rows('group list')).map(({ group, lag }) => [group, lag]),
      groups.map((group) => [group, 2]),
    )
    deepEqual(await served(world, 'access.scope'), { isRestricted: true })
    await served(world, 'access.may', { rights: [{ type: 'Topic', action: 'Create' }] })
    await served(world, 'topics.figures', { topics })
    for (const group of groups) {
      await served(world, 'search.byId', { id: 'A'.repeat(32) })
      await served(world, 'groups.why', { group, isQuick: true })
      await served(world, 'deadLetters.count', { groups })
      for (const topic of topics) {
        const { brokerName, offsetMsgId } = (await served(world, 'search.newest', { topic }))
          .results[0]!
        await served(world, 'search.timeline', { brokerName, offsetMsgId })
      }
    }
    deepEqual(await denials(world), { counted: 0, listed: 0 })
  })
}

test('a denial in the console is counted, but only those of other clients are listed', async () => {
  const world = await visit({ reads: [READER] })
  equal((await world.call('topics.stats', { topic: 'orders-secret' })).code, 'ADMIN_NO_PERMISSION')
  deepEqual(await denials(world), { counted: 1, listed: 0 })
  await world.settle(
    world.adminWith(credentialsFor('app')).topics.stats('orders-secret').catch(String),
  )
  deepEqual(await denials(world), { counted: 2, listed: 1 })
})

test('settings are described with their defaults and how the caller can change them', async () => {
  const world = await visit({ administers: true })
  deepEqual(await served(world, 'access.scope'), { isRestricted: false })
  const { value } = await world.call<Record<string, Record<string, string>>>('brokers.settings', {
    address: world.address,
  })
  const keys = ['fileReservedTime', 'storePathRootDir', 'namesrvAddr', 'sendMessageThreadPoolNums']
  deepEqual(
    keys.map((key) => value[key]!['change']),
    ['runtime', 'restart', 'super-user', 'no-effect'],
  )
  equal(value['fileReservedTime']!['defaultValue'], '72 hours')
})

test('only a user with Get on the cluster sees the retention period, and others cause no denial', async () => {
  for (const [roles, hours] of [
    [{ reads: [READER] }, null],
    [{ observes: true }, 72],
  ] as const) {
    const world = await visit(roles)
    const { results } = await served(world, 'topics.describe', { topic: 'orders' })
    deepEqual(new Set(results.map((row) => row['retentionHours'])), new Set([hours]))
    deepEqual(await denials(world), { counted: 0, listed: 0 })
  }
})

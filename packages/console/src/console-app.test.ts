import { deepEqual, equal, match, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { addMaster, LOST, OUTAGES, takeDown } from '@apogee/admin/testing/outage'
import { Prng } from '@apogee/base'
import { testSeed } from '@apogee/base/testing'
import { credentialsFor } from '@apogee/broker/testing'
import { changes } from './api/changes.ts'
import { CALL_NAMES, ConsoleWorld } from './testing/console-world.ts'
import { SHOP_DESCRIPTOR_SET } from './testing/shop-proto.ts'

const SEED = testSeed(26)
const [topic, group, user, address] = ['orders', 'billing', 'shop', '10.0.0.1:10911']

/** A valid input for each call, in an order in which all of them work. */
function inputs(offsetMsgId: string): Record<string, object> {
  const stored = { brokerName: 'broker-1', offsetMsgId }
  const reset = { group, topic, to: 'earliest' }
  const password = 'password-of-the-shop'
  return {
    'access.may': { rights: [{ type: 'Topic', action: 'Create' }] },
    'history.group': { group },
    'brokers.settings': { address },
    'brokers.config': { address },
    'clients.consumers': { groups: [group] },
    'topics.describe': { topic },
    'topics.waiting': { topic },
    'topics.stats': { topic },
    'topics.figures': { topics: [topic, 'missing'] },
    'topics.preview': { topic, readQueues: 1 },
    'groups.describe': { group },
    'groups.lag': { group },
    'groups.owners': { group },
    'groups.why': { group, isQuick: true },
    'offsets.preview': reset,
    'search.newest': { topic, text: 'm', beginMs: 0 },
    'search.sample': { topic, cursor: [] },
    'search.byId': { id: offsetMsgId },
    'search.byKey': { topic, key: 'k' },
    'search.waiting': { topic },
    'search.at': stored,
    'search.timeline': stored,
    'protobuf.types': { descriptorSet: SHOP_DESCRIPTOR_SET.toString('base64') },
    'deadLetters.count': { groups: [group, 'missing'] },
    'deadLetters.newest': { group },
    'brokers.setConfig': { address, key: 'fileReservedTime', value: '100' },
    'raft.lead': { brokerName: 'broker-1', id: 'n0' },
    'topics.create': { topic: 'new', type: 'fifo' },
    'groups.create': { group, attributes: { '+max.receive.tps': '1000' } },
    'offsets.reset': reset,
    'groups.skipMessage': { group, topic, brokerName: 'broker-1', queueId: 0, offset: 0 },
    'messages.send': {
      topic,
      body: 'aGk=',
      keys: ['k'],
      messageGroup: 'g',
      properties: { a: 'b' },
    },
    'deadLetters.resolve': { group, to: 'group' },
    'users.create': { user, password },
    'users.update': { user, isEnabled: true },
    'access.grant': { user, rights: { sendsTo: [topic] } },
    'users.setRules': { user, rules: [{ resource: 'Topic:a', actions: ['Get'] }] },
    'users.deleteRules': { user, resources: ['Topic:a'] },
    'users.delete': { user },
    'groups.delete': { group },
    'topics.delete': { topic },
  }
}

/** Returns every call but those of the session, each with a valid input. */
async function callsIn(world: ConsoleWorld): Promise<[string, object][]> {
  await world.send(topic, 2, { keys: 'k' })
  await world.bury(['dead'])
  await world.pop(group, { initMode: 0 })
  const { offsetMsgId } = await world.settle(world.admin.messages.byOffset(topic, 'broker-1', 0, 0))
  const given = inputs(offsetMsgId)
  const others = CALL_NAMES.filter((name) => !name.startsWith('session.') && !(name in given))
  return [...others.map((name): [string, object] => [name, {}]), ...Object.entries(given)]
}

async function codesOf(
  world: ConsoleWorld,
  calls: readonly [string, object][],
): Promise<Record<string, string[]>> {
  const byCode: Record<string, string[]> = {}
  for (const [name, input] of calls) {
    const { code = 'ok', text } = await world.call(name, input)
    ok(
      !/password-of|-secret/.test(text) && !text.includes(credentialsFor('admin').secretKey),
      `${name}: ${text}`,
    )
    byCode[code] = [...(byCode[code] ?? []), name]
  }
  deepEqual(world.bugs, [])
  return byCode
}

test('every call answers as the OpenAPI document says, and no answer has a password', async () => {
  const world = await ConsoleWorld.open(SEED, true)
  const calls = await callsIn(world)
  await world.logIn('admin')
  const { ok: _, ...failed } = await codesOf(world, calls)
  deepEqual(failed, { ADMIN_NOT_SUPPORTED: ['raft.lead'] })
  const { value } = await world.request<{ info: object }>({ path: '/api/openapi.json' })
  deepEqual(value.info, { title: "The API of Apogee's console", version: '1.2.3' })
})

test('without a login no call is served, and a user without rights gets nothing of the cluster', async () => {
  const world = await ConsoleWorld.open(SEED, true)
  const calls = await callsIn(world)
  deepEqual(Object.keys(await codesOf(world, calls)), ['CONSOLE_LOGIN_NEEDED'])
  equal((await world.call('session.get')).value['cluster'], null)
  // The history has samples now, which were made with the keys of the administrator.
  await world.logIn('admin')
  await world.call('history.cluster')
  await world.settle(
    world.admin.users.create('nobody', { password: credentialsFor('nobody').secretKey }),
  )
  await world.logIn('nobody')
  const { ADMIN_NO_PERMISSION: _, ...others } = await codesOf(world, calls)
  // These calls answer with problems, with empty lists, or with figures that are not known.
  deepEqual(others, {
    ok: [
      'access.scope',
      'doctor.examine',
      'topics.list',
      'groups.overview',
      'access.may',
      'topics.waiting',
      'topics.figures',
      'search.byId',
      'protobuf.types',
      'deadLetters.count',
    ],
  })
  for (const list of ['topics.list', 'groups.overview'])
    deepEqual((await world.call(list)).value['results'], [])
  deepEqual(
    (await world.call('search.byId', new Map(calls).get('search.byId'))).value['results'],
    [],
  )
})

test('a read-only console refuses every change, also of an administrator', async () => {
  const world = await ConsoleWorld.open(SEED, true, { isReadOnly: true })
  const calls = await callsIn(world)
  await world.logIn('admin')
  const entries = async (): Promise<number> =>
    (await world.settle(world.admin.access.audit())).results.length
  const before = await entries()
  const { CONSOLE_READ_ONLY: refused = [], ok: _, ...others } = await codesOf(world, calls)
  deepEqual([refused.toSorted(), others], [Object.keys(changes).toSorted(), {}])
  equal(await entries(), before)
  deepEqual(
    (await world.call('access.may', { rights: [{ type: 'Cluster', action: 'Update' }] })).value,
    [false],
  )
})

test('a wrong input gets a clear error, and no input is a bug', async () => {
  const world = await ConsoleWorld.open(SEED, true)
  const calls = await callsIn(world)
  await world.logIn('admin')
  const messageOf = async (name: string, input: unknown): Promise<string> =>
    (await world.call(name, input)).text
  match(await messageOf('topics.stats', {}), /CONSOLE_INPUT_INVALID.*required property \\"topic/)
  match(
    await messageOf('topics.stats', { topic, brokerAddr: 'a:1' }),
    /CONSOLE_INPUT_INVALID.*brokerAddr/,
  )
  match(await messageOf('search.newest', { topic, max: 501 }), /CONSOLE_INPUT_INVALID.*#\/max.*500/)
  match(await messageOf('messages.send', { topic, body: 'not base64' }), /ADMIN_USAGE/)
  match(
    await messageOf('messages.send', { topic, body: 'aGk=', properties: { REAL_TOPIC: 'x' } }),
    /ADMIN_USAGE/,
  )
  match(await messageOf('brokers.config', { address: '10.0.1.1:9876' }), /ADMIN_BROKER_NOT_FOUND/)
  equal(
    (
      await world.call('session.login', {}, { body: Buffer.from('{"password":hush') })
    ).text.includes('hush'),
    false,
  )
  equal((await world.call('constructor')).code, 'CONSOLE_NOT_FOUND')
  equal((await world.call('topics.list', {}, { method: 'GET' })).code, 'CONSOLE_METHOD')
  equal(
    (await world.call('topics.list', {}, { headers: { 'content-type': 'text/plain' } })).code,
    'CONSOLE_CONTENT_TYPE',
  )
  const random = new Prng(SEED)
  const odd = [
    '',
    ' ',
    '__proto__',
    '\0\x01\x02',
    '\ud800',
    'x'.repeat(4096),
    'F'.repeat(32),
    0,
    2 ** 31,
    2 ** 53 - 1,
    -1,
    null,
    [],
    ['\x01'],
    {},
  ]
  for (const [name, input] of calls.filter(([one]) => one !== 'groups.why')) {
    for (const member of Object.keys(input)) {
      for (let round = 0; round < 4; round++) {
        const changed = { ...input, [member]: odd[random.below(odd.length)] }
        await world.call(name, changed)
        deepEqual(world.bugs, [], `${name} ${JSON.stringify(changed)}`)
      }
    }
  }
})

test('files are compressed, have the content security policy, and are not sent twice', async () => {
  const world = await ConsoleWorld.open(SEED, false)
  const { headers } = await world.request({ headers: { 'accept-encoding': 'br, gzip' } })
  equal(headers['content-encoding'], 'gzip')
  match(
    headers['content-security-policy']!,
    /^default-src 'none'; script-src 'self'; style-src 'self';/,
  )
  equal((await world.request({ headers: { 'if-none-match': headers['etag'] } })).status, 304)
  equal(
    (await world.request({ headers: { 'accept-encoding': 'gzip;q=0' } })).headers[
      'content-encoding'
    ],
    undefined,
  )
  for (const path of ['/console/../package.json', '/console/constructor'])
    equal((await world.request({ path })).status, 404)
})

/** Any broker can serve these, so they need not notice the one that is down. */
const ANY_BROKER = ['messages.send', 'access.scope']
/** These need only one broker, which is up. */
const COMPLETE = [
  'access.may',
  'brokers.config',
  'brokers.setConfig',
  'groups.skipMessage',
  'brokers.settings',
  'protobuf.types',
  'raft.lead',
  'search.at',
  'search.byId',
  'users.list',
  'users.rules',
]

for (const outage of OUTAGES) {
  test(`every call names a ${outage} master, and all queries together take less than 3 s`, async () => {
    const world = await ConsoleWorld.open(SEED, true)
    const node = await addMaster(world)
    const calls = await callsIn(world)
    await world.logIn('admin')
    await takeDown(world, node, outage)
    const { clock } = world.admin.transport
    const wrong: string[] = []
    let queriesMs = 0
    for (const [name, input] of calls) {
      const beganMs = clock.monotonicMs()
      const { code, headers, text } = await world.call(name, input)
      const tookMs = clock.monotonicMs() - beganMs
      if (!(name in changes)) queriesMs += tookMs
      const isInBody = code !== undefined || name === 'deadLetters.resolve'
      const isNamed = LOST.test(isInBody ? text : (headers['apogee-partial'] ?? ''))
      const isWrong = isNamed === COMPLETE.includes(name) && !ANY_BROKER.includes(name)
      if (isWrong || tookMs > 3_000) wrong.push(`${name}, ${tookMs} ms: ${text.slice(0, 200)}`)
    }
    deepEqual([wrong, world.bugs], [[], []])
    ok(queriesMs < 3_000, `${queriesMs} ms`)
  })

  test(`the NameServer verifies logins and the permission for charts when all brokers are ${outage}`, async () => {
    const world = await ConsoleWorld.open(SEED, true, { hasAccessControl: true })
    const password = credentialsFor(user).secretKey
    await world.settle(world.admin.users.create(user, { password }))
    await takeDown(world, world.master, outage)
    equal((await world.call('history.cluster')).status, 401)
    equal((await world.call('session.login', { user, password: 'wrong' })).status, 401)
    equal((await world.logIn(user)).status, 200)
    ok((await world.call('history.cluster')).status >= 400)
    equal((await world.logIn('admin')).status, 200)
    equal((await world.call('history.cluster')).status, 200)
  })
}

test('a hung client or NameServer delays a call by less than 3 s, and a resumed server is used at once', async () => {
  const world = await ConsoleWorld.open(SEED, false)
  await world.consumer({ group, topic })
  const { clock } = world.admin.transport
  for (const host of ['10.0.3.1', '10.0.1.1', '10.0.0.1']) {
    world.machine(host).pause()
    const beganMs = clock.monotonicMs()
    match((await world.call('groups.owners', { group })).text, /timed out/)
    ok(clock.monotonicMs() - beganMs < 3_000, host)
    world.machine(host).resume()
    await world.pass(50)
    deepEqual((await world.call('groups.owners', { group })).value['problems'], [])
  }
})

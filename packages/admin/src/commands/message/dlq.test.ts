import { deepEqual, equal, match, ok, rejects } from 'node:assert/strict'
import { test } from 'node:test'
import { ApogeeRequestCode, RequestCode, ResponseCode } from '@apogee/protocol'
import { AdminError } from '../../admin-error.ts'
import { DeadLetterWorld, names } from '../../testing/dead-letter-world.ts'

const resultsOf = ({ rows }: { rows: readonly Record<string, unknown>[] }): unknown[] =>
  rows.map((row) => row['result'])

test('a resend takes all open dead letters, continues after an interruption, and reaches only its group', async () => {
  const world = await DeadLetterWorld.withBrokers(41)
  const all = names(300)
  await world.bury(all)
  const cut = await world.run('dlq list', { group: 'billing' })
  deepEqual(cut.warnings, ['only 64 of 300 dead letters: --max 300 shows all'])
  match(
    (await world.loss('dlq resend', { group: 'billing' }))!,
    /^billing will receive 300 dead letters/,
  )
  deepEqual(
    new Set(resultsOf(await world.dlq('resend', { dryRun: true }))),
    new Set(['would be sent']),
  )

  const first = await world.dlq('resend', {}, 1)
  match(first.warnings.join(), /^only 256 of 300 .*run the same command again to continue$/)
  deepEqual(await world.listed(), all.slice(256))
  deepEqual(
    (await world.rows('dlq list')).map((row) => row['messages']),
    [44],
  )
  const second = await world.dlq('resend')
  deepEqual([second.rows.length, second.problems, second.warnings], [44, [], []])
  equal((await world.dlq('resend')).rows.length, 0)
  deepEqual(await world.drain('billing'), all)
  deepEqual(await world.drain('shipping'), [])
  deepEqual([await world.listed(), await world.rows('dlq list')], [[], []])
  deepEqual(await world.listed({ includesResolved: true }), all)
})

test('any selection can be resolved, which outlasts a crash and ends with the group', async () => {
  const world = await DeadLetterWorld.withBrokers(42)
  await world.topic('refunds')
  await world.bury(names(4), (text) =>
    text === 'm2' ? { RETRY_TOPIC: '%RETRY%billing_refunds' } : {},
  )
  const beginMs = world.admin.transport.clock.wallMs()
  await world.bury(['late'])
  deepEqual(await world.listed({ endMs: beginMs }), names(4))
  deepEqual(await world.listed({ beginMs: beginMs + 1000 }), [])
  const byId = await world.dlq('resolve', { ids: 'm1,none' })
  deepEqual([resultsOf(byId), byId.problems.map(({ target }) => target)], [['resolved'], ['none']])
  deepEqual(resultsOf(await world.dlq('resend', { topic: 'refunds' })), ['SEND_OK'])
  deepEqual(resultsOf(await world.dlq('resend', { beginMs })), ['SEND_OK'])

  world.machineAt(world.address).kill()
  await world.startBroker(1)
  const rows = await world.rows('dlq list', { group: 'billing', includesResolved: true })
  deepEqual(
    rows.map((row) => row['state']),
    ['open', 'resolved', 'resent', 'open', 'resent'],
  )
  const why = await world.run('group why', { group: 'billing' })
  match(why.notes!.join('\n'), /It has 2 open dead letters/)
  deepEqual(resultsOf(await world.dlq('resend', { ids: 'm1', includesResolved: true })), [
    'SEND_OK',
  ])
  deepEqual(await world.drain('billing'), ['late', 'm1'])

  await world.run('group delete', { group: 'billing' })
  await world.pass(500)
  await rejects(world.listed(), { code: 'ADMIN_GROUP_NOT_FOUND' })
  await world.prepare()
  await world.bury(names(3))
  deepEqual(await world.listed(), names(3))
  await world.run('topic perm', { topic: '%DLQ%billing', perm: '2' })
  await world.pass(500)
  await rejects(world.listed(), { code: 'ADMIN_NO_PERMISSION', hint: /topic perm/ })
  deepEqual(
    (await world.rows('dlq list')).map((row) => row['messages']),
    [3],
  )
})

test('dead letters stay resolved while older ones expire', async () => {
  const world = new DeadLetterWorld(47, { mappedFileSizeCommitLog: 65_536 })
  await world.startNameServer()
  const { store } = (await world.startBroker(1)).services!
  await world.prepare()
  await world.bury(['old', 'older'])
  await world.bury(names(12), () => ({ filler: 'x'.repeat(10_000) }))
  await world.dlq('resolve', { ids: 'old,m9,m11' })
  world.machineAt(world.address).jumpWall(100 * 3_600_000)
  await world.ask({ code: RequestCode.DELETE_EXPIRED_COMMITLOG, fields: new Map() })
  await world.until(() => store.minPhysicalOffset > 0)
  deepEqual(await world.listed(), ['m6', 'm7', 'm8', 'm10'])
})

test('two runs at once, and a request whose answer is lost, make one copy of each dead letter', async (t) => {
  const world = await DeadLetterWorld.withBrokers(43)
  await world.bury(names(20))
  const { deadLetters, transport } = world.admin
  const invoke = transport.invoke.bind(transport)
  let lost = 0
  t.mock.method(transport, 'invoke', async (...args: Parameters<typeof invoke>) => {
    const response = await invoke(...args)
    if (args[1].code !== ApogeeRequestCode.RESOLVE_DEAD_LETTERS || lost++ > 0) return response
    throw new AdminError('ADMIN_BROKER_UNREACHABLE', 'no answer', { retriable: true })
  })
  const selection = await world.settle(deadLetters.select('billing'))
  const run = async (): Promise<void> => {
    for await (const { problem } of deadLetters.resolve(selection, { to: 'group' }))
      equal(problem, undefined)
  }
  await world.settle(Promise.all([run(), run()]))
  deepEqual([lost, await world.drain('billing')], [3, names(20)])
})

test('the rate is kept, and a dead letter that fails stays open and holds back its message group', async (t) => {
  const world = new DeadLetterWorld(44)
  await world.startNameServer()
  const { store } = (await world.startBroker(1)).services!
  await world.prepare()
  await world.bury(names(30))
  const { clock } = world.admin.transport
  const startMs = clock.monotonicMs()
  await world.dlq('resend', { rate: '10' })
  const tookMs = clock.monotonicMs() - startMs
  ok(tookMs >= 2900 && tookMs < 3500, `${tookMs} ms`)

  const properties: Record<string, object> = {
    nameless: { RETRY_TOPIC: '' },
    gone: { RETRY_TOPIC: 'deleted' },
    large: { __SHARDINGKEY: 'a', RETRY_TOPIC: 'o' },
    behind: { __SHARDINGKEY: 'a', RETRY_TOPIC: 'o' },
    other: { __SHARDINGKEY: 'b', RETRY_TOPIC: 'o' },
  }
  await world.topic('o')
  await world.bury(Object.keys(properties), (text) => properties[text]!)
  await world.pull('o')
  const append = store.append.bind(store)
  t.mock.method(store, 'append', (...args: Parameters<typeof append>) => {
    // The store refuses this copy because of its properties.
    if (Buffer.from(store.draft.body).toString() === 'large') {
      store.draft.setProperties(Buffer.alloc(40_000))
    }
    return append(...args)
  })
  const run = await world.dlq('resend')
  deepEqual(resultsOf(run), ['its topic is not known', 'failed', 'failed', 'held back', 'SEND_OK'])
  deepEqual(
    run.problems.map(({ target }) => target),
    ['nameless', 'gone', 'large', 'behind'],
  )
  deepEqual(await world.listed(), ['nameless', 'gone', 'large', 'behind'])
})

test('a broker without resolutions does what it can, and the command says what it cannot', async (t) => {
  const world = await DeadLetterWorld.withBrokers(45)
  const { offsets, transport } = world.admin
  const invoke = transport.invoke.bind(transport)
  const older = t.mock.method(transport, 'invoke', async (...args: Parameters<typeof invoke>) => {
    const { GET_RESOLVED_DEAD_LETTERS, RESOLVE_DEAD_LETTERS } = ApogeeRequestCode
    if (args[1].code !== GET_RESOLVED_DEAD_LETTERS && args[1].code !== RESOLVE_DEAD_LETTERS)
      return invoke(...args)
    return {
      code: ResponseCode.REQUEST_CODE_NOT_SUPPORTED,
      remark: null,
      fields: new Map(),
      body: Buffer.alloc(0),
    }
  })
  await world.bury(names(6))
  let sends = 0
  const { messages } = world.admin
  const send = messages.send.bind(messages)
  t.mock.method(messages, 'send', async (...args: Parameters<typeof send>) => {
    if (sends++ > 0) return send(...args)
    throw new AdminError('ADMIN_BUSY', 'busy', {
      retriable: true,
      responseCode: ResponseCode.SYSTEM_BUSY,
    })
  })
  const refused = await world.dlq('resend')
  deepEqual(refused.rows, [])
  match(refused.problems[0]!.message, /--to topic sends to all groups/)
  deepEqual(resultsOf(await world.dlq('resend', { to: 'topic', max: '2' })), ['SEND_OK', 'SEND_OK'])
  match(
    (await world.dlq('resend', { to: 'topic', ids: 'm5' })).warnings.join(),
    /1 that were sent remain listed/,
  )
  deepEqual(await world.drain('shipping'), ['m0', 'm1', 'm5'])
  match((await world.dlq('resolve', { ids: 'm4' })).problems[0]!.message, /oldest first/)
  deepEqual(resultsOf(await world.dlq('resolve', { ids: 'm2' })), ['resolved'])

  await world.topic('%RETRY%billing', 1)
  await world.settle(
    offsets.commit('billing', (await world.settle(offsets.queues('%RETRY%billing')))[0]!, 0),
  )
  match((await world.dlq('resend', { max: '1' })).warnings.join(), /cannot reset the attempt count/)
  await world.pass(2000)
  deepEqual(
    (await world.pull('%RETRY%billing')).map(({ body }) => Buffer.from(body).toString()),
    ['m3'],
  )
  deepEqual(await world.listed(), ['m4', 'm5'])
  older.mock.restore()
  deepEqual(await world.listed(), ['m4', 'm5'], 'an upgraded broker knows them, too')
})

test('the next master of a Raft group knows what is resolved, and has the copies', async () => {
  const world = new DeadLetterWorld(46)
  await world.startNameServer()
  const hosts = [1, 2, 3].map((number) => `10.0.0.${number}`)
  const dLegerPeers = hosts.map((host, index) => `n${index}-${host}:40911`).join(';')
  const nodes = hosts.map((host, index) =>
    world.node(host, { enableDLegerCommitLog: true, dLegerPeers, dLegerSelfId: `n${index}` }),
  )
  for (const node of nodes) await node.start()
  const elect = async (): Promise<void> => {
    const find = () =>
      nodes.find(
        ({ address, services }) =>
          address !== world.address && services.config.values.brokerId === 0,
      )
    await world.until(() => find() !== undefined)
    world.address = find()!.address
    await world.pass(2000)
  }
  world.address = ''
  await elect()
  await world.prepare()
  await world.bury(names(4))
  await world.dlq('resend', { ids: 'm1,m3' })
  world.machineAt(world.address).kill()
  await elect()
  deepEqual(await world.listed(), ['m0', 'm2'])
  await world.dlq('resend')
  deepEqual(await world.drain('billing'), ['m1', 'm3', 'm0', 'm2'])
})

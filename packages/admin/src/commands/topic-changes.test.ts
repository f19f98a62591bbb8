import { deepEqual, equal, match, rejects } from 'node:assert/strict'
import { test } from 'node:test'
import { AdminWorld, BROKER_1, BROKER_2, CLUSTER } from '../testing/admin-world.ts'

async function queuesOf(world: AdminWorld, topic: string): Promise<unknown[][]> {
  const rows = await world.rows('topic describe', { topic })
  return rows.map(({ broker, perm, readQueues, writeQueues }) => [
    broker,
    readQueues,
    writeQueues,
    perm,
  ])
}

test('a topic that is there keeps, on each broker, what nobody asked to change', async () => {
  const world = await AdminWorld.start(1, 2)
  const typed = { attributes: '+message.type=DELAY', order: 'true', isUnit: 'true' }
  const first = { readQueues: '16', writeQueues: '12', perm: '4', ...typed }
  await world.run('updateTopic', { topic: 'wide', brokerAddr: BROKER_1, ...first })
  await world.run('updateTopic', { topic: 'wide', brokerAddr: BROKER_2, readQueues: '9' })
  const before = await world.rows('topic describe', { topic: 'wide' })

  const again = await world.run('updateTopic', { topic: 'wide', clusterName: CLUSTER })
  const rows = again.kind === 'table' ? again.rows : []
  deepEqual(
    rows.map((row) => ({ ...row, retentionHours: 72 })),
    before,
  )
  deepEqual(again.notes, ['wide already exists on broker-1, broker-2 and is unchanged'])
  deepEqual(await world.rows('topic describe', { topic: 'wide' }), before)

  await world.run('topic create', { topic: 'wide', perm: '6' })
  deepEqual(await queuesOf(world, 'wide'), [
    ['broker-1', 16, 12, 6],
    ['broker-2', 9, 8, 6],
  ])
  const [described] = (await world.settle(world.admin.topics.describe('wide'))).results
  const { attributes, order, topicSysFlag } = described!.value
  deepEqual([attributes.get('message.type'), order, topicSysFlag], ['DELAY', true, 1])
})

test('a new topic is never written where it is not read, unless somebody says so', async () => {
  const world = await AdminWorld.start(2)
  await world.run('topic create', { topic: 'wide', writeQueues: '12' })
  deepEqual(await queuesOf(world, 'wide'), [['broker-1', 12, 12, 6]])
  await world.run('topic create', { topic: 'slim', readQueues: '4' })
  deepEqual(await queuesOf(world, 'slim'), [['broker-1', 4, 4, 6]])
  await world.run('topic create', { topic: 'odd', readQueues: '2', writeQueues: '4' })
  deepEqual(await queuesOf(world, 'odd'), [['broker-1', 2, 4, 6]])
})

test('a change that hides messages asks first and tells their number, and a harmless change does not ask', async () => {
  const world = await AdminWorld.start(3, 2)
  await world.topic('wide', 4)
  const fewer = { topic: 'wide', readQueues: '2', writeQueues: '2' }
  equal(await world.loss('topic create', fewer), null)
  await world.send('wide', 3, { queueId: 3 })
  await world.send('wide', 2, { queueId: 2, brokerName: 'broker-2' })
  await world.send('wide', 7)

  match(
    (await world.loss('topic create', fewer))!,
    /^5 messages in queues 2 to 3 of wide on broker-1 and broker-2 will become unreadable\. Reduce only the write queues .* has read them\.$/,
  )
  match(
    (await world.loss('updateTopic', { ...fewer, brokerAddr: BROKER_2 }))!,
    /^2 messages in queues 2 to 3 of wide on broker-2 will/,
  )
  match((await world.loss('topic perm', { topic: 'wide', perm: '2' }))!, /^12 messages of wide on/)
  match(
    (await world.loss('topic create', { topic: 'wide', writeQueues: '8' }))!,
    /^Messages sent to queues 4 to 7 of wide on broker-1 and broker-2 will not be read/,
  )
  const harmless = [{}, { perm: '4' }, { readQueues: '8', writeQueues: '8' }, { order: 'true' }]
  for (const one of harmless) {
    equal(await world.loss('topic create', { topic: 'wide', ...one }), null, JSON.stringify(one))
  }
  const dry = await world.run('topic create', { ...fewer, dryRun: true })
  match(dry.notes!.join('\n'), /read queues 4 → 2.*\n5 messages .*\nnothing was changed$/)
  equal(await world.loss('topic create', { ...fewer, dryRun: true }), null)
  deepEqual((await queuesOf(world, 'wide'))[0], ['broker-1', 4, 4, 6])
})

test('a change that breaks the order of a topic with messages asks first', async () => {
  const world = await AdminWorld.start(4)
  await world.run('topic create', { topic: 'steps', writeQueues: '4', order: 'true' })
  const wider = { topic: 'steps', readQueues: '16', writeQueues: '16' }
  equal(await world.loss('topic create', wider), null)
  await world.pass(500)
  await world.send('steps', 3)
  match((await world.loss('topic create', wider))!, /steps on broker-1 is ordered.*the 3 messages/)
  match(
    (await world.loss('topic create', { topic: 'steps', order: 'false' }))!,
    /breaks its ordering/,
  )
})

test('a list changes what it says of each topic, and asks about all of them', async () => {
  const world = await AdminWorld.start(5)
  await world.run('topic create', { topic: 'wide', readQueues: '12', writeQueues: '12' })
  await world.pass(500)
  await world.send('wide', 4, { queueId: 11 })
  world.files.set('/t.json', '[{"topicName":"wide","perm":6},{"topicName":"new"}]')
  equal(await world.loss('topic create-list', { filename: '/t.json' }), null)
  await world.run('topic create-list', { filename: '/t.json' })
  deepEqual(await queuesOf(world, 'wide'), [['broker-1', 12, 12, 6]])
  deepEqual(await queuesOf(world, 'new'), [['broker-1', 16, 16, 6]])
  world.files.set('/t.json', '[{"topicName":"wide","readQueueNums":8,"writeQueueNums":8}]')
  match((await world.loss('topic create-list', { filename: '/t.json' }))!, /^4 messages in queues/)
})

test('the output of `export metadata`, `topic list` and `topic describe` can be read again', async () => {
  const world = await AdminWorld.start(6, 2)
  await world.topic('orders', 6)
  await world.run('topic create', { topic: 'steps', type: 'fifo', brokerAddr: BROKER_2 })
  await world.run('updateSubGroup', { group: 'billing', retryQueueNums: '3', retryMaxTimes: '5' })
  await world.run('exportMetadata', { clusterName: CLUSTER, filePath: '/' })
  const before = await world.rows('topic list')
  const groups = await world.rows('group describe', { group: 'billing' })
  const list = (items: unknown): string => JSON.stringify({ items })
  world.files.set('/list.json', list(before))
  world.files.set('/one.json', list(await world.rows('topic describe', { topic: 'orders' })))
  for (const filename of ['/metadata.json', '/list.json', '/one.json']) {
    equal(await world.loss('topic create-list', { filename }), null, filename)
    await world.run('topic create-list', { filename, brokerAddr: BROKER_2 })
    deepEqual(await world.rows('topic list'), before, filename)
  }
  await world.run('group create-list', { filename: '/metadata.json' })
  deepEqual(await world.rows('group describe', { group: 'billing' }), groups)
})

test('a file is read however it was saved, and what is wrong in it is told with its place', async () => {
  const world = await AdminWorld.start(7)
  const text = '[\r\n  {"topicName": "a-1", "readQueueNums": 3}\r\n]\r\n'
  const forms = [
    Buffer.from(`\ufeff${text}`),
    Buffer.from(`\ufeff${text}`, 'utf16le'),
    Buffer.from(text, 'utf16le'),
  ]
  for (const form of forms) {
    world.encodedFiles.set('/t.json', form)
    await world.run('topic create-list', { filename: '/t.json' })
    deepEqual(await queuesOf(world, 'a-1'), [['broker-1', 3, 3, 6]])
    await world.run('topic delete', { topic: 'a-1' })
  }
  world.encodedFiles.clear()
  const wrong: [text: string, message: RegExp][] = [
    ['[\n {"topicName": "a"}\n {"topicName": "b"}]', /line 3, column 2: expected ',' or '\]'/],
    ['[{"topicName": "a"},]', /line 1, column 21: unexpected character "\]"/],
    ['[{"topicName": "a"}', /line 1, column 20: unexpected end of input/],
    ['', /t\.json is not valid JSON: it is empty/],
    ['{"topics": []}', /does not contain a list; expected/],
    ['[{"topic": "a", "perm": "all"}]', /t\.json\[0\]\.perm must be an int/],
    ['[{"perm": 6}]', /t\.json\[0\] has no topicName/],
    ['[{"topic": "a"}, {"topic": "a", "perm": 4}]', /lists a twice, with different settings/],
  ]
  for (const [content, message] of wrong) {
    world.files.set('/t.json', content)
    const failed = world.run('topic create-list', { filename: '/t.json' })
    await rejects(failed, { code: 'ADMIN_FILE', message }, content)
  }
  world.files.set('/t.json', '[{"topicName": "a", "readQueue": 3}]')
  const output = await world.run('topic create-list', { filename: '/t.json' })
  match(output.warnings![0]!, /ignored: readQueue$/)
})

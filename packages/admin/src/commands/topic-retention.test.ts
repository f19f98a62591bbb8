import { deepEqual, equal, match } from 'node:assert/strict'
import { test } from 'node:test'
import { runSteps } from '@apogee/base'
import { examine } from '../diagnosis/doctor/examine.ts'
import { checkPeriods } from '../diagnosis/doctor/period-checks.ts'
import { AdminWorld, NAMESRV } from '../testing/admin-world.ts'

const HOUR_MS = 3_600_000
const ALL_HOURS = Array.from({ length: 24 }, (_, hour) => hour).join(';')
const FILE_BYTES = 64 * 1024

/** Follows "Retention by topic" in docs/operating/servers.md, with periods of 1 h and 168 h. */
async function startTiers(): Promise<AdminWorld> {
  const world = new AdminWorld(1, {
    autoCreateTopicEnable: false,
    deleteWhen: ALL_HOURS,
    mappedFileSizeCommitLog: FILE_BYTES,
    maxMessageSize: FILE_BYTES / 4,
    brokerHeartbeatInterval: 30_000,
  })
  await world.startNameServer()
  await world.startBroker(1, { brokerClusterName: 'hour', fileReservedTime: 1 })
  await world.startBroker(2, { brokerClusterName: 'week', fileReservedTime: 168 })
  await world.run('topic create', { topic: 'clicks', clusterName: 'hour' })
  await world.run('topic create', { topic: 'orders', clusterName: 'week' })
  await world.pass(500)
  return world
}

async function doctorWarnings(world: AdminWorld): Promise<string[]> {
  const { admin } = world
  const now = (): number => admin.transport.clock.wallMs()
  const deps = { admin, nameservers: [NAMESRV], timeoutMs: 3000, now, ownHosts: [] }
  const checks = await world.settle(examine(deps))
  return checks
    .filter(({ id, status }) => id === 'retention' && status !== 'ok')
    .map(({ message, status }) => `${status}: ${message}`)
}

function exceeded(topic: string): string {
  return `broker-1 retains messages for only 1 h (fileReservedTime), less than the message.ttl or reserve.time of ${topic}`
}

test('topics on brokers with different periods are retained for different times', async () => {
  const world = await startTiers()
  const { admin } = world
  const topics = ['clicks', 'orders']
  for (const [at, topic] of topics.entries()) {
    const place = await world.settle(admin.messages.placeFor(topic, `broker-${at + 1}`, 0))
    const message = { topic, body: Buffer.alloc(10_000, 'a') }
    for (let i = 0; i < 14; i++) await world.settle(admin.messages.send(message, place))
  }
  const states = async (): Promise<unknown[]> => {
    const found = []
    for (const topic of topics) {
      const [described] = await world.rows('topic describe', { topic })
      const [queue] = await world.rows('topic stats', { topic })
      found.push([described!['retentionHours'], Number(queue!['minOffset']) > 0])
    }
    return found
  }
  deepEqual(await states(), [
    [1, false],
    [168, false],
  ])
  await world.pass(1.1 * HOUR_MS)
  deepEqual(await states(), [
    [1, true],
    [168, false],
  ])
  deepEqual(await doctorWarnings(world), [])
})

test('an attribute that exceeds the period causes a warning when it is set, shown and examined', async () => {
  const world = await startTiers()
  const set = async (attribute: string, dryRun = false): Promise<unknown> => {
    const options = { topic: 'clicks', clusterName: 'hour', attributes: attribute, dryRun }
    return (await world.run('topic create', options)).warnings
  }
  deepEqual(await set('+message.ttl=3600,+reserve.time=1'), [])
  deepEqual(await doctorWarnings(world), [])
  deepEqual(await set('+reserve.time=2', true), [exceeded('clicks')])
  deepEqual(await set('+message.ttl=3601'), [exceeded('clicks')])
  deepEqual((await world.run('topic describe', { topic: 'clicks' })).warnings, [exceeded('clicks')])

  world.files.set('/t.json', '[{"topicName": "both", "attributes": {"+reserve.time": "24"}}]')
  const listed = await world.run('topic create-list', { filename: '/t.json' })
  deepEqual(listed.warnings, [exceeded('both')])
  deepEqual(await doctorWarnings(world), [
    'warning: on brokers with different retention periods: both (1 to 168 h)',
    `warning: ${exceeded('both, clicks')}`,
  ])
})

test('a topic moves to another period', async () => {
  const world = await startTiers()
  const old = { topic: 'clicks', clusterName: 'hour' }
  const brokers = async (): Promise<string[]> => {
    await world.pass(500)
    const rows = await world.rows('topic route', { topic: 'clicks' })
    return rows.map(({ broker, perm }) => `${String(broker)} ${String(perm)}`)
  }
  await world.run('topic create', { topic: 'clicks', clusterName: 'week' })
  await world.run('topic perm', { ...old, perm: '4' })
  deepEqual(await brokers(), ['broker-1 4', 'broker-2 6'])
  await world.run('topic delete', old)
  deepEqual(await brokers(), ['broker-2 6'])
  deepEqual(await doctorWarnings(world), [])
})

test('the number and length of findings do not grow with the topics', () => {
  const broker = (brokerName: string, brokerId: number, hours: string | null) => {
    const config = new Map(hours === null ? [] : [['fileReservedTime', hours]])
    return { clusterName: 'c', brokerName, brokerId, address: `${brokerName}:${brokerId}`, config }
  }
  const brokers = [
    broker('a', 0, '48'),
    broker('a', 1, '24'),
    broker('b', 0, '72'),
    broker('c', 0, null),
  ]
  const summary = {
    kind: 'normal',
    brokers: ['a', 'b', 'c'],
    clusters: ['c'],
    readQueues: 1,
    writeQueues: 1,
    perm: 6,
    order: false,
    messageType: null,
    lifetimeHours: 25,
  } as const
  const topics = Array.from({ length: 1000 }, (_, at) => ({ ...summary, topic: `t${at}` }))
  const [replicas, mixed, tooLong, ...rest] = runSteps(checkPeriods(brokers, topics))
  equal(
    replicas!.message,
    'its replicas have different retention periods: 48 h on a:0, 24 h on a:1',
  )
  match(mixed!.message, /t19 \(24 to 72 h\) and 980 more$/)
  match(tooLong!.message, /^a retains messages for only 24 h .* t19 and 980 more$/)
  deepEqual(rest, [])
})

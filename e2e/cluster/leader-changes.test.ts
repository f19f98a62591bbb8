// Changes the leader of a group with a witness ten times, behind HAProxy and a host name. Each new leader has just
// restarted, so it has had no heartbeat. Java consumers of every kind run throughout, on their default settings.

import { deepEqual } from 'node:assert/strict'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { assertBound } from '@apogee/base/testing'
import { rocketmqVersions } from '../harness/builds.ts'
import type { ClientProgram } from '../harness/client-program.ts'
import { Cluster } from '../harness/cluster.ts'
import { startJavaClient } from '../harness/java-client.ts'
import { isClientInRun } from '../harness/old-clients.ts'
import { temporaryFolder } from '../harness/processes.ts'
import { requireSendOk, Traffic } from '../harness/traffic.ts'
import { until } from '../harness/until.ts'
import { LoadBalancer } from './load-balancer.ts'

const CHANGES = 10
const TOPIC = 'Orders'
const QUEUES = 2
const TARGET_MS = 5000
/** A POP delivery that a crash has interrupted is repeated after a minute. */
const WAIT_MS = 120_000
const TAG = { type: 'TAG', expression: 'wanted' }
const SQL = { type: 'SQL92', expression: "TAGS = 'wanted'" }

const CONSUMERS = [
  { java: 5, consumer: 'push', ...TAG },
  { java: 5, consumer: 'push', ...SQL },
  { java: 5, consumer: 'ordered', ...TAG },
  { java: 5, consumer: 'lite-pull', ...SQL },
  { java: 5, consumer: 'pop', ...TAG },
  { java: 4, consumer: 'push', ...SQL },
  { java: 4, consumer: 'ordered', ...TAG },
] as const

/** Java 4 notices a crash only through its next commit, and commits every 5 s. */
const JAVA4_CRASH_MS = 7000

/** By group, the time of the first delivery of each message. */
type Deliveries = Map<string, Map<string, number>>

const groupOf = ({ consumer, java, type }: (typeof CONSUMERS)[number]): string =>
  `java${java}_${consumer}_${type}`

async function startConsumers(t: TestContext, cluster: Cluster, java: 4 | 5, into: Deliveries) {
  const version = java === 5 ? rocketmqVersions.current : rocketmqVersions.last4
  const dir = join(cluster.options.dir, `java${java}`)
  const program = await startJavaClient({ version, namesrvAddr: cluster.namesrvAddr, dir })
  t.after(() => program.kill())
  program.onLine((line) => {
    if (!line.startsWith('{"delivery"')) return
    const { atMs, delivery, group, properties } = JSON.parse(line)
    if (!into.get(group)!.has(properties.name)) into.get(group)!.set(properties.name, atMs)
    program
      .run('settle', { delivery, outcome: 'acknowledge' })
      .catch((error: Error) => t.diagnostic(error.message))
  })
  for (const one of CONSUMERS.filter((consumer) => consumer.java === java)) {
    const group = groupOf(one)
    into.set(group, new Map())
    const own = { instance: group, group, topic: TOPIC, from: 'first', defaults: true }
    await program.run('subscribe', { ...one, ...own })
  }
  return program
}

/** Sends a message that the filters accept, and two that they reject, so that each kind alternates between the queues. */
async function sendThree(program: ClientProgram, id: number) {
  const send = async (tags: string, name: string) => {
    const message = { topic: TOPIC, tags, 'property.name': name, defaults: true }
    return requireSendOk((await program.run('send', message)).sent[0])
  }
  const { queueId } = await send('wanted', `wanted-${id}`)
  const sent = { name: `wanted-${id}`, queueId }
  await Promise.allSettled([send('other', `other-${id}`), send('other', `other-${id}`)])
  return sent
}

test(`default Java consumers resume after each of ${CHANGES} leader changes behind a host name [full]`, async (t) => {
  const dir = temporaryFolder('leader-changes')
  const balancer = await LoadBalancer.start(dir)
  t.after(() => balancer.kill())
  const nodeConfs = balancer.memberConfs.with(2, { ...balancer.memberConfs[2], httpPort: 0 })
  const conf = { enablePropertyFilter: true, defaultMessageRequestMode: 'POP' }
  const cluster = await Cluster.start({ dir, topology: 'witness', conf, nodeConfs })
  t.after(() => cluster.kill())
  await cluster.createTopic(TOPIC, QUEUES)
  const deliveries: Deliveries = new Map()
  const [producer] = await Promise.all([
    startConsumers(t, cluster, 5, deliveries),
    isClientInRun('java4') ? startConsumers(t, cluster, 4, deliveries) : null,
  ])
  const traffic = new Traffic<{ name: string; queueId: number }>()
  t.after(() => traffic.stop())
  traffic.start((id) => sendThree(producer, id), { pauseMs: 100 })

  /** Waits until every group has received, from every queue, a message that is sent from now on. Returns when each did. */
  const resumption = async (): Promise<Map<string, number>> => {
    const from = traffic.acknowledged.length + 1
    const timeOf = (received: Map<string, number>): number => {
      const later = traffic.acknowledged.slice(from).filter(({ name }) => received.has(name))
      const queues = [...Map.groupBy(later, ({ queueId }) => queueId).values()]
      if (queues.length < QUEUES) return Number.POSITIVE_INFINITY
      return Math.max(...queues.map(([first]) => received.get(first!.name)!))
    }
    const times = () => new Map([...deliveries].map(([group, one]) => [group, timeOf(one)]))
    const hasResumed = (): boolean => [...times().values()].every(Number.isFinite)
    await until('all groups resume', WAIT_MS, hasResumed, { state: () => String([...times()]) })
    return times()
  }

  await resumption()
  for (let change = 0; change < CHANGES; change++) {
    const leader = await cluster.leader()
    const isPlanned = change % 2 === 0
    const sinceMs = Date.now()
    const stopped = isPlanned ? leader.stop() : leader.kill()
    await cluster.leader(cluster.nodes.filter((node) => node !== leader))
    const pauses = [...(await resumption())].map(([group, at]) => [group, at - sinceMs] as const)
    t.diagnostic(`${isPlanned ? 'stop' : 'kill'}: ${pauses.map((one) => one.join(' ')).join(', ')}`)
    for (const [group, pauseMs] of pauses) {
      const limitMs = !isPlanned && group.startsWith('java4') ? JAVA4_CRASH_MS : TARGET_MS
      assertBound(pauseMs <= limitMs, `${group} paused for ${pauseMs} ms in change ${change}`)
    }
    await stopped
    await leader.start()
    await balancer.untilReady(cluster.nodes.indexOf(leader))
  }
  await traffic.stop()
  for (const [group, received] of deliveries) {
    const missing = () => traffic.acknowledged.filter(({ name }) => !received.has(name))
    await until(`${group} receives every message`, WAIT_MS, () => missing().length === 0)
    const unwanted = [...received.keys()].filter((name) => !name.startsWith('wanted'))
    deepEqual(unwanted, [], group)
  }
  t.diagnostic(`${traffic.acknowledged.length} messages reached each of ${deliveries.size} groups`)
})

// The primary site is lost, its standby takes over, and the operator switches back when the site has returned.
import { deepEqual, equal, match } from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { type TestContext, test } from 'node:test'
import type { BrokerNode } from '../harness/broker-node.ts'
import { rocketmqVersions } from '../harness/builds.ts'
import { startJavaClient } from '../harness/java-client.ts'
import { createGroup } from '../harness/raw-client.ts'
import { until } from '../harness/until.ts'
import { COMMAND_POLL_MS, eventually, labels, Site, served, stored, TOPIC } from './site.ts'

const CONSUMERS = ['push', 'ordered', 'lite-pull', 'broadcast']
/** A Java consumer renews its locks and its assignment every 20 s, and a pending pull times out after 30 s. */
const CONSUMERS_MS = 120_000
const REPLICATED = labels('replicated', 10)

async function withStandby(t: TestContext, topology: 'masters' | 'raft'): Promise<[Site, Site]> {
  const first = await Site.start(t, topology)
  const second = await first.addStandby(t)
  for (const group of CONSUMERS) await createGroup((await first.master()).address, group)
  await first.send(REPLICATED)
  await eventually(() => deepEqual(stored(second.cluster.master, REPLICATED), REPLICATED))
  await second.command('standby', 'switch', '--dry-run')
  return [first, second]
}

async function failOver(first: Site, second: Site, sent: readonly string[]): Promise<void> {
  await Promise.all(first.cluster.nodes.map((node) => node.kill()))
  await second.cluster.startNodes()
  await second.command('standby', 'switch', '--accept-loss')
  await second.send(sent)
}

/** Starts brokers of the first site, and waits until a switch back is possible. */
async function bringBack(
  first: Site,
  nodes: readonly BrokerNode[],
  sent: readonly string[],
): Promise<void> {
  await Promise.all(nodes.map((node) => node.start()))
  for (const node of nodes) await eventually(() => deepEqual(stored(node, sent), sent))
  await first.command('standby', 'switch', '--dry-run')
}

/** Promotes one member of three by an unplanned switch, because a planned one needs a quorum. Then starts the others. */
async function promoteOneMember(first: Site, second: Site, sent: readonly string[]): Promise<void> {
  const member = first.cluster.nodes[0]!
  await member.start()
  await eventually(() => deepEqual(stored(member, sent), sent))
  await eventually(async () => {
    const { stderr } = await first.run('standby', 'switch', '--dry-run')
    match(stderr, /STANDBY_NO_QUORUM/)
  }, COMMAND_POLL_MS)
  await second.cluster.master.kill()
  // The command waits for a leader, which one member cannot elect.
  const switched = first.run('standby', 'switch', '--accept-loss', '--yes')
  await eventually(() => match(readFileSync(member.outputFile, 'utf8'), /"site_promoted"/))
  await Promise.all([first.cluster.startNodes(), second.cluster.startNodes()])
  const { code, stderr } = await switched
  equal(code, 0, stderr)
}

/** Starts one consumer of each kind. Returns a function that waits until each has received the given messages. */
async function startConsumers(
  t: TestContext,
  { cluster }: Site,
): Promise<(sent: readonly string[]) => Promise<void>> {
  const { namesrvAddr, options } = cluster
  const java = await startJavaClient({
    version: rocketmqVersions.current,
    namesrvAddr,
    dir: options.dir,
  })
  t.after(() => java.kill())
  const received = new Set<string>()
  java.onLine((line) => {
    if (!line.startsWith('{"delivery"')) return
    const { delivery, group, keys } = JSON.parse(line) as {
      delivery: number
      group: string
      keys: string
    }
    received.add(`${group} ${keys}`)
    // The client may be killed before it answers.
    java.run('settle', { delivery, outcome: 'acknowledge' }).catch(() => {})
  })
  for (const group of CONSUMERS) {
    const subscription = { topic: TOPIC, type: 'TAG', expression: '*', from: 'first' }
    await java.run('subscribe', { ...subscription, consumer: group, group, instance: group })
  }
  return async (sent) => {
    const missing = (group: string): number =>
      sent.filter((label) => !received.has(`${group} ${label}`)).length
    const state = (): string =>
      CONSUMERS.map((group) => `${group} lacks ${missing(group)}`).join(', ')
    const isDone = (): boolean => CONSUMERS.every((group) => missing(group) === 0)
    await until(`each consumer has ${sent.length} messages`, CONSUMERS_MS, isDone, { state })
  }
}

for (const topology of ['masters', 'raft'] as const) {
  test(`Java consumers that were ahead of the standby skip none of its messages after a switch back (${topology})`, async (t) => {
    const [first, second] = await withStandby(t, topology)
    const untilReceived = await startConsumers(t, first)
    const [unreplicated, later] = [labels('unreplicated', 30), labels('later', 60)]
    await second.cluster.master.stop()
    await first.send(unreplicated)
    await untilReceived([...REPLICATED, ...unreplicated])

    await failOver(first, second, later)
    await bringBack(first, first.cluster.nodes, later)
    await first.command('standby', 'switch')
    await first.untilServed([...REPLICATED, ...later])
    await untilReceived(later)
  })
}

for (const count of [1, 2]) {
  test(`Raft members that return after a switch back to ${count} of 3 follow the current log`, async (t) => {
    const [first, second] = await withStandby(t, 'raft')
    const { cluster } = first
    const later = labels('later', 20)
    await second.cluster.master.stop()
    await first.send(labels('unreplicated', 30))
    await cluster.waitUntilInSync()
    await failOver(first, second, later)
    if (count === 1) await promoteOneMember(first, second, later)
    else {
      await bringBack(first, cluster.nodes.slice(0, count), later)
      await first.command('standby', 'switch')
      await cluster.startNodes()
    }
    await first.untilServed([...REPLICATED, ...later])
    await cluster.waitUntilInSync()
    deepEqual(await first.send(['next']), [REPLICATED.length + later.length])
    for (const node of cluster.nodes)
      await eventually(async () => deepEqual(await served(node), [...REPLICATED, ...later, 'next']))
  })
}

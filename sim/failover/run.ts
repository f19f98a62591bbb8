import { sendRequest } from '@apogee/broker/testing'
import { RequestCode } from '@apogee/protocol'
import { messageStoreDefaults } from '@apogee/store'
import { whole } from '../groups/figures.ts'
import { TOPIC } from '../names.ts'
import { breachOf, countKinds, type Outcome } from '../outcome.ts'
import { Applications } from './applications.ts'
import { Events } from './events.ts'
import { CONSUME_GAP_MS, limitGaps, PROXIED_CONSUME_GAP_MS } from './gaps.ts'
import { ROUTE_CACHE_MS } from './java-client.ts'
import { request } from './java-consumer.ts'
import { CLIENTS, Ledger } from './ledger.ts'
import { type FailoverPlan, hitsProxy } from './plan.ts'
import { type Replicas, Topology } from './topology.ts'

/** A few messages are enough to make a queue old. No broker setting goes below the store's default. */
const RECENT_BYTES = 2048
const DELIVERY_MS = 180_000
/** A topic and a group that no client uses, so nothing recreates them. */
const IDLE = 'idle'
/** The queue count of that topic, and the retry limit and the offset of that group. */
const MARK = 3
/** The memory that a proxy may keep for the heartbeats of all clients, and for both consumers' polls in one queue. */
const HEARTBEATS_BYTES = 4096
const POLLS_BYTES = 1536

export async function runPlan(
  plan: FailoverPlan,
  onLine?: (line: string) => void,
): Promise<Outcome> {
  const { recentBytes } = messageStoreDefaults
  messageStoreDefaults.recentBytes = RECENT_BYTES
  const cluster = new Topology(plan)
  cluster.trace.onLine = onLine ?? null
  const ledger = new Ledger(cluster.trace)
  const steps = Promise.race([ledger.violation.promise, play(plan, cluster, ledger)])
  const breach = await breachOf(cluster, steps)
  // The next run in this process may belong to another simulator.
  messageStoreDefaults.recentBytes = recentBytes
  const kinds = plan.steps.map(({ kind }) => kind)
  const counts = { ...countKinds(kinds), deliveries: ledger.deliveries }
  return { breach, hash: cluster.trace.digest(), counts }
}

async function play(plan: FailoverPlan, cluster: Topology, ledger: Ledger): Promise<void> {
  cluster.start([TOPIC])
  await cluster.healthy()
  await cluster.sleep(500)
  if (cluster.proxies !== null) await cluster.proxies.start()
  const applications = new Applications(cluster, ledger)
  const events = new Events(cluster, applications, ledger, plan.isTimed === true)
  await createMetadata(cluster, applications)
  await applications.startConsumers(plan.mode)
  await cluster.sleep(2500)
  const producers = CLIENTS.map((client) => applications.produce(client))
  await cluster.sleep(4000)
  void watchMetadata(cluster, [...cluster.replicaSets], ledger)
  for (const step of plan.steps) {
    for (const host of applications.consumerHosts) {
      if (step.consumers === 'stopped') host.kill()
      if (step.consumers === 'paused' && step.kind !== 'restore') host.pause()
    }
    const gapMs = plan.proxy && !hitsProxy(step) ? PROXIED_CONSUME_GAP_MS : CONSUME_GAP_MS
    if (plan.isTimed) await limitGaps(events.play(step), gapMs, { applications, cluster, ledger })
    else await events.play(step)
    for (const host of applications.consumerHosts) host.resume()
    if (step.consumers === 'stopped') await applications.startConsumers(plan.mode)
    await cluster.sleep(2000)
    await cluster.healthy()
  }
  applications.isProducing = false
  await Promise.all(producers)
  const eventually = async (
    rule: string,
    limitMs: number,
    problem: () => Promise<string | null> | string | null,
  ): Promise<void> => {
    const endMs = cluster.nowMs + limitMs
    for (let text = await problem(); text !== null; text = await problem()) {
      if (cluster.nowMs > endMs) return ledger.fail(`${rule}: ${text}`)
      await cluster.sleep(1000)
    }
  }
  for (const [topic, client] of [
    ...events.newTopics,
    ...CLIENTS.map((one) => [TOPIC, one] as const),
  ])
    await eventually('stuck', ROUTE_CACHE_MS + 5000, () => applications.send(client, topic))
  await eventually('missing', DELIVERY_MS, () => ledger.missing())
  const { proxies, replicaSets } = cluster
  if (proxies === null) return
  // Each replica set also has a retry queue.
  const queues = applications.java.routes.get(TOPIC)!.read.length + replicaSets.length
  await eventually('kept', 5000, () =>
    proxies.keepsMoreThan(HEARTBEATS_BYTES + queues * POLLS_BYTES),
  )
  applications.killAll()
  await eventually('kept', 5000, () => proxies.keepsMoreThan(0))
}

async function createMetadata(
  { admin, masters, proxies }: Topology,
  { java }: Applications,
): Promise<void> {
  await whole(admin.topics.create(TOPIC, { queues: 2 }))
  await whole(admin.topics.create(IDLE, { queues: MARK }))
  await whole(admin.groups.create(IDLE, { retryMaxTimes: MARK }))
  for (const { node } of masters) {
    for (let count = 0; count < MARK; count++) await java.ask(node.address, sendRequest({}, 'old'))
    const offset = { consumerGroup: IDLE, queueId: 0, commitOffset: MARK }
    await java.ask(node.address, request(RequestCode.UPDATE_CONSUMER_OFFSET, offset))
    if (proxies !== null) java.remoting.peek(node.address)?.close('unused')
  }
}

/** Checks that every master of these replica sets has the metadata of `createMetadata`. */
async function watchMetadata(cluster: Topology, sets: Replicas[], ledger: Ledger): Promise<never> {
  for (;;) {
    for (const { broker, name } of sets.flatMap((replicas) => cluster.masterOf(replicas) ?? [])) {
      const { groups, offsets, topics } = broker!.services!
      const found = {
        queues: topics.select(IDLE)?.writeQueueNums ?? null,
        retryMaxTimes: groups.select(IDLE)?.retryMaxTimes ?? null,
        offset: offsets.queryOffset(IDLE, TOPIC, 0),
      }
      if (Object.values(found).some((value) => value !== MARK))
        ledger.fail(`metadata: ${name} leads with ${JSON.stringify(found)}; each must be ${MARK}`)
    }
    await cluster.sleep(200)
  }
}

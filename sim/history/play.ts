// Performs the steps of one history, brings all servers back, and asks the oracle.
import { demand } from '@apogee/base/testing/breach'
import type { DiskError } from '@apogee/env'
import { doctor, followAdvice, followOfflineAdvice } from './advice.ts'
import { Client } from './applications.ts'
import type { History } from './history.ts'
import { TOPICS } from './ledger.ts'
import type { Server } from './server.ts'
import { checkSites } from './site-oracle.ts'
import { stepsOf } from './steps.ts'
import { mount } from './store-steps.ts'

/** The maximum rounds of following advice or waiting. Together they outlast the longest pause between two repairs. */
const ADVICE_ROUNDS = 60
const REPAIR_PAUSE_MS = 61_000
const REBUILD_MS = 5000

/** The texts of the steps that are possible now. */
export function possibleSteps(history: History): string[] {
  const steps = [...stepsOf(history.scene.layout).values()]
  return steps.filter(({ isPossible }) => isPossible?.(history) ?? true).map(({ text }) => text)
}

/** Resolves to false if the step is not possible. */
export async function perform(history: History, text: string): Promise<boolean> {
  const { oracle, scene } = history
  const step = stepsOf(scene.layout).get(text)
  demand(step !== undefined, 'script: there is no such step', text)
  if (step.isPossible?.(history) === false) return false
  scene.trace.add('STEP', text)
  await step.perform(history)
  await scene.calm()
  await checkSites(history)
  await history.consumer('prompt').consume(false)
  oracle.checkConservation()
  // Run doctor now, because a later restart may clear the finding.
  if (oracle.awaitsReport) oracle.checkFindings(await doctor(history))
  return true
}

/** Repairs the cluster as its operator would, and checks all rules. */
export async function finish(history: History): Promise<void> {
  const { consumers, oracle, producer, scene } = history
  await history.consumer('late').consume(false)
  scene.trace.add('STEP', 'the operator brings everything back')
  scene.heal()
  for (const { end } of scene.hindrances.values()) await end()
  scene.hindrances.clear()
  await mountAll(history)
  for (const server of scene.servers) if (server.refusal === null) server.resume()
  await followAllAdvice(history)
  for (const name of scene.brokerNames) {
    const accepting = []
    for (const server of scene.brokers.filter(({ brokerName }) => brokerName === name)) {
      // A follower forwards sends to its leader.
      const isFollower = server.services?.ha.raft != null && !server.isMaster
      if (!isFollower && (await producer.send(server, server.isMaster ? undefined : 1)))
        accepting.push(server.name)
    }
    if (accepting.length !== 1)
      oracle.violate(
        { rule: 'one-writer', text: 'sends are accepted by' },
        accepting.join() || 'nobody',
      )
  }
  await (scene.ledger.has('fault') ? scene.scrub() : scene.calm())
  await followAllAdvice(history, false)
  // Wait for the next repair attempt: the operator may have acknowledged the loss of a range just before a replica requests
  // that range again.
  if (scene.brokers.some(({ values }) => values.acknowledgedLosses))
    await scene.comes(() => scene.brokers.every(hasWholeLog), REPAIR_PAUSE_MS)
  await checkSites(history)
  const served = await readAll(history)
  await scene.comes(() => scene.brokers.every(hasReadableQueues), REBUILD_MS)
  oracle.checkServed(served, history.consumer('restarted').received)
  for (const consumer of consumers) {
    const isAtEnd = (await consumer.consume(true)) || (await consumer.consume(true))
    demand(isAtEnd, 'stuck: a consumer does not reach the end of its queues', consumer.kind)
    oracle.checkConsumer(consumer, served)
  }
  if (scene.ledger.has('fault', 'rollback')) return
  await scene.stop(...scene.servers)
  for (const server of scene.brokers) await followOfflineAdvice(history, server)
}

/**
 * Mounts the log volumes one broker at a time, as the manual advises. The returned files replace records that the broker
 * has written meanwhile, and it must be able to repair those from the other brokers.
 */
async function mountAll(history: History): Promise<void> {
  const { scene } = history
  const [first, ...others] = scene.servers.filter(({ unmounted }) => unmounted !== null)
  const mountLog = (server: Server): Promise<void> =>
    scene.whileStopped(server, () => history.byOperator(() => mount(server)))
  if (first !== undefined) await mountLog(first)
  for (const next of others) {
    for (const server of scene.servers) if (server.refusal === null) server.resume()
    await scene.calm()
    await scene.comes(() => !scene.brokers.some(isRepairing), REPAIR_PAUSE_MS)
    await mountLog(next)
  }
}

function isRepairing({ services }: Server): boolean {
  return services?.store.damageReport.open.some(({ isLost }) => !isLost) === true
}

/** Rule 5: following the advice resolves every finding. */
async function followAllAdvice(history: History, hasChanged = true): Promise<void> {
  const { oracle, scene } = history
  for (let round = 0; ; round++) {
    if (hasChanged || round > 0) await scene.calm()
    oracle.checkConservation()
    const [master] = scene.servers.filter(({ isMaster }) => isMaster)
    if (master !== undefined && scene.at(scene.primary).every(({ isMaster }) => !isMaster))
      scene.primary = master.site
    const findings = await followAdvice(history, round > 0)
    if (findings?.length === 0 && (round >= ADVICE_ROUNDS || !scene.brokers.some(isUnlisted)))
      return
    if (round < ADVICE_ROUNDS) continue
    const refusal = scene.servers.find((one) => one.refusal !== null)?.refusal?.message
    return oracle.violate(
      { rule: 'advice', text: 'a finding does not end' },
      findings?.[0]?.text ?? `${refusal}`,
    )
  }
}

function hasWholeLog({ services }: Server): boolean {
  return services?.store.lacksRecords !== true
}

/** The first read of a damaged queue file fails, and starts its rebuild. */
function hasReadableQueues({ services }: Server): boolean {
  const store = services?.store
  try {
    for (const topic of TOPICS)
      for (let at = store?.minOffset(topic, 0) ?? 0; at < (store?.maxOffset(topic, 0) ?? 0); at++)
        store!.positionOf(topic, 0, at)
    return true
  } catch (error) {
    if ((error as DiskError).code === 'EAGAIN') return false
    throw error
  }
}

/** `doctor` does not see a Raft member that delays its registration while it tries to repair its log. */
function isUnlisted({ services }: Server): boolean {
  return services?.ha.raft != null && services.outer.registeredCount === 0
}

async function readAll({ scene }: History): Promise<Set<string>> {
  const reader = new Client(scene, '10.9.0.2')
  const served = new Set<string>()
  for (const master of scene.brokerNames.flatMap((name) => scene.masterOf(name) ?? [])) {
    for (const topic of TOPICS)
      await reader.read(master, 0, () => ({ consumerGroup: 'TOOLS_CONSUMER', topic }), served)
  }
  return served
}

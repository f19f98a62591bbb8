// Gives a new master the topics and groups of the other masters in its cluster.
import { ClusterInfo } from '@apogee/protocol'
import type { Admin } from '../../admin.ts'
import { AdminError, AdminErrorCode } from '../../admin-error.ts'
import { inParallel } from '../../operations/answers.ts'
import { ROSTER_REQUEST } from '../../operations/missing-brokers.ts'
import type { BrokerTarget } from '../../operations/where.ts'
import { type BrokerTables, readOrderConfs, readTables, type Variant } from './metadata.ts'
import { throwFirst } from './plan.ts'
import { planGroups, planTopics } from './plan-tables.ts'

/** The part of a cluster's metadata that a new master has. */
export interface Extension {
  readonly topics: readonly string[]
  readonly groups: readonly string[]
  /** Topics that were not copied, because some master lacks them or an order configuration lists their brokers. */
  readonly placedTopics: readonly string[]
}

/**
 * Copies all groups, and the topics that every other master has, with the settings of the first master that has them. A
 * repetition sends only what is missing. Users need no copy, because brokers synchronize them. Rejects with a retriable
 * ADMIN_BROKER_NOT_FOUND, before any change, while a broker that is not retired has no master.
 */
export async function extendToMaster(admin: Admin, brokerName: string): Promise<Extension> {
  const target = await admin.cluster.master(brokerName)
  const sources = await inParallel(await otherMasters(admin, target), (one) =>
    readTables(admin, one),
  )
  const own = await readTables(admin, target)
  const pinned = new Set((await readOrderConfs(admin)).flatMap((table) => [...table.keys()]))
  const topics = mergedTable(sources, (one) => one.topics)
  const placedTopics = [...topics.keys()].filter(
    (name) => pinned.has(name) || !sources.every((one) => one.topics.has(name)),
  )
  for (const name of placedTopics) topics.delete(name)
  // A topic that the master has already may contain messages, so it keeps its queues.
  const missing = new Map([...topics].filter(([name]) => !own.topics.has(name)))
  const groups = mergedTable(sources, (one) => one.groups)
  // Groups come first, because consumers arrive with the topics. Consume modes require both.
  const groupPlan = planGroups(admin, own, groups, () => false)
  const topicPlan = await planTopics(
    admin,
    [own],
    () => missing,
    () => false,
  )
  for (const step of [...groupPlan.steps, ...topicPlan.steps]) await step.send([])
  const modePlan = planGroups(admin, await readTables(admin, target), groups, (name) =>
    topics.has(name),
  )
  for (const step of modePlan.steps) await step.send([])
  return { topics: [...topics.keys()], groups: [...groups.keys()], placedTopics }
}

/** Without one of the masters, a topic that is placed on the others would seem to be on all. */
async function otherMasters(admin: Admin, target: BrokerTarget): Promise<BrokerTarget[]> {
  const { brokerName, clusterName } = target
  throwFirst(await admin.cluster.absent({ clusterName }))
  const { knownBrokers } = await admin.transport.askNamesrvBody(ROSTER_REQUEST, ClusterInfo)
  const others = (await admin.cluster.readers({ clusterName })).filter(
    (one) => one.brokerName !== brokerName && knownBrokers?.get(one.brokerName)?.isRetired !== true,
  )
  const slave = others.find(({ brokerId }) => brokerId !== 0)
  if (slave === undefined) return others
  const message = `${slave.brokerName} has no master`
  throw new AdminError(AdminErrorCode.BROKER_NOT_FOUND, message, { retriable: true })
}

function mergedTable<T>(
  sources: readonly BrokerTables[],
  tableOf: (tables: BrokerTables) => ReadonlyMap<string, T>,
): Map<string, Variant<T>> {
  const merged = new Map<string, Variant<T>>()
  for (const source of sources) {
    for (const [name, entry] of tableOf(source)) {
      const place = `${source.broker.brokerName}: ${name}`
      if (!merged.has(name)) merged.set(name, { brokers: null, entry, place })
    }
  }
  return merged
}

import { AdminError, AdminErrorCode } from '../../admin-error.ts'
import { countWaiting } from '../../operations/topic/waiting-count.ts'
import { type AdminCommand, type CommandContext, command } from '../command.ts'
import {
  BROKER_NAME,
  CLUSTER_NAME,
  DRY_RUN,
  optional,
  placeText,
  TOPIC,
  TOPIC_ARGUMENT,
} from '../shared/options.ts'
import { brokerTable, column } from '../shared/output.ts'

interface Options {
  readonly topic: string
  readonly clusterName?: string
  readonly brokerName?: string
  readonly dryRun?: boolean
}

function damageOf({ topic, brokerName, clusterName, dryRun }: Options): string | null {
  if (dryRun === true) return null
  return `All messages in ${topic} and all groups' offsets for it will be deleted ${placeText({ brokerAddr: brokerName, clusterName })}.`
}

/**
 * Returns the number of messages that a topic has on the selected brokers. 0 for a topic without a route, whose remains
 * can still be deleted.
 */
async function countMessages(
  { admin }: Pick<CommandContext, 'admin'>,
  { brokerName: only, clusterName, topic }: Options,
): Promise<number> {
  const brokers = await admin.cluster.brokers(clusterName)
  const names = new Set(brokers.map(({ brokerName }) => brokerName))
  try {
    const { results } = await admin.topics.stats(topic)
    return results
      .filter(({ brokerName }) => names.has(brokerName) && brokerName === (only ?? brokerName))
      .reduce((sum, { maxOffset, minOffset }) => sum + maxOffset - minOffset, 0)
  } catch (error) {
    if (error instanceof AdminError && error.code === AdminErrorCode.TOPIC_NOT_FOUND) return 0
    throw error
  }
}

/** Java: DeleteTopicSubCommand. Codes 106, 351, 215, 216. */
export const deleteTopic: AdminCommand = command<Options>({
  name: 'deleteTopic',
  path: ['topic', 'delete'],
  summary: 'Delete a topic and its messages from brokers and NameServers',
  options: [
    TOPIC,
    CLUSTER_NAME,
    { ...optional(BROKER_NAME), help: 'only this broker and its replicas; default all' },
    DRY_RUN,
  ],
  arguments: [TOPIC_ARGUMENT],
  examples: [
    'topic delete orders --dry-run',
    'topic delete orders -b broker-b',
    'deleteTopic -n 10.0.0.1:9876 -c DefaultCluster -t orders',
  ],
  damage: damageOf,
  async loss(context, options) {
    const damage = damageOf(options)
    if (damage === null) return null
    const stored = await countMessages(context, options)
    const brokers = await context.admin.cluster.readers(options)
    const { count, isComplete } = await countWaiting(context.transport, brokers, options.topic)
    const waiting = isComplete ? count : count > 0 ? `at least ${count}` : 'unknown'
    const text = waiting === 0 ? damage : `${damage} Waiting messages, also deleted: ${waiting}.`
    const verb = stored === 1 ? 'is' : 'are'
    return stored === 0 ? text : text.replace(' and ', ` (${stored} ${verb} stored now) and `)
  },
  async remaps({ admin }, { topic, brokerName, clusterName }) {
    if (brokerName !== undefined) {
      const names = (await admin.topics.route(topic)).queueDatas.map((one) => one.brokerName)
      return names.length > 1 && names.includes(brokerName) ? [topic] : []
    }
    if (clusterName === undefined) return []
    const clusters = await admin.topics.clusters(topic)
    return clusters.length > 1 && clusters.includes(clusterName) ? [topic] : []
  },
  async run({ admin, ignoreMissing }, { topic, brokerName, clusterName, dryRun }) {
    const operation = ignoreMissing === true ? 'deleteAnyway' : 'delete'
    const isDry = dryRun === true
    const answers = isDry
      ? await admin.topics.describe(topic, { brokerName, clusterName })
      : await admin.topics[operation](topic, { brokerName, clusterName })
    const result = isDry ? 'would be deleted' : 'deleted'
    // A slave can describe the topic, but the deletion needs its master.
    if (isDry) await admin.cluster.targets({ brokerName, clusterName, hosting: topic })
    return brokerTable<unknown>(answers, [column('result', 'RESULT')], () => ({ result }))
  },
})

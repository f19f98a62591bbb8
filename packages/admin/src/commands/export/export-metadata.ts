import type { SubscriptionGroupConfig, TopicConfig } from '@apogee/protocol'
import { askServers } from '../../operations/answers.ts'
import { kindOf } from '../../operations/topic/topic-settings.ts'
import type { BrokerTarget } from '../../operations/where.ts'
import { type AdminCommand, type CommandContext, command } from '../command.ts'
import { BROKER_ADDR, CLUSTER_NAME, perhapsOne, type WhereOptions } from '../shared/options.ts'
import { FILE_PATH, writeExport } from './write-export.ts'

interface Options extends WhereOptions {
  readonly filePath?: string
  readonly isTopicOnly?: boolean
  readonly isGroupOnly?: boolean
  readonly areSpecialTopicsIncluded?: boolean
}

/** Java: ExportMetadataCommand. Codes 106, 21, 201, 305. */
export const exportMetadata: AdminCommand = command<Options>({
  name: 'exportMetadata',
  path: ['export', 'metadata'],
  summary: 'Export the topics and groups of a cluster or broker as JSON',
  options: [
    ...perhapsOne('where', CLUSTER_NAME, BROKER_ADDR),
    FILE_PATH,
    { flags: '-t, --topic', key: 'isTopicOnly', help: 'only topics' },
    { flags: '-g, --subscriptionGroup', key: 'isGroupOnly', help: 'only groups' },
    {
      flags: '-s, --specialTopic',
      key: 'areSpecialTopicsIncluded',
      help: 'include retry and dead-letter topics',
    },
  ],
  examples: [
    'exportMetadata -c DefaultCluster -f /tmp/export',
    'export metadata -c DefaultCluster',
  ],
  async run(context, options) {
    const { isTopicOnly = false, isGroupOnly = false, filePath } = options
    const { admin, clock } = context
    const { results, problems } = await askServers(await admin.cluster.targets(options), (broker) =>
      contentOf(context, broker, options),
    )
    const value = {
      ...(isGroupOnly ? {} : { topicConfigTable: mergedTopics(results) }),
      ...(isTopicOnly ? {} : { subscriptionGroupTable: mergedGroups(results) }),
      exportTime: clock.wallMs(),
    }
    const part = isGroupOnly ? 'subscriptionGroup' : 'metadata'
    return writeExport(context, value, filePath, `${isTopicOnly ? 'topic' : part}.json`, problems)
  },
})

/** The topics and groups of one broker. */
interface Content {
  readonly brokerName: string
  readonly topics: readonly TopicConfig[]
  readonly groups: readonly SubscriptionGroupConfig[]
}

/** Names the brokers whose numbers of queues were added up, so that `create-list` can divide the sum again. */
type Merged<T> = T & { readonly brokers: readonly string[] }

async function contentOf(
  { admin }: CommandContext,
  broker: BrokerTarget,
  { isTopicOnly, isGroupOnly, areSpecialTopicsIncluded = false }: Options,
): Promise<Content> {
  const { brokerName } = broker
  const groups = isTopicOnly === true ? [] : await admin.groups.configs(broker.address)
  if (isGroupOnly === true) return { brokerName, topics: [], groups }
  const system = new Set(await admin.topics.systemTopics(broker.address))
  const topics = (await admin.topics.configs(broker.address)).filter(({ topicName }) => {
    const kind = kindOf(topicName, system)
    return kind === 'normal' || (areSpecialTopicsIncluded && kind !== 'system')
  })
  return { brokerName, topics, groups }
}

/** Adds up the queues that a topic has on all brokers, as mqadmin does. */
function mergedTopics(contents: readonly Content[]): Map<string, Merged<TopicConfig>> {
  const merged = new Map<string, Merged<TopicConfig>>()
  for (const { brokerName, topics } of contents) {
    for (const topic of topics) {
      const known = merged.get(topic.topicName)
      merged.set(topic.topicName, {
        ...topic,
        readQueueNums: topic.readQueueNums + (known?.readQueueNums ?? 0),
        writeQueueNums: topic.writeQueueNums + (known?.writeQueueNums ?? 0),
        brokers: [...(known?.brokers ?? []), brokerName],
      })
    }
  }
  return merged
}

function mergedGroups(contents: readonly Content[]): Map<string, Merged<SubscriptionGroupConfig>> {
  const merged = new Map<string, Merged<SubscriptionGroupConfig>>()
  for (const { brokerName, groups } of contents) {
    for (const group of groups) {
      const known = merged.get(group.groupName)
      const retryQueueNums = group.retryQueueNums + (known?.retryQueueNums ?? 0)
      const brokers = [...(known?.brokers ?? []), brokerName]
      merged.set(group.groupName, { ...group, retryQueueNums, brokers })
    }
  }
  return merged
}

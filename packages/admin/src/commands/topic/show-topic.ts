// Commands that show one topic: its settings, its brokers and its queues.
import { exceededText, withRetention } from '../../operations/topic/topic-retention.ts'
import { typeNotes } from '../../operations/topic/topic-settings.ts'
import { type AdminCommand, command } from '../command.ts'
import {
  BROKER_ADDR,
  CLUSTER_NAME,
  LMQ_CLUSTER,
  TOPIC,
  TOPIC_ARGUMENT,
  type WhereOptions,
} from '../shared/options.ts'
import { column, numbers, permissions, table } from '../shared/output.ts'
import { TOPIC_COLUMNS, topicRow } from './update-topic.ts'

interface TopicOptions {
  readonly topic: string
}

const DESCRIBE_COLUMNS = TOPIC_COLUMNS.toSpliced(
  -1,
  0,
  numbers('retentionHours', 'RETENTION', {
    format: (hours) => (typeof hours === 'number' ? `${hours} h` : '-'),
  }),
)

/** Shows the configuration of a topic at each broker. Codes 26, 106, 351. */
export const topicDescribe: AdminCommand = command<TopicOptions & WhereOptions>({
  name: null,
  path: ['topic', 'describe'],
  summary: 'Show the settings and retention of a topic on each broker',
  options: [TOPIC, BROKER_ADDR, CLUSTER_NAME],
  arguments: [TOPIC_ARGUMENT],
  examples: ['topic describe orders'],
  async run({ admin }, { topic, ...where }) {
    const { results, problems } = await admin.topics.describe(topic, where)
    const notes = typeNotes(results[0]?.value)
    const retained = await withRetention(admin.transport, results)
    const rows = retained.map((one) => ({ ...topicRow(one), retentionHours: one.retentionHours }))
    const warnings = retained
      .filter(({ exceedsRetention }) => exceedsRetention)
      .map(({ broker, retentionHours }) =>
        exceededText(broker.brokerName || broker.address, retentionHours!, [topic]),
      )
    return table(DESCRIBE_COLUMNS, rows, { notes, problems, warnings })
  },
})

interface RouteOptions extends TopicOptions {
  readonly isList?: boolean
}

const ROUTE_COLUMNS = [
  column('cluster', 'CLUSTER'),
  column('broker', 'BROKER'),
  column('addresses', 'ADDRESSES'),
  numbers('readQueues', 'READ QUEUES'),
  numbers('writeQueues', 'WRITE QUEUES'),
  permissions('perm', 'PERM'),
]

/** Java: TopicRouteSubCommand. Code 105. */
export const topicRoute: AdminCommand = command<RouteOptions>({
  name: 'topicRoute',
  path: ['topic', 'route'],
  summary: "Show a topic's route, as clients get it from the NameServer",
  options: [
    TOPIC,
    { flags: '-l, --list', key: 'isList', help: 'make mqadmin print a table instead of JSON' },
  ],
  arguments: [TOPIC_ARGUMENT],
  examples: ['topic route orders', 'topicRoute -n 10.0.0.1:9876 -t orders'],
  async run({ admin }, { topic }) {
    const route = await admin.topics.route(topic)
    const { queueDatas, brokerDatas, orderTopicConf } = route
    const rows = queueDatas
      .toSorted((a, b) => (a.brokerName < b.brokerName ? -1 : 1))
      .map(({ brokerName, readQueueNums, writeQueueNums, perm }) => {
        const broker = brokerDatas.find((one) => one.brokerName === brokerName)
        return {
          cluster: broker?.cluster ?? null,
          broker: brokerName,
          addresses: broker?.brokerAddrs ?? new Map(),
          readQueues: readQueueNums,
          writeQueues: writeQueueNums,
          perm,
        }
      })
    const notes = orderTopicConf === null ? [] : [`ordered: ${orderTopicConf}`]
    return table(ROUTE_COLUMNS, rows, { notes, details: { route } })
  },
})

/** Java: TopicClusterSubCommand. Code 105. */
export const topicClusterList: AdminCommand = command<TopicOptions>({
  name: 'topicClusterList',
  path: ['topic', 'clusters'],
  summary: 'List the clusters that have a topic',
  options: [TOPIC],
  arguments: [TOPIC_ARGUMENT],
  examples: ['topic clusters orders'],
  async run({ admin }, { topic }) {
    const clusters = await admin.topics.clusters(topic)
    return table(
      [column('cluster', 'CLUSTER')],
      clusters.map((cluster) => ({ cluster })),
    )
  },
})

const QUEUE_COLUMNS = [
  column('broker', 'BROKER'),
  numbers('queueId', 'QUEUE'),
  numbers('minOffset', 'MIN OFFSET'),
  numbers('maxOffset', 'MAX OFFSET'),
  numbers('messages', 'MESSAGES'),
  column('lastStoredAtMs', 'LAST STORED'),
]

/** Java: TopicStatusSubCommand. Codes 105, 202. */
export const topicStatus: AdminCommand = command<TopicOptions>({
  name: 'topicStatus',
  path: ['topic', 'stats'],
  summary: 'Show the first and last offset of each queue in a topic',
  options: [TOPIC, LMQ_CLUSTER],
  arguments: [TOPIC_ARGUMENT],
  examples: ['topic stats orders', 'topicStatus -n 10.0.0.1:9876 -t orders'],
  async run({ admin }, { topic }) {
    const { results, problems, putTps } = await admin.topics.stats(topic)
    const rows = results.map(({ brokerName, queueId, minOffset, maxOffset, lastUpdateMs }) => ({
      broker: brokerName,
      queueId,
      minOffset,
      maxOffset,
      messages: maxOffset - minOffset,
      lastStoredAtMs: lastUpdateMs,
    }))
    const notes = [`stored per second: ${putTps.toFixed(2)}`]
    return table(QUEUE_COLUMNS, rows, { notes, problems, details: { putTps } })
  },
})

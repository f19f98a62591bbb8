import { formatPerm, type TopicConfig } from '@apogee/protocol'
import { usageError } from '../../admin-error.ts'
import type { OfBroker } from '../../operations/broker-operations.ts'
import { remappedByTopics } from '../../operations/topic/key-remapping.ts'
import type { ChangedTopic } from '../../operations/topic/topic-changer.ts'
import { lossText } from '../../operations/topic/topic-loss.ts'
import { retentionWarnings } from '../../operations/topic/topic-retention.ts'
import {
  MESSAGE_TYPES,
  type MessageType,
  type TopicSettings,
  typeNotes,
} from '../../operations/topic/topic-settings.ts'
import {
  type AdminCommand,
  type Column,
  type CommandContext,
  type CommandOutput,
  command,
  type Row,
} from '../command.ts'
import {
  BROKER_ADDR,
  CLUSTER_NAME,
  DRY_RUN,
  TOPIC,
  TOPIC_ARGUMENT,
  type WhereOptions,
} from '../shared/options.ts'
import { column, type Extras, numbers, permissions, table } from '../shared/output.ts'

interface Options extends WhereOptions {
  readonly topic: string
  readonly attributes?: readonly string[]
  readonly readQueues?: number
  readonly writeQueues?: number
  readonly perm?: number
  readonly type?: MessageType
  readonly order?: boolean
  readonly isUnit?: boolean
  readonly hasUnitSub?: boolean
  readonly dryRun?: boolean
}

/** Columns for the configuration of a topic at a broker. */
export const TOPIC_COLUMNS: readonly Column[] = [
  column('address', 'ADDRESS'),
  column('broker', 'BROKER'),
  column('topic', 'TOPIC'),
  numbers('readQueues', 'READ QUEUES'),
  numbers('writeQueues', 'WRITE QUEUES'),
  permissions('perm', 'PERM'),
  column('order', 'ORDER'),
  column('attributes', 'ATTRIBUTES'),
]

/** Java: UpdateTopicSubCommand. Codes 17, 106. */
export const updateTopic: AdminCommand = command<Options>({
  name: 'updateTopic',
  path: ['topic', 'create'],
  summary: 'Create a topic, or change the given settings of an existing one',
  options: [
    BROKER_ADDR,
    CLUSTER_NAME,
    {
      flags: '-a, --attributes <list>',
      key: 'attributes',
      help: '+name=value sets, -name removes',
      type: 'list',
    },
    TOPIC,
    {
      flags: '-r, --readQueueNums <count>',
      key: 'readQueues',
      help: 'read queues per broker; 8 for a new topic',
      type: 'int',
    },
    {
      flags: '-w, --writeQueueNums <count>',
      key: 'writeQueues',
      help: 'write queues per broker; 8 for a new topic',
      type: 'int',
    },
    {
      flags: '-p, --perm <bits>',
      key: 'perm',
      help: '2 to write, 4 to read, 6 for both; 6 for a new topic',
      type: 'int',
    },
    {
      flags: '--type <type>',
      key: 'type',
      help: 'message type accepted from gRPC clients; only normal messages if unset',
      choices: MESSAGE_TYPES,
    },
    { flags: '-o, --order <boolean>', key: 'order', help: 'mark as ordered', type: 'boolean' },
    { flags: '-u, --unit <boolean>', key: 'isUnit', help: 'mark as a unit topic', type: 'boolean' },
    {
      flags: '-s, --hasUnitSub <boolean>',
      key: 'hasUnitSub',
      help: 'mark as having unit subscriptions',
      type: 'boolean',
    },
    DRY_RUN,
  ],
  arguments: [TOPIC_ARGUMENT],
  examples: [
    'topic create orders',
    'topic create orders -r 16 -w 16 --type fifo',
    'updateTopic -n 10.0.0.1:9876 -c DefaultCluster -t orders',
  ],
  async loss({ admin }, options) {
    if (options.dryRun === true) return null
    return lossText(
      (await admin.topics.preview(options.topic, settingsOf(options), options)).losses,
    )
  },
  async remaps({ admin }, options) {
    const { results } = await admin.topics.preview(options.topic, settingsOf(options), options)
    return await remappedByTopics(admin, results)
  },
  async run(context, options) {
    const { admin } = context
    const { topic } = options
    const settings = settingsOf(options)
    if (options.dryRun === true) {
      const { losses, problems, results } = await admin.topics.preview(topic, settings, options)
      const notes = [...changeNotes(results), lossText(losses), 'nothing was changed']
      return changedTable(context, results, {
        notes: notes.filter((note) => note !== null),
        problems,
      })
    }
    const { problems, results } = await admin.topics.create(topic, settings, options)
    const notes = changeNotes(results)
    return changedTable(context, results, { notes, problems })
  },
})

async function changedTable(
  { admin }: CommandContext,
  changed: readonly ChangedTopic[],
  extras: Extras,
): Promise<CommandOutput> {
  const placed = changed.map(({ broker, value }) => ({ broker, value: [value] }))
  const warnings = await retentionWarnings(admin.transport, placed)
  const retyped = changed.find(({ before, value }) => typeOf(before) !== typeOf(value))
  const notes = [...(extras.notes ?? []), ...typeNotes(retyped?.value)]
  return table(TOPIC_COLUMNS, changed.map(topicRow), { ...extras, notes, warnings })
}

function typeOf(topic: TopicConfig | null): string | undefined {
  return topic?.attributes.get('message.type')
}

/** Returns the row for TOPIC_COLUMNS of a topic at one broker. */
export function topicRow({ broker, value }: OfBroker<TopicConfig>): Row {
  return {
    address: broker.address,
    broker: broker.brokerName,
    topic: value.topicName,
    readQueues: value.readQueueNums,
    writeQueues: value.writeQueueNums,
    perm: value.perm,
    order: value.order,
    attributes: value.attributes,
  }
}

function settingsOf({ attributes, ...settings }: Options): TopicSettings {
  return { ...settings, attributes: attributeChanges(attributes) }
}

/** Parses `+a=b` and `-c`. In the result, an empty value means that the attribute is removed. */
function attributeChanges(list: readonly string[] | undefined): Map<string, string> | undefined {
  if (list === undefined) return undefined
  return new Map(
    list.map((text) => {
      const parts = /^(\+[^=]+)=(.+)$|^(-[^=]+)$/.exec(text)
      if (parts === null) {
        const message = `--attributes: ${text.slice(0, 80)} is neither +name=value nor -name`
        throw usageError(message)
      }
      return [parts[1] ?? parts[3]!, parts[2] ?? ''] as const
    }),
  )
}

/** Describes the changes of topics that existed already, for people. Brokers with the same changes share one line. */
function changeNotes(changed: readonly ChangedTopic[]): string[] {
  const known = changed.flatMap(({ before, broker, value }) =>
    before === null ? [] : [{ name: broker.brokerName, text: difference(before, value) }],
  )
  return [...Map.groupBy(known, ({ text }) => text)].map(([text, same]) => {
    const brokers = same.map(({ name }) => name).join(', ')
    const topic = changed[0]!.value.topicName
    return text === ''
      ? `${topic} already exists on ${brokers} and is unchanged`
      : `${topic} already existed on ${brokers}; changed: ${text}`
  })
}

const MEMBERS: readonly (readonly [string, (topic: TopicConfig) => string])[] = [
  ['read queues', ({ readQueueNums }) => String(readQueueNums)],
  ['write queues', ({ writeQueueNums }) => String(writeQueueNums)],
  ['permission', ({ perm }) => formatPerm(perm)],
  ['order', ({ order }) => String(order)],
  ['flags', ({ topicSysFlag }) => String(topicSysFlag)],
  ['attributes', ({ attributes }) => [...attributes].map((one) => one.join('=')).join(',') || '-'],
]

function difference(before: TopicConfig, after: TopicConfig): string {
  return MEMBERS.flatMap(([name, read]) => {
    const [was, is] = [read(before), read(after)]
    return was === is ? [] : [`${name} ${was} → ${is}`]
  }).join(', ')
}

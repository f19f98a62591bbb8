import { TopicConfig } from '@apogee/protocol'
import { remappedByTopics } from '../../operations/topic/key-remapping.ts'
import type { TopicSpec } from '../../operations/topic/topic-change.ts'
import { lossText } from '../../operations/topic/topic-loss.ts'
import { retentionWarnings } from '../../operations/topic/topic-retention.ts'
import { kindOf } from '../../operations/topic/topic-settings.ts'
import { type AdminCommand, type CommandContext, command } from '../command.ts'
import { fileError, readJson } from '../shared/files.ts'
import { listedItems, onceEach, readListed, shareOf, unknownWarnings } from '../shared/listed.ts'
import { BROKER_ADDR, CLUSTER_NAME, perhapsOne, type WhereOptions } from '../shared/options.ts'
import { brokerTable, countOf, numbers } from '../shared/output.ts'

interface Options extends WhereOptions {
  readonly filename: string
}

/** Java: UpdateTopicListSubCommand. Codes 18, 21, 106; 202 for topics that lose something. */
export const updateTopicList: AdminCommand = command<Options>({
  name: 'updateTopicList',
  path: ['topic', 'create-list'],
  summary: 'Create or update the topics listed in a JSON file',
  options: [
    ...perhapsOne('where', BROKER_ADDR, CLUSTER_NAME),
    {
      flags: '-f, --filename <file>',
      key: 'filename',
      help: 'topics as JSON: [{"topicName": "orders", "readQueueNums": 8}], or the output of `export metadata` or `topic list -o json`',
      required: true,
    },
  ],
  examples: [
    'topic create-list -f topics.json',
    'updateTopicList -c DefaultCluster -f topics.json',
  ],
  async loss(context, { filename, ...where }) {
    const targets = await context.admin.cluster.targets(where)
    const { specs } = await readTopicList(context, filename, targets.length)
    return lossText((await context.admin.topics.previewMany(specs, where)).losses)
  },
  async remaps(context, { filename, ...where }) {
    const { admin } = context
    const targets = await admin.cluster.targets(where)
    const { specs } = await readTopicList(context, filename, targets.length)
    return await remappedByTopics(admin, (await admin.topics.previewMany(specs, where)).results)
  },
  async run(context, { filename, ...where }) {
    const targets = await context.admin.cluster.targets(where)
    const { notes, warnings, specs } = await readTopicList(context, filename, targets.length)
    const answers = await context.admin.topics.createMany(specs, where)
    const placed = answers.results.map(({ broker }) => ({ broker, value: specs }))
    warnings.push(...(await retentionWarnings(context.admin.transport, placed)))
    const columns = [numbers('topics', 'TOPICS')]
    return brokerTable(answers, columns, (topics) => ({ topics }), { notes, warnings })
  },
})

/** Names of settings in the output of `topic list -o json` and `topic describe -o json`, where they differ. */
const ALIASES = { topic: 'topicName', readQueues: 'readQueueNums', writeQueues: 'writeQueueNums' }
/** Members of those outputs that are no settings. */
const OTHERS = [
  'address',
  'broker',
  'brokers',
  'clusters',
  'kind',
  'lifetimeHours',
  'mappingDetail',
  'messageType',
  'retentionHours',
]

/** Reads the topics that a file lists. `targets` is the number of brokers that will get them. Throws ADMIN_FILE. */
async function readTopicList(
  context: Pick<CommandContext, 'files'>,
  path: string,
  targets: number,
): Promise<{ specs: TopicSpec[]; notes: string[]; warnings: string[] }> {
  const specs: TopicSpec[] = []
  const unknown: string[] = []
  let internal = 0
  const document = await readJson(context, path)
  for (const { item, place, sharedBy } of listedItems(
    document,
    path,
    ['topicConfigTable'],
    targets,
  )) {
    const listed = readListed(item, place, TopicConfig, { aliases: ALIASES, others: OTHERS })
    const { readQueueNums, topicName = '', writeQueueNums } = listed.given
    if (topicName === '') throw fileError(`${place} has no topicName`)
    unknown.push(...listed.unknown)
    const kind = listed.source.get('kind')
    if (kindOf(topicName) === 'system' || (kind !== undefined && kind !== 'normal')) {
      internal += 1
      continue
    }
    const type = listed.source.get('messageType')
    const typed: [string, string][] = typeof type === 'string' ? [['message.type', type]] : []
    specs.push({
      ...listed.given,
      topicName,
      attributes: new Map([...typed, ...(listed.given.attributes ?? [])]),
      ...(readQueueNums === undefined ? {} : { readQueueNums: shareOf(readQueueNums, sharedBy) }),
      ...(writeQueueNums === undefined
        ? {}
        : { writeQueueNums: shareOf(writeQueueNums, sharedBy) }),
    })
  }
  return {
    specs: onceEach(specs, ({ topicName }) => topicName, path),
    notes: internal > 0 ? [`skipped ${countOf(internal, 'internal topic')} in ${path}`] : [],
    warnings: unknownWarnings(path, unknown),
  }
}

import { shellWord } from '@apogee/base'
import { dlqTopicOf } from '@apogee/protocol'
import { problemsOf, tryEach } from '../../operations/answers.ts'
import { mayHaveMessages, trafficOf } from '../../operations/topic/topic-traffic.ts'
import {
  type AdminCommand,
  type CommandContext,
  type CommandOutput,
  command,
  type Row,
} from '../command.ts'
import { cutWarnings } from '../shared/cut-result.ts'
import { messageRow } from '../shared/message-rows.ts'
import { GROUP_NAME, optional } from '../shared/options.ts'
import { column, numbers, table } from '../shared/output.ts'
import { ALL, FILTER, MAX, type SelectOptions } from './dlq-options.ts'

type Filter = Omit<SelectOptions, 'group'>

const COLUMNS = [
  column('msgId', 'MESSAGE ID'),
  column('originTopic', 'TOPIC'),
  column('tags', 'TAGS'),
  column('keys', 'KEYS'),
  numbers('reconsumeTimes', 'RETRIES'),
  column('storedAtMs', 'DEAD SINCE'),
  numbers('bodyBytes', 'BYTES'),
]

const GROUP_COLUMNS = [
  column('group', 'GROUP'),
  numbers('messages', 'DEAD LETTERS'),
  column('lastDeadAtMs', 'LAST ONE'),
]

/**
 * Codes 105, 29, 30, 31, 11 and GET_RESOLVED_DEAD_LETTERS; without a group also 21, 202. Commits nothing, so consumers are
 * not affected.
 */
export const dlqList: AdminCommand = command<Filter & { readonly group?: string }>({
  name: null,
  path: ['dlq', 'list'],
  summary: "List a group's open dead letters, or the groups that have any",
  options: [
    { ...optional(GROUP_NAME), help: 'consumer group; omit to list the groups with dead letters' },
    ...FILTER,
    { ...MAX, default: 64 },
    ALL,
  ],
  arguments: [{ key: 'group', name: '[group]', help: 'consumer group' }],
  examples: ['dlq list', 'dlq list billing', 'dlq list billing --begin -1d --max 500'],
  run: (context, { group, ...filter }) =>
    group === undefined ? groupsWithDead(context, filter) : lettersOf(context, group, filter),
})

async function lettersOf(
  { admin, signal }: CommandContext,
  group: string,
  filter: Filter,
): Promise<CommandOutput> {
  const selection = await admin.deadLetters.select(group, { ...filter, signal })
  const { count, problems, total } = selection
  const rows: Row[] = []
  for await (const letter of admin.deadLetters.read(selection)) rows.push(messageRow(letter))
  const rest = `--max ${total} shows all`
  const warnings = cutWarnings({ shown: count, total, items: 'dead letters', rest })
  const columns =
    filter.includesResolved === true ? [...COLUMNS, column('state', 'STATE')] : COLUMNS
  return table(columns, rows, { problems, warnings })
}

async function groupsWithDead(
  { admin, signal }: CommandContext,
  filter: Filter,
): Promise<CommandOutput> {
  const topics = await admin.topics.list()
  const traffic = await trafficOf(admin.transport, await admin.cluster.readers({}))
  const dead = await tryEach(
    topics.results.filter(({ kind, topic }) => kind === 'dlq' && mayHaveMessages(traffic, topic)),
    ({ topic }) => topic,
    async ({ topic }) => {
      const group = topic.slice(dlqTopicOf('').length)
      const { results } = await admin.topics.stats(topic)
      const stored = results.reduce(
        (sum, { maxOffset, minOffset }) => sum + maxOffset - minOffset,
        0,
      )
      // Dead letters that may not be read cannot have been resolved either.
      const isReadable = (await admin.offsets.queues(topic)).length > 0
      const { problems, total } = isReadable
        ? await admin.deadLetters.select(group, { ...filter, signal })
        : { problems: [], total: stored }
      const lastDeadAtMs = Math.max(0, ...results.map(({ lastUpdateMs }) => lastUpdateMs))
      return { problems, row: { group, messages: total, lastDeadAtMs } }
    },
  )
  const rows = dead.results.map(({ row }) => row).filter(({ messages }) => messages > 0)
  const [first] = rows
  const note =
    first === undefined
      ? 'No group has dead letters.'
      : `\`apogee dlq list ${shellWord(first.group)}\` shows one group's dead letters.`
  const problems = [...problemsOf(topics, dead), ...dead.results.flatMap((one) => one.problems)]
  return table(GROUP_COLUMNS, rows, { notes: [note], problems })
}

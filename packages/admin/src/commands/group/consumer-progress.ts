import { shellWord } from '@apogee/base'
import type { GroupSummary } from '../../operations/group-operations.ts'
import { versionName } from '../../operations/version-name.ts'
import {
  type AdminCommand,
  type CommandContext,
  type CommandOutput,
  command,
  type Row,
} from '../command.ts'
import { lagNote, partialLagNotes, queueRow } from '../shared/lag-rows.ts'
import { GROUP_ARGUMENT, GROUP_NAME, LMQ_CLUSTER, optional } from '../shared/options.ts'
import { column, numbers, table, wide } from '../shared/output.ts'
import { repeated } from '../shared/repeated.ts'

interface Options {
  readonly group?: string
  readonly topic?: string
  readonly isClientShown?: boolean
}

const QUEUE_COLUMNS = [
  column('topic', 'TOPIC'),
  column('broker', 'BROKER'),
  numbers('queueId', 'QUEUE'),
  numbers('brokerOffset', 'BROKER OFFSET'),
  numbers('consumerOffset', 'CONSUMER OFFSET'),
  numbers('lag', 'LAG'),
  numbers('inflight', 'INFLIGHT'),
  column('lastConsumedAtMs', 'LAST CONSUMED'),
  ...wide(
    numbers('ready', 'READY'),
    numbers('waiting', 'WAITING FOR RETRY'),
    numbers('oldestAgeMs', 'OLDEST MS'),
    column('unknown', 'NOT KNOWN'),
  ),
]
const CLIENT = column('clientId', 'CLIENT')

const GROUP_COLUMNS = [
  column('group', 'GROUP'),
  numbers('members', 'MEMBERS'),
  column('version', 'VERSION'),
  column('type', 'TYPE'),
  column('model', 'MODEL'),
  numbers('consumeTps', 'CONSUMED/S'),
  numbers('lag', 'LAG'),
]

/** Java: ConsumerProgressSubCommand. Codes 106, 208; 203 and 307 with clients; 201, 317, 203 without a group. */
export const consumerProgress: AdminCommand = command<Options>({
  name: 'consumerProgress',
  path: null,
  summary: 'Show the offsets and lag of a consumer group, or of all groups',
  options: [
    { ...optional(GROUP_NAME), help: 'consumer group; defaults to all groups' },
    { flags: '-t, --topicName <topic>', key: 'topic', help: 'only this topic' },
    {
      flags: '-s, --showClientIP <boolean>',
      key: 'isClientShown',
      help: 'show the client that owns each queue',
      type: 'boolean',
    },
    LMQ_CLUSTER,
  ],
  examples: ['consumerProgress -n 10.0.0.1:9876 -g billing -s true', 'consumerProgress'],
  run: async (context, options) =>
    options.group === undefined ? allGroups(context) : lagOutput(context, options.group, options),
})

interface LagOptions {
  readonly group: string
  readonly topic?: string
  readonly isClientShown?: boolean
  readonly watchSeconds?: number
}

/** Codes 106, 208; 203 and 307 with clients. */
export const groupLag: AdminCommand = command<LagOptions>({
  name: null,
  path: ['group', 'lag'],
  summary: 'Show the offsets and lag of a consumer group',
  options: [
    GROUP_NAME,
    { flags: '-t, --topicName <topic>', key: 'topic', help: 'only this topic' },
    { flags: '--clients', key: 'isClientShown', help: 'show the client that owns each queue' },
    {
      flags: '--watch <seconds>',
      key: 'watchSeconds',
      help: 'repeat until interrupted',
      type: 'int',
    },
  ],
  arguments: [GROUP_ARGUMENT],
  examples: ['group lag billing', 'group lag billing --clients --watch 2'],
  run(context, options) {
    const { group, watchSeconds } = options
    if (watchSeconds === undefined) return lagOutput(context, group, options)
    return repeated(context, watchSeconds * 1_000, () => lagOutput(context, group, options))
  },
})

async function lagOutput(
  { admin }: CommandContext,
  group: string,
  { topic, isClientShown = false }: Options,
): Promise<CommandOutput> {
  const lag = await admin.groups.lag(group, { topic, owners: isClientShown })
  const columns = isClientShown ? [...QUEUE_COLUMNS, CLIENT] : [...QUEUE_COLUMNS, ...wide(CLIENT)]
  const isNew = !lag.hasOffsets && lag.problems.length === 0
  const ask = isNew ? `; \`apogee group why ${shellWord(group)}\` queries its consumers` : ''
  const notes = [`consumed per second: ${lag.consumeTps.toFixed(2)}`, lagNote(lag) + ask]
  const details = lag.problems.length === 0 ? { ...lag } : {}
  return table(columns, lag.queues.map(queueRow), { details, notes, problems: lag.problems })
}

async function allGroups({ admin }: CommandContext): Promise<CommandOutput> {
  const { results, problems } = await admin.groups.list({}, { connections: true })
  const shown = results.filter(({ isSystem }) => !isSystem)
  return table(GROUP_COLUMNS, shown.map(groupRow), { notes: partialLagNotes(shown), problems })
}

const TYPES = { CONSUME_ACTIVELY: 'PULL', CONSUME_PASSIVELY: 'PUSH', CONSUME_POP: 'POP' } as const

function groupRow({ group, connections, consumeTps, lag }: GroupSummary): Row {
  const versions = (connections?.clients ?? []).map(({ version }) => version)
  const type = connections?.consumeType ?? null
  return {
    group,
    members: versions.length,
    // The oldest version among the members, because it limits what the group can do.
    version: versions.length === 0 ? null : versionName(Math.min(...versions)),
    type: type === null ? null : TYPES[type],
    model: connections?.messageModel ?? null,
    consumeTps,
    lag,
  }
}

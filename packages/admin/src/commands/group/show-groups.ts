import { type AdminCommand, command } from '../command.ts'
import { partialLagNotes } from '../shared/lag-rows.ts'
import { CLUSTER_NAME, GROUP_ARGUMENT, GROUP_NAME } from '../shared/options.ts'
import { column, countOf, numbers, table, wide } from '../shared/output.ts'
import { GROUP_COLUMNS, groupRow } from './update-sub-group.ts'

interface Options {
  readonly clusterName?: string
  readonly isOnlineShown?: boolean
  readonly isSystemShown?: boolean
}

const COLUMNS = [
  column('group', 'GROUP'),
  numbers('lag', 'LAG'),
  numbers('consumeTps', 'CONSUMED/S'),
  column('consumeEnable', 'ENABLED'),
  column('consumeMessageOrderly', 'ORDERLY'),
  numbers('retryMaxTimes', 'RETRY MAX'),
  column('brokers', 'BROKERS'),
]
const MEMBERS = numbers('members', 'MEMBERS')

/** Code 106 and GET_GROUP_SUMS. At Apache's brokers 201 and 317, and with --online 203 for each group. */
export const groupList: AdminCommand = command<Options>({
  name: null,
  path: ['group', 'list'],
  summary: 'List consumer groups with their lag',
  options: [
    CLUSTER_NAME,
    { flags: '--online', key: 'isOnlineShown', help: 'show the number of connected consumers' },
    { flags: '--system', key: 'isSystemShown', help: 'include system groups' },
  ],
  examples: ['group list', 'group list --online'],
  async run({ admin }, { clusterName, isOnlineShown = false, isSystemShown = false }) {
    const { results, problems } = await admin.groups.list(
      { clusterName },
      { connections: isOnlineShown },
    )
    const shown = results.filter(({ isSystem }) => isSystemShown || !isSystem)
    const rows = shown.map(({ connections, ...rest }) => ({
      ...rest,
      members: connections?.clients.length ?? null,
    }))
    const hidden = results.length - shown.length
    const notes = hidden === 0 ? [] : [`${countOf(hidden, 'system group')} not shown: use --system`]
    notes.push(...partialLagNotes(shown))
    const columns = isOnlineShown ? [...COLUMNS, MEMBERS] : [...COLUMNS, ...wide(MEMBERS)]
    return table(columns, rows, { notes, problems })
  },
})

/** Java: GetConsumerConfigSubCommand. Codes 106, 201. */
export const getConsumerConfig: AdminCommand = command<{ readonly group: string }>({
  name: 'getConsumerConfig',
  path: ['group', 'describe'],
  summary: 'Show the settings of a consumer group on each broker',
  options: [GROUP_NAME],
  arguments: [GROUP_ARGUMENT],
  examples: ['group describe billing', 'getConsumerConfig -n 10.0.0.1:9876 -g billing'],
  async run({ admin }, { group }) {
    const { results, problems } = await admin.groups.describe(group)
    return table(GROUP_COLUMNS, results.map(groupRow), { problems })
  },
})

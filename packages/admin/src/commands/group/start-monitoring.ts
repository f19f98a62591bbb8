import { Collector } from '../../diagnosis/collect.ts'
import { diagnose } from '../../diagnosis/diagnose.ts'
import type { GroupSnapshot } from '../../diagnosis/snapshot.ts'
import { tryEach } from '../../operations/answers.ts'
import {
  type AdminCommand,
  type CommandContext,
  type CommandOutput,
  command,
  type Row,
} from '../command.ts'
import { column, numbers, table } from '../shared/output.ts'
import { repeated } from '../shared/repeated.ts'

interface Options {
  readonly intervalSeconds: number
}

/** Each group takes about ten requests in each round. */
const GROUPS_MAX = 1000

const COLUMNS = [
  column('group', 'GROUP'),
  numbers('lag', 'LAG'),
  numbers('members', 'MEMBERS'),
  column('severity', 'SEVERITY'),
  column('code', 'CAUSE'),
  column('message', 'WHAT'),
]

/** Java: StartMonitoringSubCommand, which looks once a minute. Codes of `group list` and `group why`. */
export const startMonitoring: AdminCommand = command<Options>({
  name: 'startMonitoring',
  path: ['group', 'monitor'],
  summary: 'Check every consumer group repeatedly, and report its problems',
  options: [
    {
      flags: '--interval <seconds>',
      key: 'intervalSeconds',
      help: 'time between checks',
      type: 'int',
      default: 60,
    },
  ],
  examples: ['group monitor --interval 30'],
  run(context, { intervalSeconds }) {
    const before = new Map<string, GroupSnapshot>()
    return repeated(context, intervalSeconds * 1_000, () => sampleGroups(context, before))
  },
})

/** Compares each group with its snapshot from the last round. A group that is new has no findings yet. */
async function sampleGroups(
  { admin, transport, progress }: CommandContext,
  before: Map<string, GroupSnapshot>,
): Promise<CommandOutput> {
  const groups = await admin.groups.list()
  const all = groups.results.filter(({ isSystem }) => !isSystem)
  const byLag = all.toSorted((a, b) => (b.lag ?? 0) - (a.lag ?? 0))
  const checked = new Set(byLag.slice(0, GROUPS_MAX).map(({ group }) => group))
  const names = all.map(({ group }) => group).filter((group) => checked.has(group))
  for (const group of before.keys()) if (!checked.has(group)) before.delete(group)
  progress?.(`checking ${names.length} groups`)
  const collector = new Collector(transport)
  const sampled = await tryEach(
    names,
    (group) => group,
    async (group) => ({ group, later: await collector.snapshot(group) }),
  )
  const rows = sampled.results.flatMap(({ group, later }): Row[] => {
    const first = before.get(group)
    before.set(group, later)
    const lag = later.totals?.unknown.length === 0 ? later.totals.totalLag : null
    const state = { group, lag, members: later.clients.length }
    const findings = first === undefined ? [] : diagnose(first, later)
    if (findings.length === 0) return [{ ...state, severity: null, code: null, message: null }]
    return findings.map(({ severity, code, message }) => ({ ...state, severity, code, message }))
  })
  const warning = `checked only the ${GROUPS_MAX} groups with the most lag, of ${all.length}; \`apogee group why\` checks any group`
  const warnings = all.length > GROUPS_MAX ? [warning] : []
  return table(COLUMNS, rows, { problems: [...groups.problems, ...sampled.problems], warnings })
}

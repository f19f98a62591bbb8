import { AdminError, AdminErrorCode } from '../../admin-error.ts'
import { distinct } from '../../operations/access/missed-servers.ts'
import { inParallel, type Problem, problemOf } from '../../operations/answers.ts'
import type { BrokerTarget, Where } from '../../operations/where.ts'
import { secretsOf } from '../access/access-options.ts'
import { type AdminCommand, type CommandContext, command, type TableOutput } from '../command.ts'
import { documentsOf, fileError, readText } from '../shared/files.ts'
import {
  BROKER_ADDR,
  CLUSTER_NAME,
  DRY_RUN,
  perhapsOne,
  type WhereOptions,
} from '../shared/options.ts'
import { column, countOf, type Extras, table } from '../shared/output.ts'
import { BrokerNames } from './broker-names.ts'
import { readMetadata } from './file-forms.ts'
import { Member } from './members.ts'
import { type BrokerTables, type Metadata, nameOf, readOrderConfs, readTables } from './metadata.ts'
import { type Change, merged, type Plan } from './plan.ts'
import { planGroups, planOrderConf, planTopics } from './plan-tables.ts'
import { planUsers } from './plan-users.ts'

interface Options extends WhereOptions {
  readonly file: string
  readonly dryRun?: boolean
  readonly renameBroker?: readonly string[]
  readonly generatePasswords?: boolean
  readonly withoutUsers?: boolean
}

/** A plan, and the lines for people that its steps add while they are sent. */
type Planned = Plan & { readonly notes: string[] }

/** The plan that was shown for a call, so that exactly the confirmed changes are sent. */
const previewed = new WeakMap<Options, Planned>()

/** Reads with the codes of `metadata export`, and sends 18, 225, 401, 100, 3001, 3007 and 3002 for what differs. */
export const metadataApply: AdminCommand = command<Options>({
  name: null,
  path: ['metadata', 'apply'],
  summary: 'Create and update topics, groups and users from a file, without deleting anything',
  options: [
    ...perhapsOne('where', BROKER_ADDR, CLUSTER_NAME),
    DRY_RUN,
    {
      flags: '--rename-broker <old=new>',
      key: 'renameBroker',
      help: 'map a broker name in the file to a broker in this cluster; may be repeated',
      type: 'list',
      repeatable: true,
    },
    {
      flags: '--generate-passwords',
      key: 'generatePasswords',
      help: 'generate a password for each new user that has none, and show it once',
    },
    { flags: '--without-users', key: 'withoutUsers', help: 'apply only topics and groups' },
  ],
  arguments: [
    { key: 'file', name: '<file>', help: 'YAML in the `metadata export` format', required: true },
  ],
  examples: [
    'metadata apply cluster.yml --dry-run',
    'metadata apply cluster.yml --rename-broker broker-a=RaftNode00 --generate-passwords',
  ],
  async loss(context, options) {
    if (options.dryRun === true) return null
    const plan = await planOf(context, options)
    previewed.set(options, plan)
    if (plan.steps.length === 0) return null
    await context.preview?.(previewOf(plan, {}))
    return [`${countOf(changesOf(plan).length, 'change')} will be made.`, ...plan.losses].join(' ')
  },
  async remaps(context, options) {
    const plan = previewed.get(options) ?? (await planOf(context, options))
    previewed.set(options, plan)
    return (await plan.remaps?.()) ?? []
  },
  async run(context, options) {
    const plan = previewed.get(options) ?? (await planOf(context, options))
    previewed.delete(options)
    // A previewed plan is not read again, but its result must name the brokers that it skips.
    await mastersOf(context, options)
    const { left, losses: warnings, notes } = plan
    if (plan.steps.length === 0)
      return previewOf(plan, { notes: [`Nothing to change.${leftText(left)}`] })
    if (options.dryRun === true) {
      const note = `${countOf(changesOf(plan).length, 'change')} would be made without --dry-run.`
      return previewOf(plan, { notes: [`${note}${leftText(left)}`], warnings })
    }
    const { made, problems } = await carryOut(context, plan)
    const rest = problems.length === 0 ? '' : ' Run the same command again to apply the rest.'
    notes.push(`${countOf(made.length, 'change')} made.${rest}${leftText(left)}`)
    notes.push(...passwordLines(made))
    return tableOf([...made, ...merged(left)], { notes, warnings, problems })
  },
})

/** Reads the file and the cluster. Every mistake of the file is found here, before anything is sent. */
async function planOf(context: CommandContext, options: Options): Promise<Planned> {
  const { brokerAddr, clusterName, file, generatePasswords = false, withoutUsers } = options
  const { admin } = context
  const where = { brokerAddr, clusterName }
  const document = await documentsOf(context).parse(await readText(context, file), file)
  const resolve = (reference: string): string =>
    secretsOf(context).resolve?.(reference) ?? reference
  const metadata = readMetadata(new Member(document, file), withoutUsers === true ? null : resolve)
  const tables = await inParallel(await mastersOf(context, where), (one) => readTables(admin, one))
  const registered = [...(await admin.cluster.brokers()), ...tables.map(({ broker }) => broker)]
  const names = new BrokerNames(registered.map(nameOf), options.renameBroker ?? [])
  checkModes(metadata, tables)
  const notes: string[] = []
  const orderConfs = await readOrderConfs(admin)
  const hasOrderConf = (topic: string): boolean =>
    [metadata.orderConf, ...orderConfs].some((one) => one.has(topic))
  const plans = [
    await planTopics(admin, tables, (broker) => names.on(broker, metadata.topics), hasOrderConf),
    ...tables.map((one) => {
      const topics = names.on(nameOf(one.broker), metadata.topics)
      const groups = names.on(nameOf(one.broker), metadata.groups)
      return planGroups(admin, one, groups, (topic) => topics.has(topic) || one.topics.has(topic))
    }),
    planOrderConf(admin, metadata, orderConfs, names),
  ]
  if (withoutUsers !== true) {
    plans.push(await planUsers(context, metadata.users, { where, generatePasswords, notes }))
  }
  return {
    steps: plans.flatMap(({ steps }) => steps),
    left: plans.flatMap(({ left }) => left),
    losses: plans.flatMap(({ losses }) => losses),
    remaps: async () =>
      (await inParallel(plans, async (one) => (await one.remaps?.()) ?? [])).flat(),
    notes,
  }
}

async function mastersOf({ admin }: CommandContext, where: Where): Promise<BrokerTarget[]> {
  const brokers = await admin.cluster.readers(where)
  const slave = brokers.find(({ brokerId }) => brokerId !== 0)
  if (slave === undefined) return brokers
  const message = `nothing was changed: ${slave.address} is a slave of ${slave.brokerName}, and changes need the master`
  const hint = 'retry when the master is back up, or specify another broker with -b'
  throw new AdminError(AdminErrorCode.BROKER_NOT_FOUND, message, { hint, retriable: true })
}

/** A consume mode is set only where its topic is, so a misspelt topic would have no effect anywhere. */
function checkModes({ groups, topics }: Metadata, tables: readonly BrokerTables[]): void {
  for (const { entry, place } of [...groups.values()].flat()) {
    for (const topic of entry.consumeModes.keys()) {
      if (topics.has(topic) || tables.some((one) => one.topics.has(topic))) continue
      throw fileError(`${place}.consumeModes: topic ${topic} is not in the file or on any broker`)
    }
  }
}

/** Sends the steps in their order, and ends at the first that fails, since later ones may rely on it. */
async function carryOut(
  { progress }: CommandContext,
  { steps }: Plan,
): Promise<{ made: Change[]; problems: Problem[] }> {
  const made: Change[] = []
  const missed: Problem[] = []
  for (const [index, step] of steps.entries()) {
    progress?.(`step ${index + 1} of ${steps.length}`)
    try {
      await step.send(missed)
    } catch (error) {
      if (index === 0) throw error
      return { made: merged(made), problems: [...distinct(missed), problemOf(step.target, error)] }
    }
    made.push(...step.changes)
  }
  return { made: merged(made), problems: distinct(missed) }
}

function changesOf({ steps }: Plan): Change[] {
  return merged(steps.flatMap(({ changes }) => changes))
}

/** A preview shows no generated password, because none of them is valid yet. */
function previewOf(plan: Planned, extras: Extras): TableOutput {
  const changes = changesOf(plan).map(({ action, brokers, details, kind, name }) => ({
    action,
    kind,
    name,
    brokers,
    details,
  }))
  const notes = [...plan.notes, ...(extras.notes ?? [])]
  return tableOf([...changes, ...merged(plan.left)], { ...extras, notes })
}

function tableOf(changes: readonly Change[], extras: Extras): TableOutput {
  const columns = [
    column('name', 'NAME'),
    column('kind', 'KIND'),
    column('action', 'ACTION'),
    column('brokers', 'BROKERS'),
    column('details', 'DETAILS', { wraps: true }),
  ]
  return table(
    columns,
    changes.map((change) => ({ ...change })),
    extras,
  )
}

function leftText(left: readonly Change[]): string {
  const count = merged(left).length
  return count === 0
    ? ''
    : ` Not in the file, and not deleted: ${countOf(count, 'item')} (action: leave).`
}

/** Generated passwords stand below the table, because a narrow terminal shortens its columns. */
function passwordLines(made: readonly Change[]): string[] {
  const lines = made.flatMap(({ name, password }) =>
    password === undefined ? [] : `  ${name}  ${password}`,
  )
  return lines.length === 0 ? [] : ['These passwords are shown only once:', ...lines]
}

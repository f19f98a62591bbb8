import { SubscriptionGroupConfig } from '@apogee/protocol'
import type { GroupSpec } from '../../operations/group-settings.ts'
import { type AdminCommand, type CommandContext, command } from '../command.ts'
import { fileError, readJson } from '../shared/files.ts'
import { listedItems, onceEach, readListed, shareOf, unknownWarnings } from '../shared/listed.ts'
import { BROKER_ADDR, CLUSTER_NAME, perhapsOne, type WhereOptions } from '../shared/options.ts'
import { brokerTable, numbers } from '../shared/output.ts'

interface Options extends WhereOptions {
  readonly filename: string
}

/** Java: UpdateSubGroupListSubCommand. Codes 225, 201, 106. */
export const updateSubGroupList: AdminCommand = command<Options>({
  name: 'updateSubGroupList',
  path: ['group', 'create-list'],
  summary: 'Create or update the groups listed in a JSON file',
  options: [
    ...perhapsOne('where', BROKER_ADDR, CLUSTER_NAME),
    {
      flags: '-f, --filename <file>',
      key: 'filename',
      help: 'groups as JSON: [{"groupName": "billing", "retryMaxTimes": 5}], or the output of `export metadata`',
      required: true,
    },
  ],
  examples: [
    'group create-list -f groups.json',
    'updateSubGroupList -c DefaultCluster -f groups.json',
  ],
  async run(context, { filename, ...where }) {
    const targets = await context.admin.cluster.targets(where)
    const { warnings, specs } = await readGroupList(context, filename, targets.length)
    const answers = await context.admin.groups.createMany(specs, where)
    const columns = [numbers('groups', 'GROUPS')]
    return brokerTable(answers, columns, (groups) => ({ groups }), { warnings })
  },
})

/** Names of settings in the output of `group list -o json`, where they differ. */
const ALIASES = { group: 'groupName' }
/** Members of that output, and of `group describe -o json`, that are no settings. */
const OTHERS = ['address', 'broker', 'brokers', 'isSystem', 'lag', 'consumeTps', 'members']

/** Reads the groups that a file lists. `targets` is the number of brokers that will get them. Throws ADMIN_FILE. */
async function readGroupList(
  context: Pick<CommandContext, 'files'>,
  path: string,
  targets: number,
): Promise<{ specs: GroupSpec[]; warnings: string[] }> {
  const unknown: string[] = []
  const document = await readJson(context, path)
  const items = listedItems(document, path, ['subscriptionGroupTable'], targets)
  const specs = items.map(({ item, place, sharedBy }): GroupSpec => {
    const names = { aliases: ALIASES, others: OTHERS }
    const { given, unknown: more } = readListed(item, place, SubscriptionGroupConfig, names)
    const { groupName = '', retryQueueNums } = given
    if (groupName === '') throw fileError(`${place} has no groupName`)
    unknown.push(...more)
    if (retryQueueNums === undefined) return { ...given, groupName }
    return { ...given, groupName, retryQueueNums: shareOf(retryQueueNums, sharedBy) }
  })
  return {
    specs: onceEach(specs, ({ groupName }) => groupName, path),
    warnings: unknownWarnings(path, unknown),
  }
}

import { type AdminCommand, command } from '../command.ts'
import { absentMasters } from '../shared/absent-masters.ts'
import {
  BROKER_ADDR,
  CLUSTER_NAME,
  GROUP_ARGUMENT,
  GROUP_NAME,
  placeText,
  type WhereOptions,
} from '../shared/options.ts'
import { brokerResults } from '../shared/output.ts'

interface Options extends WhereOptions {
  readonly group: string
  readonly removeOffset?: boolean
}

/** Java: DeleteSubscriptionGroupCommand. Codes 207, 215, 216, 201, 106. */
export const deleteSubGroup: AdminCommand = command<Options>({
  name: 'deleteSubGroup',
  path: ['group', 'delete'],
  summary: 'Delete a consumer group with its retry and dead-letter topics',
  options: [
    BROKER_ADDR,
    CLUSTER_NAME,
    GROUP_NAME,
    {
      flags: '-r, --removeOffset <boolean>',
      key: 'removeOffset',
      help: 'its offsets too: a group of this name then starts without offsets',
      type: 'boolean',
    },
  ],
  arguments: [GROUP_ARGUMENT],
  examples: ['group delete billing', 'deleteSubGroup -c DefaultCluster -g billing -r true'],
  damage({ group, removeOffset, ...where }) {
    const offsets = removeOffset === true ? ' and how far it is in every topic' : ''
    return `The settings of ${group}, its messages in retry and dead-letter topics${offsets} are lost ${placeText(where)}.`
  },
  async run(context, { group, removeOffset = false, ...where }) {
    const deleted = await context.admin.groups.delete(group, where, { removeOffset })
    return brokerResults(deleted, 'deleted', await absentMasters(context, where))
  },
})

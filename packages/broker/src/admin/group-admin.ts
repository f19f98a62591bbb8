import { forEachSteps, lazyMap } from '@apogee/base'
import type { Clock } from '@apogee/env'
import {
  DeleteSubscriptionGroupRequestHeader,
  encodeBody,
  encodeBodySteps,
  GetAllSubscriptionGroupRequestHeader,
  GetSubscriptionGroupConfigRequestHeader,
  GroupDeletions,
  GroupForbidden,
  HeartbeatRequestHeader,
  RequestCode,
  ResponseCode,
  SubscriptionGroupConfig,
  SubscriptionGroupList,
  SubscriptionGroupWrapper,
  UpdateGroupForbiddenRequestHeader,
  validateGroup,
} from '@apogee/protocol'
import {
  Action,
  type Answer,
  CLUSTER_GET,
  type Handler,
  handler,
  needs,
  refuse,
  success,
} from '@apogee/remoting'
import { AT_MASTER } from '../config/at-master.ts'
import type { Role } from '../config/role.ts'
import { TO_CREATE_GROUP, TO_CREATE_GROUPS, TO_DELETE_GROUPS } from '../rights/request-needs.ts'
import type { Fences } from '../subscription/fences.ts'
import { subscriptionGroup } from '../subscription/subscription-group-config.ts'
import {
  FORBIDDEN_READ_INDEX,
  type SubscriptionGroupManager,
} from '../subscription/subscription-group-manager.ts'
import { bodyOf, whenSaved } from './admin-common.ts'
import { deleteList } from './delete-list.ts'
import { type DeleteGroupDeps, deleteGroup } from './fence/delete-group.ts'
import { type PageRequest, type TableFormat, TableSnapshots } from './table-snapshots.ts'

export interface GroupAdminDeps extends DeleteGroupDeps {
  role: Role
  clock: Clock
  groups: SubscriptionGroupManager
  fences: Fences
}

/**
 * UPDATE_AND_CREATE_SUBSCRIPTIONGROUP (200), …_LIST (225), GET_ALL_SUBSCRIPTIONGROUP_CONFIG (201),
 * DELETE_SUBSCRIPTIONGROUP (207), GET_SUBSCRIPTIONGROUP_CONFIG (352), UPDATE_AND_GET_GROUP_FORBIDDEN (353); Java:
 * AdminBrokerProcessor. A change is answered when it is on disk.
 */
export function groupAdminHandlers(deps: GroupAdminDeps): Handler[] {
  const snapshots = new TableSnapshots(deps.groups, groupFormat(deps.groups), deps)
  return [
    handler({
      code: RequestCode.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP,
      lane: 'admin',
      access: TO_CREATE_GROUP,
      masterOnly: AT_MASTER.tables,
      header: HeartbeatRequestHeader,
      handle: ({ body }) => {
        const group = bodyOf(SubscriptionGroupConfig, body)
        return 'refusal' in group ? group.refusal : update(deps, [group.value])
      },
    }),
    handler({
      code: RequestCode.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP_LIST,
      lane: 'admin',
      access: TO_CREATE_GROUPS,
      masterOnly: AT_MASTER.tables,
      header: HeartbeatRequestHeader,
      handle: ({ body }) => {
        const list = bodyOf(SubscriptionGroupList, body)
        return 'refusal' in list ? list.refusal : update(deps, list.value.groupConfigList)
      },
    }),
    handler({
      code: RequestCode.GET_ALL_SUBSCRIPTIONGROUP_CONFIG,
      lane: 'admin',
      access: CLUSTER_GET,
      polledBySlaves: true,
      header: GetAllSubscriptionGroupRequestHeader,
      handle: (request) => snapshots.answer(request, pageOf(request.header)),
    }),
    handler({
      code: RequestCode.DELETE_SUBSCRIPTIONGROUP,
      lane: 'admin',
      access: [needs.group(Action.Delete, 'groupName')],
      masterOnly: AT_MASTER.tables,
      header: DeleteSubscriptionGroupRequestHeader,
      handle: ({ header }) => deleteGroup(deps, header.groupName, header.cleanOffset),
    }),
    handler({
      code: RequestCode.DELETE_SUBSCRIPTION_GROUP_LIST,
      lane: 'admin',
      access: TO_DELETE_GROUPS,
      masterOnly: AT_MASTER.tables,
      header: HeartbeatRequestHeader,
      handle: ({ body }) => deleteGroups(deps, body),
    }),
    handler({
      code: RequestCode.GET_SUBSCRIPTIONGROUP_CONFIG,
      lane: 'admin',
      access: [needs.group(Action.Get, 'group')],
      header: GetSubscriptionGroupConfigRequestHeader,
      handle: ({ header }) => {
        const group = configOf(deps, header.group)
        if (group !== undefined) return success(encodeBody(SubscriptionGroupConfig, group))
        return refuse(ResponseCode.SUBSCRIPTION_GROUP_NOT_EXIST, 'No group in this broker')
      },
    }),
    handler({
      code: RequestCode.UPDATE_AND_GET_GROUP_FORBIDDEN,
      lane: 'admin',
      access: [needs.topic(Action.Update, 'topic'), needs.group(Action.Update, 'group')],
      masterOnly: AT_MASTER.tables,
      header: UpdateGroupForbiddenRequestHeader,
      handle: ({ header }) => forbid(deps, header),
    }),
  ]
}

function deleteGroups(deps: GroupAdminDeps, body: Buffer): Answer | Promise<Answer> {
  const list = bodyOf(GroupDeletions, body)
  if ('refusal' in list) return list.refusal
  const { cleanOffset, groupNameList } = list.value
  return deleteList(deps, groupNameList, (group) => deleteGroup(deps, group, cleanOffset))
}

/** Proxies repeat this question by themselves, so it does not create a group again that was deleted. */
function configOf(
  { config, fences, groups }: GroupAdminDeps,
  group: string,
): SubscriptionGroupConfig | undefined {
  if (fences.deletedAt(group) < 0) return groups.find(group)
  const { autoCreateSubscriptionGroup } = config.values
  return (
    groups.select(group) ?? (autoCreateSubscriptionGroup ? subscriptionGroup(group) : undefined)
  )
}

function forbid(
  deps: GroupAdminDeps,
  header: UpdateGroupForbiddenRequestHeader,
): Answer | Promise<Answer> {
  const { group, topic, readable } = header
  if (
    readable !== null &&
    !deps.groups.setForbidden(group, topic, FORBIDDEN_READ_INDEX, !readable)
  ) {
    return refuse(
      ResponseCode.SYSTEM_ERROR,
      'groupsMax reached: no more forbidden entries can be added',
    )
  }
  const isForbidden = deps.groups.isForbidden(group, topic, FORBIDDEN_READ_INDEX)
  const body = encodeBody(GroupForbidden, { group, topic, readable: !isForbidden })
  return whenSaved([deps.files.groups], success(body))
}

function update(
  deps: GroupAdminDeps,
  configs: readonly SubscriptionGroupConfig[],
): Answer | Promise<Answer> {
  for (const { groupName, retryQueueNums, retryMaxTimes } of configs) {
    const illegal = validateGroup(groupName)
    if (illegal !== null) return refuse(ResponseCode.INVALID_PARAMETER, illegal.detail)
    if (retryQueueNums < 0 || retryMaxTimes < -1) {
      const remark = `group ${groupName}: retryQueueNums and retryMaxTimes must not be negative, except retryMaxTimes -1 for no limit`
      return refuse(ResponseCode.INVALID_PARAMETER, remark)
    }
  }
  const problem = deps.groups.update(configs)
  if (problem === null) return whenSaved([deps.files.groups], success())
  const isLimit = problem.code === 'GROUPS_MAX'
  const code = isLimit ? ResponseCode.SYSTEM_ERROR : ResponseCode.INVALID_PARAMETER
  return refuse(code, problem.detail)
}

function pageOf(header: GetAllSubscriptionGroupRequestHeader): PageRequest {
  return { dataVersion: header.dataVersion, first: header.groupSeq, max: header.maxGroupNum }
}

function groupFormat(groups: SubscriptionGroupManager): TableFormat<SubscriptionGroupConfig> {
  return {
    totalField: 'totalGroupNum',
    *encode(rows, dataVersion) {
      const forbiddenTable = new Map<string, ReadonlyMap<string, number>>()
      yield* forEachSteps(rows, ({ groupName }) => {
        const bits = groups.allForbidden().get(groupName)
        if (bits !== undefined) forbiddenTable.set(groupName, bits)
      })
      const subscriptionGroupTable = lazyMap(rows, (group) => [group.groupName, group] as const)
      const body = { subscriptionGroupTable, forbiddenTable, dataVersion }
      return yield* encodeBodySteps(SubscriptionGroupWrapper, body)
    },
  }
}

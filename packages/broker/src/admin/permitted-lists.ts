import { lazyMap } from '@apogee/base'
import { ApogeeRequestCode, encodeBodySteps, Permitted } from '@apogee/protocol'
import { Action, type Caller, type Handler, handler, success } from '@apogee/remoting'
import type { GroupAdminDeps } from './group-admin.ts'
import { Listings } from './listings.ts'

type Deps = Pick<GroupAdminDeps, 'clock' | 'config' | 'groups' | 'topics'>
type Topic = Permitted['topics'][number]
type Group = Permitted['groups'][number]

const TOPIC_USES = [Action.Get, Action.Sub, Action.Pub]

/** LIST_PERMITTED: the topics or groups of a user that may not list them all. */
export function permittedListHandler(deps: Deps): Handler {
  const topicListings = new Listings<Topic>(deps.clock)
  const groupListings = new Listings<Group>(deps.clock)
  return handler({
    code: ApogeeRequestCode.LIST_PERMITTED,
    lane: 'admin',
    access: 'user',
    header: { resourceType: 'string' },
    handle(request) {
      const { caller, header } = request
      if (caller.may('Cluster', deps.config.values.brokerClusterName, Action.Get)) return success()
      if (header.resourceType === 'Group') {
        return groupListings.answer(request, {
          rows: () => listedGroups(deps, caller),
          bytesOf: ({ groupName }) => 300 + groupName.length,
          encode: (groups) => encodeBodySteps(Permitted, { topics: [], groups }),
        })
      }
      const mayUse = ({ topicName }: Topic): boolean =>
        TOPIC_USES.some((action) => caller.may('Topic', topicName, action))
      const all = header.resourceType === 'Topic' ? deps.topics.all() : []
      return topicListings.answer(request, {
        rows: () => lazyMap(all, (topic) => (mayUse(topic) ? topic : null)),
        bytesOf: ({ topicName }) => 120 + topicName.length,
        encode: (topics) => encodeBodySteps(Permitted, { topics, groups: [] }),
      })
    },
  })
}

/** Yields the groups that the caller may see in a list, and null for each other group. */
export function listedGroups(
  { config, groups }: Omit<Deps, 'topics'>,
  caller: Caller,
): Generator<Group | null> {
  const seesAll = caller.may('Cluster', config.values.brokerClusterName, Action.Get)
  return lazyMap(groups.all(), (group) =>
    seesAll || caller.may('Group', group.groupName, Action.Get) ? group : null,
  )
}

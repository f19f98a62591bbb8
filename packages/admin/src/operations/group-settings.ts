import { defaultGroup, isSystemGroup, type SubscriptionGroupConfig } from '@apogee/protocol'

/** The settings for a group. A setting that is left out stays as it is, or gets RocketMQ's default in a new group. */
export type GroupSettings = Partial<Omit<SubscriptionGroupConfig, 'groupName'>>

/** The name of a group and the settings for it. */
export type GroupSpec = Readonly<GroupSettings> & Pick<SubscriptionGroupConfig, 'groupName'>

/**
 * Returns the configuration to send to a broker. It has only the attributes to change: those that the broker already has
 * must not be sent back.
 */
export function changedGroup(
  known: SubscriptionGroupConfig | null,
  spec: GroupSpec,
): SubscriptionGroupConfig {
  const given = Object.entries(spec).filter(([, value]) => value !== undefined)
  const kept = { ...(known ?? defaultGroup(spec.groupName)), attributes: new Map<string, string>() }
  return { ...kept, ...Object.fromEntries(given) }
}

/** Groups that brokers make for RocketMQ's own clients and tools. */
const SYSTEM_GROUPS: ReadonlySet<string> = new Set([
  'TOOLS_CONSUMER',
  'FILTERSRV_CONSUMER',
  'SELF_TEST_C_GROUP',
  'CID_ONS-HTTP-PROXY',
  'CID_ONSAPI_PULL',
  'CID_ONSAPI_PERMISSION',
  'CID_ONSAPI_OWNER',
])

/** Whether brokers make this group by themselves. */
export function isBuiltInGroup(group: string): boolean {
  return isSystemGroup(group) || SYSTEM_GROUPS.has(group)
}

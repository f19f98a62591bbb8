import {
  defaultGroup,
  type SubscriptionGroupConfig as SubscriptionGroupBody,
} from '@apogee/protocol'

/** A consumer group as this broker keeps it. Never changed in place: a new setting makes a new object. */
export type SubscriptionGroupConfig = Readonly<SubscriptionGroupBody>

/** Returns a group with `settings`, and with Apache's defaults for all others. */
export function subscriptionGroup(
  groupName: string,
  settings: Partial<SubscriptionGroupConfig> = {},
): SubscriptionGroupConfig {
  return { ...defaultGroup(groupName), ...settings, groupName }
}

export function isSameGroup(
  group: SubscriptionGroupConfig,
  other: SubscriptionGroupConfig | undefined,
): boolean {
  if (other === undefined) return false
  return (Object.keys(group) as (keyof SubscriptionGroupConfig)[]).every(
    (field) => group[field] === other[field] || textOf(group[field]) === textOf(other[field]),
  )
}

function textOf(value: unknown): string {
  return JSON.stringify(value instanceof Map ? [...value] : value)
}

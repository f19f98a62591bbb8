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

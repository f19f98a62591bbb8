import type { SubscriptionGroupConfig } from '@apogee/protocol'

/** The settings for a group. A setting that is left out stays as it is, or gets RocketMQ's default in a new group. */
export type GroupSettings = Partial<Omit<SubscriptionGroupConfig, 'groupName'>>

/** The name of a group and the settings for it. */
export type GroupSpec = Readonly<GroupSettings> & Pick<SubscriptionGroupConfig, 'groupName'>

const RETRY_QUEUES = 1
const RETRY_MAX_TIMES = 16
const CONSUME_TIMEOUT_MINUTES = 15

/**
 * Returns the configuration to send to a broker. It has only the attributes to change: those that the broker already has
 * must not be sent back.
 */
export function changedGroup(
  known: SubscriptionGroupConfig | null,
  spec: GroupSpec,
): SubscriptionGroupConfig {
  const given = Object.entries(spec).filter(([, value]) => value !== undefined)
  const kept = { ...(known ?? defaultsOf(spec.groupName)), attributes: new Map<string, string>() }
  return { ...kept, ...Object.fromEntries(given) }
}

export function defaultsOf(groupName: string): SubscriptionGroupConfig {
  return {
    groupName,
    consumeEnable: true,
    consumeFromMinEnable: true,
    consumeBroadcastEnable: true,
    consumeMessageOrderly: false,
    retryQueueNums: RETRY_QUEUES,
    retryMaxTimes: RETRY_MAX_TIMES,
    groupRetryPolicy: {
      type: 'CUSTOMIZED',
      exponentialRetryPolicy: null,
      customizedRetryPolicy: null,
    },
    brokerId: 0,
    whichBrokerWhenConsumeSlowly: 1,
    notifyConsumerIdsChangedEnable: true,
    groupSysFlag: 0,
    consumeTimeoutMinute: CONSUME_TIMEOUT_MINUTES,
    subscriptionDataSet: null,
    attributes: new Map(),
  }
}

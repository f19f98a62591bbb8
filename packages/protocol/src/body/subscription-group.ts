import {
  type BodyCodec,
  bool,
  int,
  list,
  long,
  mapOf,
  name,
  nullable,
  record,
  text,
} from './codec.ts'
import { DataVersion } from './topic-config.ts'

/** Retry delays that grow by a constant factor, in milliseconds. */
export interface ExponentialRetryPolicy {
  initial: number
  max: number
  multiplier: number
}
export const ExponentialRetryPolicy: BodyCodec<ExponentialRetryPolicy> =
  record<ExponentialRetryPolicy>({
    initial: long(5_000),
    max: long(7_200_000),
    multiplier: long(2),
  })

/** A list of retry delays, in milliseconds. */
export interface CustomizedRetryPolicy {
  next: number[]
}
export const CustomizedRetryPolicy: BodyCodec<CustomizedRetryPolicy> =
  record<CustomizedRetryPolicy>({ next: list(long()) })

export type GroupRetryPolicyType = 'EXPONENTIAL' | 'CUSTOMIZED'
const POLICY_TYPES: readonly GroupRetryPolicyType[] = ['EXPONENTIAL', 'CUSTOMIZED']

/** Java: GroupRetryPolicy. A group without its own policy uses the delay levels. */
export interface GroupRetryPolicy {
  type: GroupRetryPolicyType
  exponentialRetryPolicy: ExponentialRetryPolicy | null
  customizedRetryPolicy: CustomizedRetryPolicy | null
}
export const GroupRetryPolicy: BodyCodec<GroupRetryPolicy> = record<GroupRetryPolicy>({
  type: name(POLICY_TYPES, 'CUSTOMIZED'),
  exponentialRetryPolicy: nullable(ExponentialRetryPolicy),
  customizedRetryPolicy: nullable(CustomizedRetryPolicy),
})

/** Java: SimpleSubscriptionData. */
export interface SimpleSubscriptionData {
  topic: string
  expressionType: string
  expression: string
  version: number
}
export const SimpleSubscriptionData: BodyCodec<SimpleSubscriptionData> =
  record<SimpleSubscriptionData>({
    topic: text(),
    expressionType: text(),
    expression: text(),
    version: long(),
  })

/** UPDATE_AND_CREATE_SUBSCRIPTIONGROUP (200), GET_SUBSCRIPTIONGROUP_CONFIG (352). */
export interface SubscriptionGroupConfig {
  groupName: string
  consumeEnable: boolean
  consumeFromMinEnable: boolean
  consumeBroadcastEnable: boolean
  consumeMessageOrderly: boolean
  retryQueueNums: number
  retryMaxTimes: number
  groupRetryPolicy: GroupRetryPolicy
  brokerId: number
  whichBrokerWhenConsumeSlowly: number
  notifyConsumerIdsChangedEnable: boolean
  groupSysFlag: number
  consumeTimeoutMinute: number
  subscriptionDataSet: SimpleSubscriptionData[] | null
  attributes: Map<string, string>
}
export const SubscriptionGroupConfig: BodyCodec<SubscriptionGroupConfig> =
  record<SubscriptionGroupConfig>({
    groupName: text(),
    consumeEnable: bool(true),
    consumeFromMinEnable: bool(true),
    consumeBroadcastEnable: bool(true),
    consumeMessageOrderly: bool(false),
    retryQueueNums: int(1),
    retryMaxTimes: int(16),
    groupRetryPolicy: GroupRetryPolicy,
    brokerId: long(0),
    whichBrokerWhenConsumeSlowly: long(1),
    notifyConsumerIdsChangedEnable: bool(true),
    groupSysFlag: int(0),
    consumeTimeoutMinute: int(15),
    subscriptionDataSet: nullable(list(SimpleSubscriptionData)),
    attributes: mapOf(text()),
  })

/** Returns a group with Apache's default settings. */
export function defaultGroup(groupName: string): SubscriptionGroupConfig {
  const defaults = SubscriptionGroupConfig.decode(undefined, '$') as SubscriptionGroupConfig
  return { ...defaults, groupName }
}

/** UPDATE_AND_CREATE_SUBSCRIPTIONGROUP_LIST (225). */
export interface SubscriptionGroupList {
  groupConfigList: SubscriptionGroupConfig[]
}
export const SubscriptionGroupList: BodyCodec<SubscriptionGroupList> =
  record<SubscriptionGroupList>({ groupConfigList: list(SubscriptionGroupConfig) })

/** GET_ALL_SUBSCRIPTIONGROUP_CONFIG (201), and the file config/subscriptionGroup.json. */
export interface SubscriptionGroupWrapper {
  subscriptionGroupTable: Map<string, SubscriptionGroupConfig>
  /** Group → topic → bits of the forbidden operations. */
  forbiddenTable: Map<string, Map<string, number>>
  dataVersion: DataVersion
}
export const SubscriptionGroupWrapper: BodyCodec<SubscriptionGroupWrapper> =
  record<SubscriptionGroupWrapper>({
    subscriptionGroupTable: mapOf(SubscriptionGroupConfig),
    forbiddenTable: mapOf(mapOf(int())),
    dataVersion: DataVersion,
  })

/** Answer to UPDATE_AND_GET_GROUP_FORBIDDEN (353). */
export interface GroupForbidden {
  topic: string
  group: string
  readable: boolean | null
}
export const GroupForbidden: BodyCodec<GroupForbidden> = record<GroupForbidden>({
  topic: text(),
  group: text(),
  readable: nullable(bool()),
})

/** How a group receives the messages of a topic. */
export type MessageRequestMode = 'PULL' | 'POP'
const MODES: readonly MessageRequestMode[] = ['PULL', 'POP']
export const MessageRequestMode: BodyCodec<MessageRequestMode> = name(MODES, 'PULL')

/** SET_MESSAGE_REQUEST_MODE (401). */
export interface SetMessageRequestModeRequestBody {
  topic: string
  consumerGroup: string
  mode: MessageRequestMode
  /** Each POP consumer also reads the queues of this many others; 0 or less: all consumers read all queues. */
  popShareQueueNum: number
}
export const SetMessageRequestModeRequestBody: BodyCodec<SetMessageRequestModeRequestBody> =
  record<SetMessageRequestModeRequestBody>({
    topic: text(),
    consumerGroup: text(),
    mode: MessageRequestMode,
    popShareQueueNum: int(),
  })

/** Returns how often a group gets a failed message again. A negative `retryMaxTimes` stands for no limit. */
export function retryLimitOf({ retryMaxTimes }: { readonly retryMaxTimes: number }): number {
  return retryMaxTimes < 0 ? Number.POSITIVE_INFINITY : retryMaxTimes
}

/** DELETE_SUBSCRIPTION_GROUP_LIST (5003). */
export const GroupDeletions: BodyCodec<{ groupNameList: string[]; cleanOffset: boolean }> = record({
  groupNameList: list(text()),
  cleanOffset: bool(),
})

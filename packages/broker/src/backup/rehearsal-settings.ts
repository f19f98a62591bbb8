import { type BrokerConfigValues, brokerConfigTable } from '../config/config-table.ts'

/** The settings that determine how stored data is found and interpreted. None is an address, a path or a secret. */
const DATA_KEYS: readonly (keyof BrokerConfigValues)[] = [
  'brokerName',
  'brokerClusterName',
  'mappedFileSizeCommitLog',
  'mappedFileSizeConsumeQueue',
  'fileReservedTime',
  'maxMessageSize',
  'messageDelayLevel',
  'timerWheelEnable',
  'timerMaxDelaySec',
  'timerPrecisionMs',
  'mappedFileSizeTimerLog',
  'appendTopicForTimerDeleteKey',
  'reviveQueueNum',
  'enableRetryTopicV2',
  'defaultMessageRequestMode',
  'transactionTimeOut',
  'transactionCheckInterval',
  'transactionCheckMax',
  'enablePropertyFilter',
  'traceTopicEnable',
  'msgTraceTopicName',
]

/** Selects the settings of a broker that a copy of its store needs, if their values are valid in Apogee. */
export function rehearsalSettings(all: ReadonlyMap<string, string>): Record<string, string> {
  const isUsable = (key: string): boolean =>
    all.has(key) && brokerConfigTable.check(key, all.get(key)!).row !== null
  return Object.fromEntries(DATA_KEYS.filter(isUsable).map((key) => [key, all.get(key)!]))
}

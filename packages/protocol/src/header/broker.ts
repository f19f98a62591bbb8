/** Answer to GET_BROKER_CONFIG (26). */
export const GetBrokerConfigResponseHeader = {
  version: 'string',
} as const

/** VIEW_BROKER_STATS_DATA (315). */
export const ViewBrokerStatsDataRequestHeader = {
  statsName: 'string',
  statsKey: 'string',
} as const

/** NOTIFY_MIN_BROKER_ID_CHANGE (905). */
export const NotifyMinBrokerIdChangeRequestHeader = {
  minBrokerId: 'long?',
  brokerName: 'string?',
  minBrokerAddr: 'string?',
  offlineBrokerAddr: 'string?',
  haBrokerAddr: 'string?',
} as const

/**
 * Versions of RocketMQ by their ordinal (Java: MQVersion), which is the `version` in a frame. Only the versions that some
 * behaviour depends on, and those of releases.
 */
export const Version = {
  V3_0_11: 37,
  V3_4_9: 121,
  V4_1_0_SNAPSHOT: 232,
  V4_6_0: 333,
  V4_9_4: 401,
  V4_9_8: 409,
  V5_0_0: 413,
  V5_1_0: 433,
  V5_2_0: 453,
  V5_3_0: 473,
  V5_3_1: 475,
  V5_3_2: 477,
  V5_3_3: 479,
  V5_4_0: 493,
  V5_5_0: 513,
  HIGHER_VERSION: 612,
} as const

/** The version in our own frames: the one whose behaviour we reproduce. */
export const CURRENT_VERSION = 479

/** The lowest version of a peer (the `version` in its frames) that has a certain behaviour. */
export const VersionGate = {
  /** The broker sends its topics in the body of a registration (Java: V3_0_11). */
  REGISTER_BODY: 37,
  /** The client decides maxReconsumeTimes of a retried message. */
  MAX_RECONSUME_TIMES: 121,
  /** The client expects standard JSON in routes. */
  STANDARD_JSON_ROUTE: 401,
  /** The broker's compressed registration ends with queue mappings. */
  REGISTER_QUEUE_MAPPINGS: 413,
  /** The client understands receipts of POP that name a retry topic `%RETRY%group+topic`. */
  POP_RETRY_TOPIC_V2: 453,
  /** Only versions above this one understand GO_AWAY. */
  GO_AWAY_AFTER: 475,
} as const

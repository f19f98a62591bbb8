import { ResponseCode } from '@apogee/protocol'

/**
 * Pause after a broker has refused a pull because it is overloaded (Java:
 * PULL_TIME_DELAY_MILLS_WHEN_BROKER_FLOW_CONTROL).
 */
const PULL_RETRY_FLOW_CONTROL_MS = 20
/** Pause after the first failed pull of a queue. It doubles with each further failure, up to PULL_RETRY_MAX_MS. */
const PULL_RETRY_MIN_MS = 100
/** Longest pause after a failed pull. Java waits this long after every failure. */
const PULL_RETRY_MAX_MS = 1_000
/**
 * Pause after an answer that came at once and brought nothing. It doubles with each further answer of this kind, up to
 * FRUITLESS_REST_MAX_MS.
 */
const FRUITLESS_REST_MIN_MS = 50
/**
 * Longest pause after such an answer. Apache's slaves answer like this (PULL_RETRY_IMMEDIATELY) for as long as their
 * master is dead.
 */
const FRUITLESS_REST_MAX_MS = 1_000
/** Longest pause after a broker has refused a consumer for lack of a right. Somebody has to grant the right first. */
export const REFUSED_RETRY_MS = 5_000
/** Pause before the next look at a queue that is paused or waits for its lock. */
export const PULL_PAUSED_MS = 1_000

/** The steps after a failed pull. */
interface PullRetry {
  /** Pause before the next pull of the queue. */
  readonly delayMs: number
  /** Whether to ask for the route of the topic again, because it may be outdated. */
  readonly refreshRoute: boolean
  /** Whether to ask another replica (`PullSource.failed`), which may have what this one does not give. */
  readonly elsewhere: boolean
  /** Whether to send heartbeats now, because the broker does not know the group or its subscription. */
  readonly heartbeat: boolean
}

/**
 * Decides what to do after a failed pull. `failures` counts the consecutive failures, including this one.
 * `responseCode` is null when no broker has answered: it could not be reached, did not answer in time, or the
 * connection was lost.
 *
 * PULL_OFFSET_MOVED from a master is an answer and not a failure. From a slave it is a failure: the slave may be
 * behind, and must not change the offset of a consumer. After most other refusals of a slave, too, another replica is
 * asked, because the slave may not serve reads at all (Apache's slaveReadEnable).
 */
export function decidePullRetry(
  responseCode: number | null,
  failures: number,
  isSlave: boolean,
): PullRetry {
  const growing = Math.min(PULL_RETRY_MAX_MS, PULL_RETRY_MIN_MS * 2 ** Math.max(0, failures - 1))
  const stay = { refreshRoute: false, elsewhere: false, heartbeat: false }
  switch (responseCode) {
    case null:
      return { delayMs: growing, refreshRoute: true, elsewhere: true, heartbeat: false }
    case ResponseCode.FLOW_CONTROL:
      return { ...stay, delayMs: PULL_RETRY_FLOW_CONTROL_MS }
    case ResponseCode.SUBSCRIPTION_NOT_EXIST:
    case ResponseCode.SUBSCRIPTION_NOT_LATEST:
    case ResponseCode.SUBSCRIPTION_PARSE_FAILED:
      return { ...stay, delayMs: growing, heartbeat: true }
    case ResponseCode.SERVICE_NOT_AVAILABLE:
      // The broker may have become a slave, or does not know its role yet. A fresh route names the master.
      return { ...stay, delayMs: growing, refreshRoute: true, elsewhere: isSlave }
    case ResponseCode.NO_PERMISSION: {
      const delayMs = Math.min(REFUSED_RETRY_MS, PULL_RETRY_MAX_MS * failures)
      return { ...stay, delayMs, refreshRoute: true, elsewhere: isSlave }
    }
    case ResponseCode.TOPIC_NOT_EXIST:
      return { ...stay, delayMs: PULL_RETRY_MAX_MS, refreshRoute: true, elsewhere: isSlave }
    default:
      return { ...stay, delayMs: PULL_RETRY_MAX_MS, elsewhere: isSlave }
  }
}

/** Returns the pause after this many consecutive answers that came at once and brought nothing. */
export function fruitlessRestMs(answers: number): number {
  return Math.min(FRUITLESS_REST_MAX_MS, FRUITLESS_REST_MIN_MS * 2 ** Math.max(0, answers - 1))
}

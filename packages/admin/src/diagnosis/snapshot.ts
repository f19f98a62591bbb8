import type { SilentFailureSummary } from '@apogee/protocol'
import type { Problem } from '../operations/answers.ts'
import type { ConnectedClient } from '../operations/client-operations.ts'
import type { LagTotals, QueueLag } from '../operations/group-lag.ts'
import type { RunningInfo } from '../operations/running-info.ts'
import type { QueueStats } from '../operations/topic/topic-operations.ts'

/** A group's setting at one broker, as far as it matters for consuming. */
export interface GroupSwitch {
  readonly brokerName: string
  readonly consumeEnable: boolean
}

/** A topic that the group reads. */
export interface TopicRead {
  readonly topic: string
  readonly routedBrokers: readonly string[]
  /** Brokers that have the topic configured. Nobody reads from one that is not in the route. */
  readonly configuredBrokers: readonly string[]
  /** Queues that consumers may read, over all brokers of the route. */
  readonly readableQueues: readonly { readonly brokerName: string; readonly queueId: number }[]
  readonly queues: readonly QueueStats[]
}

/** Failures at one broker that the group's clients do not report. */
export interface BrokerFailure extends Readonly<SilentFailureSummary> {
  readonly brokerName: string
}

/** All that `diagnose` needs to know about a group at one moment. Plain data: no calls, no clock. */
export interface GroupSnapshot {
  readonly group: string
  /** Wall clock, milliseconds. */
  readonly takenMs: number
  readonly clients: readonly ConnectedClient[]
  readonly isBroadcasting: boolean
  readonly switches: readonly GroupSwitch[]
  readonly topics: readonly TopicRead[]
  /** The progress of the group in each queue. */
  readonly lags: readonly QueueLag[]
  /** Messages that failed and wait for their next try; `lags` does not count them. */
  readonly retryLag?: number
  /** The progress of the group in the queues of its retry topics. */
  readonly retryLags?: readonly QueueLag[]
  /** The sums over all queues, as `group lag` has them, with what members tell about queues without an offset. */
  readonly totals?: LagTotals
  /** The state of each consumer that answered. */
  readonly running: readonly RunningInfo[]
  /** Messages ever written to the retry and the dead-letter topic, all queues together; null without such a topic. */
  readonly retryMessages: number | null
  readonly dlqMessages: number | null
  /** Only Apogee brokers report these. */
  readonly silentFailures?: readonly BrokerFailure[]
  /** The names of the brokers that report a missing or truncated commit log file. */
  readonly missingLogFiles?: readonly string[]
  /** The brokers and consumers that did not answer. */
  readonly problems: readonly Problem[]
}

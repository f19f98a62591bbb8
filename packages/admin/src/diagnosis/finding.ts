import type { MessageQueue } from '@apogee/protocol'

/** The causes that a diagnosis can find, worst first. */
export const FindingCode = {
  NO_CONSUMER: 'NO_CONSUMER',
  CONSUME_DISABLED: 'CONSUME_DISABLED',
  DUPLICATE_CLIENT_ID: 'DUPLICATE_CLIENT_ID',
  SUBSCRIPTION_MISMATCH: 'SUBSCRIPTION_MISMATCH',
  BROKER_NOT_IN_ROUTE: 'BROKER_NOT_IN_ROUTE',
  BROKER_UNREACHABLE: 'BROKER_UNREACHABLE',
  REQUESTS_REFUSED: 'REQUESTS_REFUSED',
  QUEUE_WITHOUT_OWNER: 'QUEUE_WITHOUT_OWNER',
  QUEUE_OWNED_TWICE: 'QUEUE_OWNED_TWICE',
  OFFSET_OUT_OF_RANGE: 'OFFSET_OUT_OF_RANGE',
  MESSAGES_EXPIRING: 'MESSAGES_EXPIRING',
  QUEUE_STUCK: 'QUEUE_STUCK',
  RATE_LIMITED: 'RATE_LIMITED',
  TTL_EXPIRED: 'TTL_EXPIRED',
  MESSAGE_UNDECODABLE: 'MESSAGE_UNDECODABLE',
  CLIENT_SILENT: 'CLIENT_SILENT',
  SLOW_HANDLER: 'SLOW_HANDLER',
  FAILING_HANDLER: 'FAILING_HANDLER',
  RETRY_GROWS: 'RETRY_GROWS',
  DLQ_GROWS: 'DLQ_GROWS',
  LAG_GROWS: 'LAG_GROWS',
} as const
export type FindingCode = (typeof FindingCode)[keyof typeof FindingCode]

type Severity = 'error' | 'warning' | 'info'

/** One cause: what is wrong, where, with which client, and what to do. */
export interface Finding {
  readonly code: FindingCode
  readonly severity: Severity
  /** One sentence. */
  readonly message: string
  readonly hint: string
  readonly topic?: string
  readonly brokerName?: string
  readonly queueId?: number
  readonly clientId?: string
  /** With QUEUE_STUCK: the message that the queue is waiting for. */
  readonly blocking?: MessageQueue & { readonly group: string; readonly offset: number }
}

/** The thresholds of a diagnosis. */
export interface DiagnosisLimits {
  /** A handler is slow if a message takes it this long on average, milliseconds. Default 1,000. */
  readonly slowHandlerMs: number
  /** If the owner of a stuck queue has not pulled for this long, the finding says so, milliseconds. Default 60,000. */
  readonly silentPullMs: number
}

export const diagnosisDefaults: DiagnosisLimits = { slowHandlerMs: 1_000, silentPullMs: 60_000 }

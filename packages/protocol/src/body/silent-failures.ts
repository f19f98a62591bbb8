import { type BodyCodec, list, long, record, text } from './codec.ts'

/** Failures of one kind and topic that a group's clients do not report. `reason` and `detail` describe the latest. */
export interface SilentFailureSummary {
  /** `undecodable`, or the kind of the refused request, such as `send_back`. */
  kind: string
  /** An error code, or the name of a response code. */
  reason: string
  /** Empty if the request names no topic. */
  topic: string
  detail: string
  count: number
  /** The time since the latest failure. */
  ageMs: number
}

/** The response to GET_SILENT_FAILURES. */
export const SilentFailureSummaries: BodyCodec<SilentFailureSummary[]> = list(
  record<SilentFailureSummary>({
    kind: text(),
    reason: text(),
    topic: text(),
    detail: text(),
    count: long(),
    ageMs: long(),
  }),
)

export const SilentFailuresHeader = { group: 'string' } as const

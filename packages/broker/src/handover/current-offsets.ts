// Decides between consumerOffset.json and an lmqConsumerOffset.json that an Apache broker has written. The setting alone
// cannot: it may have been removed or added since, and versions up to 0.7.0 ignored it.

/** Files that are closer in time than this were copied together, so their order means nothing. */
const COPY_MS = 2000

export interface OffsetEvidence {
  /** How much later the LMQ file was modified; Infinity if the other file is missing. */
  readonly laterMs: number
  /** The number of queues in which the LMQ file is ahead, minus the number in which it is behind. */
  readonly lead: number
  readonly enableLmq: boolean
  readonly hasApogeeRun: boolean
}

/** With `lmq` and `plain`, the other file still supplies the offsets that the chosen one lacks. */
export function currentOffsets(evidence: OffsetEvidence): 'lmq-only' | 'lmq' | 'plain' {
  const { enableLmq, hasApogeeRun, laterMs, lead } = evidence
  if (laterMs <= -COPY_MS) return 'plain'
  if (laterMs >= COPY_MS) return enableLmq ? 'lmq-only' : 'lmq'
  if (enableLmq && !hasApogeeRun) return 'lmq-only'
  return lead > 0 ? 'lmq' : 'plain'
}

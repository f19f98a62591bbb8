import type { BrokerConfigValues } from '../config/config-table.ts'

const RAFT_DELAY_MS_PER_OFFSET = 0.03
const RAFT_DELAY_MS_MAX = 30_000

/**
 * How long a change may be missing from consumerOffset.json. A Raft member recovers later commits from its log, so it saves
 * a large table less often.
 */
export function offsetSaveDelayMs(values: BrokerConfigValues, offsetCount: number): number {
  const intervalMs = values.flushConsumerOffsetInterval
  if (!values.enableDLegerCommitLog) return intervalMs
  return Math.max(intervalMs, Math.min(offsetCount * RAFT_DELAY_MS_PER_OFFSET, RAFT_DELAY_MS_MAX))
}

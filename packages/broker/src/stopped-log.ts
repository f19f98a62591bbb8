import type { Logger } from '@apogee/base'
import type { Env } from '@apogee/env'
import { type LastPart, lastPartOf } from '@apogee/ha'
import { closedLogRange } from '@apogee/store'
import { storeOptions } from './broker-options.ts'
import type { BrokerConfig } from './config/broker-config.ts'
import { raftFolder } from './config/raft-group.ts'
import { loadFileSizes } from './persist/file-sizes.ts'
import { ScheduleMessageService } from './schedule/schedule-message-service.ts'

/** The log of a broker that does not run. */
export interface StoppedLog extends LastPart {
  /** Offset at which the log begins, and at which it ends. */
  readonly min: number
  readonly end: number
}

/**
 * Reads the log of a stopped broker, without changing it. Among the brokers of a Raft group, the one with the highest
 * last term has everything that was acknowledged, and of several with this term the one with the longest log. This is not
 * true of a broker that has run alone (`aloneFrom`) while the others went on. Throws STORE_LOCKED while the broker runs,
 * STORE_NOT_FOUND, or a DiskError.
 */
export function stoppedLog(
  config: BrokerConfig,
  { clock, disk, log }: Pick<Env, 'clock' | 'disk'> & { log: Logger },
): StoppedLog {
  loadFileSizes(config, { clock, disk, log })
  const levels = ScheduleMessageService.levelsOf(config)
  const options = storeOptions(config, levels, 0, {})
  const range = closedLogRange(options, { clock, disk, log })
  const folder = raftFolder(config.values.storePathRootDir)
  return { ...range, ...lastPartOf(folder, disk, range.end) }
}

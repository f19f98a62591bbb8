// Checks what a broker reports about itself (GET_BROKER_RUNTIME_INFO).
import { mixedSoftwareText } from '../../operations/broker-identity.ts'
import { diskUsed } from '../../operations/runtime-values.ts'
import { type Check, ok, problem, skipped, warning } from './check.ts'

export type RuntimeInfo = ReadonlyMap<string, string>

/**
 * Differences up to this cannot be measured: the running time `[ 1 days, 2 hours, 3 minutes, 4 seconds. ]` is in whole
 * seconds, and the request takes time, too.
 */
const CLOCK_GRAIN_MS = 1_500
const CLOCK_WARNING_MS = 5_000
const CLOCK_PROBLEM_MS = 60_000
/** Above this percentage of the disk, brokers delete expired files at any hour (diskMaxUsedSpaceRatio). */
const DISK_WARNING = 75
/** Above this percentage they accept no messages (diskSpaceWarningLevelRatio). */
const DISK_PROBLEM = 90
/** Below this share of the used space, deleting commit log files frees too little. */
const LOG_SHARE_MIN = 0.1

/**
 * Computes how far the broker's clock is ahead of `nowMs`, the time at the middle of the request. A broker does not
 * report its time, but when it started and for how long it has been running. Null when it reports neither.
 */
export function clockDifferenceMs(runtime: RuntimeInfo, nowMs: number): number | null {
  const startedMs = Number(runtime.get('bootTimestamp') ?? Number.NaN)
  const match = /(\d+) days, (\d+) hours, (\d+) minutes, (\d+) seconds/.exec(
    runtime.get('runtime') ?? '',
  )
  if (match === null || !Number.isFinite(startedMs)) return null
  const [days, hours, minutes, seconds] = match.slice(1).map(Number) as [
    number,
    number,
    number,
    number,
  ]
  const ranMs = (((days * 24 + hours) * 60 + minutes) * 60 + seconds) * 1_000
  // The broker cuts off fractions of a second, which are half a second on average.
  return startedMs + ranMs + 500 - nowMs
}

/** The broker has read its clock within `marginMs` of `nowMs`. Only a difference beyond that margin counts. */
export function checkClock(
  target: string,
  runtime: RuntimeInfo,
  nowMs: number,
  marginMs = 0,
): Check {
  const difference = clockDifferenceMs(runtime, nowMs)
  if (difference === null) return skipped('clock', target, 'does not report when it started')
  const size = Math.abs(difference)
  if (size > CLOCK_GRAIN_MS && size <= marginMs + CLOCK_GRAIN_MS)
    return ok('clock', target, "clock matches this machine's within the broker's response time")
  if (size <= CLOCK_GRAIN_MS)
    return ok('clock', target, "clock is within about a second of this machine's")
  const text = `clock is ${(size / 1_000).toFixed(1)} s ${difference > 0 ? 'ahead of' : 'behind'} this machine's`
  const hint =
    'delays, retention and time-based searches depend on it: synchronize the clocks with NTP'
  if (size >= CLOCK_PROBLEM_MS) return problem('clock', target, text, hint)
  return size >= CLOCK_WARNING_MS ? warning('clock', target, text, hint) : ok('clock', target, text)
}

/**
 * Checks how full the disk is, by the fullest folder. Apache's broker reports `-1` for a folder that it cannot examine.
 * `config` is the configuration of the broker, which may be empty.
 */
export function checkDisk(
  target: string,
  runtime: RuntimeInfo,
  config: ReadonlyMap<string, string> = new Map(),
): Check {
  const used = diskUsed(runtime)
  if (used === null) return skipped('disk', target, 'does not report its disk usage')
  const capacity = runtime.get('commitLogDirCapacity')
  const referencedBy = runtime.get('commitLogReferencedBy')
  const holdup = referencedBy ? `; the oldest file is still referenced by ${referencedBy}` : ''
  const text = `disk is ${(used * 100).toFixed(0)} % full${capacity === undefined ? '' : ` (${capacity.replace(/\.$/, '')})`}${holdup}`
  const refusing = Number(config.get('diskSpaceWarningLevelRatio')) || DISK_PROBLEM
  const deleting = Number(config.get('diskMaxUsedSpaceRatio')) || DISK_WARNING
  const small = runtime.get('volumeTooSmall')
  if (used * 100 >= refusing) {
    const remedy = diskRemedy(runtime, config, used)
    const hint = `it rejects sends at about ${refusing} %: free disk space, or ${remedy}`
    return problem('disk', target, text, small === undefined ? hint : `${hint}; ${small}`)
  }
  if (small !== undefined) return warning('disk', target, text, `${small}: enlarge it`)
  if (used * 100 >= deleting) {
    return warning(
      'disk',
      target,
      text,
      `it rejects sends at about ${refusing} %; expired files are now deleted regardless of the hour`,
    )
  }
  return ok('disk', target, text)
}

/** A shorter retention helps only if it can delete files, and if these are what fills the disk. */
function diskRemedy(
  runtime: RuntimeInfo,
  config: ReadonlyMap<string, string>,
  used: number,
): string {
  const logBytes =
    Number(runtime.get('commitLogMaxOffset')) - Number(runtime.get('commitLogMinOffset'))
  if (logBytes <= Number(config.get('mappedFileSizeCommitLog')))
    return 'enlarge the volume; retention cannot delete the only commit log file'
  const total = /^Total : ([\d.]+) ([KMGTP])iB/.exec(runtime.get('commitLogDirCapacity') ?? '')
  if (total !== null) {
    const usedBytes = used * Number(total[1]) * 1024 ** ('KMGTP'.indexOf(total[2]!) + 1)
    if (logBytes < usedBytes * LOG_SHARE_MIN)
      return 'enlarge the volume; it is filled by other files than the commit log'
  }
  if (runtime.get('commitLogReferencedBy'))
    return 'enlarge the volume; retention keeps the oldest file while it is referenced'
  return 'lower fileReservedTime'
}

/** Checks that all brokers run the same build. `versions` has the software of each broker by its name. */
export function checkVersions(versions: ReadonlyMap<string, string>): Check | null {
  if (versions.size < 2) return null
  const [first] = versions.values()
  const mixed = mixedSoftwareText(versions)
  if (mixed === null) return ok('versions', 'cluster', `all brokers run ${first}`)
  const hint =
    'this is expected during an upgrade or a migration; otherwise upgrade the older brokers'
  return warning('versions', 'cluster', mixed, hint)
}

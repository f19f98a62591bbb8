// Retention never deletes the active file of the commit log, the index or a queue, so the volume must hold more than those.
import type { Logger } from '@apogee/base'
import type { Disk } from '@apogee/env'
import type { BrokerConfigValues } from './config-table.ts'
import { storeKeys } from './store-keys.ts'

/** Small messages add up to a quarter of their size in queue and index entries. */
const LOG_FILES = 1.25
/** The number of busy queues is unknown at startup. */
const QUEUE_FILES = 16
const MIB = 2 ** 20
/** Share of a small volume for the active files. Retention frees whole files, so smaller ones leave more for messages. */
const ACTIVE_SHARE = 1 / 4
/** The defaults are divided by at most this, which gives commit log files of 8 MiB. */
const DIVISOR_MAX = 128
/** On Windows a file is allocated in full when it is created. This gives commit log files of 64 MiB. */
const WINDOWS_DIVISOR = 16
const QUEUE_UNIT_BYTES = 20

export const SIZE_KEYS = [
  'mappedFileSizeCommitLog',
  'mappedFileSizeConsumeQueue',
  'maxHashSlotNum',
  'maxIndexNum',
] as const

export type SizeKey = (typeof SIZE_KEYS)[number]
export type FileSizes = Record<SizeKey, number>

export const DEFAULT_SIZES: Readonly<FileSizes> = {
  mappedFileSizeCommitLog: storeKeys.mappedFileSizeCommitLog.default,
  mappedFileSizeConsumeQueue: storeKeys.mappedFileSizeConsumeQueue.default,
  maxHashSlotNum: storeKeys.maxHashSlotNum.default,
  maxIndexNum: storeKeys.maxIndexNum.default,
}

/** Returns the bytes of the active files: those of the commit log, and those derived from it. */
function activeBytes(sizes: FileSizes, hasIndex: boolean): { log: number; derived: number } {
  const index = hasIndex ? 4 * sizes.maxHashSlotNum + 20 * sizes.maxIndexNum : 0
  return {
    log: LOG_FILES * sizes.mappedFileSizeCommitLog,
    derived: index + QUEUE_FILES * sizes.mappedFileSizeConsumeQueue,
  }
}

/** Describes a volume that the active files alone can fill. Null if there is none, or its size is unknown. */
export function smallVolume(values: BrokerConfigValues, disk: Disk): string | null {
  const { derived, log } = activeBytes(values, values.messageIndexEnable)
  const folders = [values.storePathRootDir, values.storePathCommitLog]
  const totals = folders.map((folder) => spaceOf(disk, folder).total)
  // Volumes of equal size count as one.
  const active = totals[0] === totals[1] ? [derived + log] : [derived, log]
  const share = values.diskSpaceWarningLevelRatio / 100
  const at = active.findIndex((bytes, i) => totals[i]! > 0 && bytes > totals[i]! * share)
  if (at === -1) return null
  const [has, needs] = [Math.floor(totals[at]! / MIB), Math.ceil(active[at]! / share / MIB)]
  return `the volume of ${folders[at]} has ${has} MiB, but retention needs ${needs} MiB to free space`
}

/**
 * Returns smaller sizes for those of `keys` that need one, on Windows or if the volume is too small for `values`. The
 * defaults are divided by a power of two, so that similar volumes get the same sizes.
 */
export function fittingSizes(
  values: BrokerConfigValues,
  keys: readonly SizeKey[],
  disk: Disk,
): Partial<FileSizes> {
  if (disk.isWindows !== true && smallVolume(values, disk) === null) return {}
  const sizes: Partial<FileSizes> = {}
  for (const key of keys) {
    const size = fittingSize(values, key, disk)
    if (size < DEFAULT_SIZES[key]) sizes[key] = size
  }
  return sizes
}

function fittingSize(values: BrokerConfigValues, key: SizeKey, disk: Disk): number {
  if (key === 'mappedFileSizeCommitLog') {
    const size = DEFAULT_SIZES[key] / divisorFor(disk, values.storePathCommitLog)
    // A record must fit in one file, with its header and properties.
    const sizeMin = 2 ** Math.ceil(Math.log2(2 * values.maxMessageSize))
    return Math.max(size, sizeMin)
  }
  const size = DEFAULT_SIZES[key] / divisorFor(disk, values.storePathRootDir)
  const unit = key === 'mappedFileSizeConsumeQueue' ? QUEUE_UNIT_BYTES : 1
  return Math.ceil(size / unit) * unit
}

function divisorFor(disk: Disk, folder: string): number {
  const volumeBytes = spaceOf(disk, folder).total
  let divisor = disk.isWindows === true ? WINDOWS_DIVISOR : 1
  if (volumeBytes === 0) return divisor
  const { derived, log } = activeBytes(DEFAULT_SIZES, true)
  while (divisor < DIVISOR_MAX && (derived + log) / divisor > volumeBytes * ACTIVE_SHARE)
    divisor *= 2
  return divisor
}

export function warnOfSmallVolume(values: BrokerConfigValues, disk: Disk, log: Logger): void {
  const reason = smallVolume(values, disk)
  if (reason === null) return
  log.warn(
    { event: 'volume_too_small', code: 'CONFIG_VOLUME_TOO_SMALL', reason },
    'The volume is too small for retention',
  )
}

/** A disk that does not tell its space, such as a network disk that is away, must not cost the other figures. */
export function spaceOf(disk: Disk, folder: string): { total: number; free: number } {
  try {
    return disk.space(folder)
  } catch {
    return { total: 0, free: 0 }
  }
}

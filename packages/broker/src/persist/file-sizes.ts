// config/fileSizes.json: the file sizes of a store that are neither configured nor the defaults. A store without such sizes
// has no file.
import { ApogeeError, type Logger, silentLogger } from '@apogee/base'
import type { Env } from '@apogee/env'
import {
  CONFIG_CHECKSUMS,
  ConfigChecksums,
  ConfigFile,
  type MessageStore,
  prepareFolders,
} from '@apogee/store'
import type { BrokerConfig } from '../config/broker-config.ts'
import type { BrokerConfigValues } from '../config/config-table.ts'
import {
  DEFAULT_SIZES,
  type FileSizes,
  fittingSizes,
  SIZE_KEYS,
  type SizeKey,
} from '../config/volume-size.ts'

export const FILE_SIZES_PATH = 'config/fileSizes.json'

type Deps = Pick<Env, 'clock' | 'disk'> & { log: Logger }

/** Applies the store's sizes to the settings that are not configured. Throws CONFIG_FILE_DAMAGED or a DiskError. */
export function loadFileSizes(config: BrokerConfig, deps: Deps): void {
  config.setFileSizes(storedSizes(config.values.storePathRootDir, deps))
}

/** Makes the store report and repair damage to the file, which was read before the store existed. */
export function checkFileSizes(store: MessageStore, log: Logger): void {
  store.configFile('fileSizes', errorLogger(log)).load(decodeFileSizes)
}

/** Returns the sizes that are not configured, are not stored, and have no files yet. */
function openKeys(config: BrokerConfig, deps: Deps): SizeKey[] {
  const stored = storedSizes(config.values.storePathRootDir, deps)
  return SIZE_KEYS.filter(
    (key) => !config.isSet(key) && !(key in stored) && !hasFiles(config.values, key, deps),
  )
}

/** Chooses smaller files if the defaults do not fit the volume, and stores the choice. Rejects with a DiskError. */
export async function chooseFileSizes(config: BrokerConfig, deps: Deps): Promise<void> {
  const { storePathRootDir: root } = config.values
  // If there are queues, the volume of the log may not be mounted yet.
  const hasQueues = hasFiles(config.values, 'mappedFileSizeConsumeQueue', deps)
  const keys = openKeys(config, deps).filter(
    (key) => !hasQueues || key !== 'mappedFileSizeCommitLog',
  )
  const sizes = fittingSizes(config.values, keys, deps.disk)
  if (Object.keys(sizes).length === 0) return
  await saveFileSizes(root, sizes, deps)
  config.setFileSizes(sizes)
  deps.log.info(
    { event: 'file_sizes_chosen', ...sizes },
    'The default file sizes do not suit the volume, so the store uses smaller files',
  )
}

/** Whether a stopped store can take any commit log file size, because none is configured and it has no such file. */
export function isLogSizeOpen(config: BrokerConfig, deps: Deps): boolean {
  const key = 'mappedFileSizeCommitLog'
  return !config.isSet(key) && !hasFiles(config.values, key, deps)
}

/** Stores the commit log file size of the replicas. The store must have no commit log file. Rejects with a DiskError. */
export async function followFileSize(root: string, size: number, deps: Deps): Promise<void> {
  await saveFileSizes(root, { mappedFileSizeCommitLog: size }, deps)
  deps.log.info(
    { event: 'file_size_followed', mappedFileSizeCommitLog: size },
    'The commit log is empty, so the broker takes the file size of its replicas',
  )
}

async function saveFileSizes(root: string, sizes: Partial<FileSizes>, deps: Deps): Promise<void> {
  const text = encodeFileSizes({ ...storedSizes(root, deps), ...sizes })
  prepareFolders(deps.disk, [root, `${root}/config`])
  const error = await new Promise<Error | null>((done) => fileOf(root, deps).save(text, done))
  if (error !== null) throw error
}

/** Returns the text of the file for a store that is built with `sizes`; null if it needs no file. */
export function fileSizesText(sizes: Partial<FileSizes>): string | null {
  const isDefault = SIZE_KEYS.every(
    (key) => (sizes[key] ?? DEFAULT_SIZES[key]) === DEFAULT_SIZES[key],
  )
  return isDefault ? null : encodeFileSizes(sizes)
}

function encodeFileSizes(sizes: Partial<FileSizes>): string {
  return JSON.stringify(sizes, [...SIZE_KEYS], '\t')
}

export function decodeFileSizes(text: string): Partial<FileSizes> {
  const found = JSON.parse(text) as Record<string, unknown>
  const sizes: Partial<FileSizes> = {}
  for (const key of SIZE_KEYS) {
    const size = found[key]
    if (size === undefined) continue
    if (typeof size !== 'number' || !Number.isSafeInteger(size) || size <= 0) {
      throw new ApogeeError('CONFIG_BAD_VALUE', `${key} must be a positive integer`)
    }
    sizes[key] = size
  }
  return sizes
}

function storedSizes(root: string, deps: Deps): Partial<FileSizes> {
  return fileOf(root, deps).load(decodeFileSizes) ?? {}
}

function fileOf(root: string, { clock, disk, log }: Deps): ConfigFile {
  const checksums = new ConfigChecksums(`${root}/${CONFIG_CHECKSUMS}`, { disk, log: silentLogger })
  const onError = errorLogger(log)
  return new ConfigFile(`${root}/${FILE_SIZES_PATH}`, { clock, disk, onError, checksums })
}

function errorLogger(log: Logger): (err: Error) => void {
  return (err) =>
    log.error(
      { event: 'table_file_failed', table: 'fileSizes', err },
      'A table file in config/ could not be written, or was corrupt and its .bak copy was loaded',
    )
}

function hasFiles(values: BrokerConfigValues, key: SizeKey, { disk }: Deps): boolean {
  if (key === 'mappedFileSizeCommitLog') {
    return disk.list(values.storePathCommitLog).some((name) => /^\d{20}$/.test(name))
  }
  const folder = key === 'mappedFileSizeConsumeQueue' ? 'consumequeue' : 'index'
  return disk.list(`${values.storePathRootDir}/${folder}`).length > 0
}

// The options that a cluster remembers in DIR/options.json. A cluster without that file has the defaults.
import { existsSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import type { LogRotation } from '../../process/log-rotation.ts'
import { ClusterError } from './cluster-error.ts'
import { LOG_FILE_MIB, LOG_FILES, type RememberedFlags, TLS_OPTIONS } from './cluster-flags.ts'
import { readJsonFile, writeJsonFile } from './json-file.ts'
import type { NodeFolder } from './node-folders.ts'

const MIB = 1024 * 1024

/** A master that `add-master` has created. */
export interface AddedMaster {
  readonly brokerName: string
  /** The main port of its first node. */
  readonly port: number
  /** Whether it has received the topics and groups. */
  readonly isComplete: boolean
}

export interface ClusterOptions extends RememberedFlags {
  readonly addedMasters?: readonly AddedMaster[]
}

type Check = (value: unknown) => boolean

const CHECKS = new Map<string, Check>([
  ...TLS_OPTIONS.map(([name]): [string, Check] => [name, (value) => typeof value === 'string']),
  ['logFileSize', (value) => isCount(value, LOG_FILE_MIB.max)],
  ['logFiles', (value) => isCount(value, LOG_FILES.max)],
  ['addedMasters', (value) => Array.isArray(value) && value.every(isAddedMaster)],
])

/** Throws CLUSTER_FOLDER, also for an unknown field: a misspelled TLS option must not start an unprotected cluster. */
export function readOptions(dir: string): ClusterOptions {
  const path = optionsPath(dir)
  if (!existsSync(path)) return {}
  const options = readJsonFile(path)
  for (const [name, value] of Object.entries(options)) {
    const check = CHECKS.get(name)
    if (check?.(value) === true) continue
    const problem = check === undefined ? 'is not an option' : 'has an invalid value'
    throw new ClusterError('CLUSTER_FOLDER', `${path}: ${name} ${problem}`)
  }
  return options
}

/** Saves some options, and keeps the others. Throws CLUSTER_FOLDER. */
export function saveOptions(dir: string, changes: ClusterOptions): void {
  writeJsonFile(optionsPath(dir), { ...readOptions(dir), ...changes })
}

/** Returns the options of a command that are to be remembered, with absolute paths. */
export function rememberedOf(flags: RememberedFlags): RememberedFlags {
  const { logFiles, logFileSize } = flags
  const tls = TLS_OPTIONS.flatMap(([name]) => {
    const value = flags[name]
    return value === undefined ? [] : [[name, name === 'tlsMode' ? value : resolve(value)] as const]
  })
  return {
    ...Object.fromEntries(tls),
    ...(logFileSize !== undefined && { logFileSize }),
    ...(logFiles !== undefined && { logFiles }),
  }
}

/** Returns the TLS options as arguments of a server. */
export function tlsArguments(options: RememberedFlags): string[] {
  return TLS_OPTIONS.flatMap(([name, flag]) => {
    const value = options[name]
    return value === undefined ? [] : [flag, value]
  })
}

export function rotationOf({ folder, log }: NodeFolder): LogRotation {
  const { logFiles = LOG_FILES.default, logFileSize = LOG_FILE_MIB.default } = readOptions(
    dirname(folder),
  )
  return { path: log, bytesMax: logFileSize * MIB, filesMax: logFiles }
}

function optionsPath(dir: string): string {
  return join(dir, 'options.json')
}

function isCount(value: unknown, max: number): boolean {
  return typeof value === 'number' && Number.isInteger(value) && value >= 1 && value <= max
}

function isAddedMaster(value: unknown): boolean {
  const { brokerName, isComplete, port } = (value ?? {}) as Partial<AddedMaster>
  return typeof brokerName === 'string' && isCount(port, 65_535) && typeof isComplete === 'boolean'
}

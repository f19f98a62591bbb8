// Reads and writes the output directory of `cluster generate`.
//
//   DIR/README.md        DIR/cluster.json      options, placement and checksums of the last run
//   DIR/secrets/         DIR/HOST/install.sh   DIR/HOST/etc/…
import { mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { ClusterError } from '../cluster-error.ts'
import { readJsonFile, writeJsonFile } from '../json-file.ts'
import { checksumOf } from './changes.ts'
import type { Options } from './options.ts'
import type { Placement } from './placement.ts'

export interface GeneratedCluster {
  readonly options: Options
  readonly placement: Placement
  readonly checksums: Readonly<Record<string, string>>
}

const STATE_FILE = 'cluster.json'
const FORMAT = 1
/** Besides secrets and keys, this covers the configuration, because a setting may be a secret. */
const PRIVATE = /(?:^|\/)(?:secrets|etc\/apogee)\//

/** Returns null for a missing file. Throws CLUSTER_FOLDER. */
export function readText(path: string): string | null {
  try {
    return readFileSync(path, 'utf8')
  } catch (cause) {
    if ((cause as NodeJS.ErrnoException).code === 'ENOENT') return null
    throw new ClusterError('CLUSTER_FOLDER', `cannot read ${path}: ${(cause as Error).message}`, {
      cause,
    })
  }
}

/** Replaces a file atomically. Throws CLUSTER_FOLDER. */
export function writeText(dir: string, file: string, text: string): void {
  const path = join(dir, file)
  const temporary = `${path}.tmp`
  const isPrivate = PRIVATE.test(file)
  const publicMode = file.endsWith('.sh') ? 0o755 : 0o644
  try {
    mkdirSync(dirname(path), { recursive: true, mode: 0o700 })
    rmSync(temporary, { force: true })
    writeFileSync(temporary, text, {
      mode: isPrivate ? 0o600 : publicMode,
      flag: 'wx',
      flush: isPrivate,
    })
    renameSync(temporary, path)
  } catch (cause) {
    throw new ClusterError('CLUSTER_FOLDER', `cannot write ${path}: ${(cause as Error).message}`, {
      cause,
    })
  }
}

/** Returns the state of the previous run, or null. Throws CLUSTER_FOLDER. */
export function readState(dir: string): GeneratedCluster | null {
  const path = join(dir, STATE_FILE)
  if (readText(path) === null) return null
  const { checksum, format, ...state } = readJsonFile(path)
  if (format !== FORMAT) {
    throw new ClusterError(
      'CLUSTER_FOLDER',
      `${path} was not written by this version of cluster generate`,
      {
        hint: 'use the version that wrote it, or another --out',
      },
    )
  }
  if (checksum !== checksumOf(JSON.stringify(state))) {
    throw new ClusterError('CLUSTER_FOLDER', `${path} was edited or damaged`, {
      hint: 'restore it, and change the cluster with options',
    })
  }
  // The checksum shows that `writeState` wrote it.
  return state as unknown as GeneratedCluster
}

export function writeState(dir: string, state: GeneratedCluster): void {
  const checksum = checksumOf(JSON.stringify(state))
  writeJsonFile(join(dir, STATE_FILE), { format: FORMAT, ...state, checksum })
}

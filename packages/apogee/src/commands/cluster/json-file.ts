// Reads and writes the JSON files in the folder of a cluster.
import { mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { dirname } from 'node:path'
import { decodeText } from '@apogee/base'
import { parseEditedJson } from '../../config/json-text.ts'
import { ClusterError } from './cluster-error.ts'

export type JsonObject = Readonly<Record<string, unknown>>

/** Reads a JSON object that users may have edited. Throws CLUSTER_FOLDER. */
export function readJsonFile(path: string): JsonObject {
  try {
    const value = parseEditedJson(decodeText(readFileSync(path)))
    if (typeof value !== 'object' || value === null || Array.isArray(value)) {
      throw new Error('the file must contain a JSON object')
    }
    return value as JsonObject
  } catch (cause) {
    throw fileError('read', path, cause)
  }
}

/** Replaces a file atomically. Only its owner can read it, because users may add secrets. Throws CLUSTER_FOLDER. */
export function writeJsonFile(path: string, value: object): void {
  const temporary = `${path}.${process.pid}.tmp`
  try {
    mkdirSync(dirname(path), { recursive: true })
    writeFileSync(temporary, `${JSON.stringify(value, null, 2)}\n`, { mode: 0o600, flush: true })
    renameSync(temporary, path)
  } catch (cause) {
    throw fileError('write', path, cause)
  }
}

function fileError(verb: string, path: string, cause: unknown): ClusterError {
  const message = `cannot ${verb} ${path}: ${(cause as Error).message}`
  return new ClusterError('CLUSTER_FOLDER', message, { cause })
}

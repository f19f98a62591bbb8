import { ApogeeError, isMalformed } from '@apogee/base'
import type { Disk } from '@apogee/env'
import { JsonMap, type JsonValue, parseFastjson } from '@apogee/protocol'
import { readWhole } from '@apogee/store'
import type { BrokerConfig } from '../config/broker-config.ts'

const JSON_VALUES_MAX = 50_000_000

/** Reads a store that another process may be using. Paths are relative to its root. Methods throw a DiskError. */
export class StoreView {
  readonly config: BrokerConfig
  readonly disk: Disk
  readonly root: string

  constructor(config: BrokerConfig, disk: Disk) {
    this.config = config
    this.disk = disk
    this.root = config.values.storePathRootDir
  }

  get hasApogeeRun(): boolean {
    return this.has('lock.owner') || this.has('apogee.checkpoint')
  }

  has(path: string): boolean {
    return this.disk.exists(`${this.root}/${path}`)
  }

  isFolder(path: string): boolean {
    return this.disk.stat(`${this.root}/${path}`)?.isFolder === true
  }

  list(path: string): string[] {
    return this.isFolder(path) ? this.disk.list(`${this.root}/${path}`) : []
  }

  size(path: string): number {
    return this.disk.stat(`${this.root}/${path}`)?.size ?? 0
  }

  /** The latest modification time among `paths`; 0 if none exists. */
  modifiedMs(paths: readonly string[]): number {
    const times = paths.map((path) => this.disk.stat(`${this.root}/${path}`)?.modifiedMs ?? 0)
    return times.reduce((a, b) => Math.max(a, b), 0)
  }

  /** Whether a RocksDB directory has table files or write-ahead log entries. An unused database has neither. */
  hasRows(path: string): boolean {
    return this.list(path).some(
      (name) => /^\d+\.(sst|log)$/.test(name) && this.size(`${path}/${name}`) > 0,
    )
  }

  /** Returns a map in a JSON file, or in its backup during a save. Throws CONFIG_FILE_DAMAGED if neither can be parsed. */
  table(path: string, field: string): ReadonlyMap<string, JsonValue> {
    let isDamaged = false
    for (const name of [path, `${path}.bak`]) {
      const bytes = readWhole(this.disk, `${this.root}/${name}`, { readOnly: true })
      if (bytes === null) continue
      const json = parseFastjson(bytes, { valuesMax: JSON_VALUES_MAX })
      if (!isMalformed(json)) return fieldsOf(fieldsOf(json).get(field))
      isDamaged = true
    }
    if (isDamaged) throw new ApogeeError('CONFIG_FILE_DAMAGED', 'the file is not valid JSON')
    return new Map()
  }
}

export function fieldsOf(value: JsonValue | undefined): ReadonlyMap<string, JsonValue> {
  return value instanceof JsonMap ? value.fields : new Map()
}

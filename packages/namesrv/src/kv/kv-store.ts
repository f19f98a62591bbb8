import { ApogeeError, type Logger } from '@apogee/base'
import type { Env } from '@apogee/env'
import type { ConfigChecksums } from '@apogee/store'
import { TextFile } from '../text-file.ts'
import { KvTable } from './kv-table.ts'

interface KvStoreOptions {
  /** Absolute path of kvConfig.json; empty = in memory only. */
  path: string
  /** Largest size of the table as JSON. */
  bytesMax: number
  /** Largest number of changes that are being saved or wait for that; further ones are refused. Default 64. */
  changesWaitingMax?: number
}

/** The KV table and its file. Changes become visible only when they are durable: no crash takes back what was read. */
export class KvStore {
  private current = new KvTable()
  private readonly options: KvStoreOptions
  private readonly file: TextFile | null
  private readonly log: Logger
  private saving: Promise<unknown> = Promise.resolve()
  private waiting = 0

  constructor(
    options: KvStoreOptions,
    deps: {
      env: Pick<Env, 'disk' | 'clock'>
      log: Logger
      checksums?: ConfigChecksums | undefined
    },
  ) {
    this.options = options
    this.log = deps.log
    const { path, bytesMax } = options
    this.file =
      path === '' ? null : new TextFile(path, { bytesMax, checksums: deps.checksums }, deps.env)
  }

  get table(): KvTable {
    return this.current
  }

  /** Reads the file, or its backup. Throws CONFIG_FILE_DAMAGED, or the DiskError. */
  load(): void {
    const found = this.file?.load((text) => KvTable.parse(text)) ?? null
    if (found === null) return
    this.current = found.value
    if (found.isDamaged) {
      this.log.warn(
        { event: 'kv_config_from_backup', path: this.options.path },
        'The KV configuration file is damaged; the NameServer loaded its backup',
      )
    }
  }

  /**
   * Changes the table, in the order of the calls. Resolves to null, or to the reason why nothing has changed:
   * KV_CONFIG_TOO_LARGE, KV_CONFIG_BUSY, KV_CONFIG_NOT_SAVED.
   */
  async change(edit: (table: KvTable) => KvTable): Promise<ApogeeError | null> {
    const { changesWaitingMax = 64 } = this.options
    if (this.waiting >= changesWaitingMax) {
      return new ApogeeError('KV_CONFIG_BUSY', `changesWaitingMax=${changesWaitingMax} reached`)
    }
    this.waiting++
    const turn = this.saving.then(() => this.saveChange(edit))
    this.saving = turn
    const error = await turn
    this.waiting--
    return error
  }

  /** Resolves once no change is being saved. */
  async settled(): Promise<void> {
    await this.saving
  }

  private async saveChange(edit: (table: KvTable) => KvTable): Promise<ApogeeError | null> {
    const next = edit(this.current)
    if (next === this.current) return null
    const text = next.toJson()
    const { bytesMax } = this.options
    if (Buffer.byteLength(text) > bytesMax) {
      return new ApogeeError('KV_CONFIG_TOO_LARGE', `more than kvConfigBytesMax=${bytesMax}`)
    }
    try {
      await this.file?.save(text)
    } catch (cause) {
      const reason = cause instanceof Error ? cause.message : String(cause)
      this.log.error(
        { event: 'kv_config_save_failed', path: this.options.path, reason },
        'The KV configuration could not be saved; the change is rejected',
      )
      return new ApogeeError('KV_CONFIG_NOT_SAVED', reason, { cause })
    }
    this.current = next
    return null
  }
}

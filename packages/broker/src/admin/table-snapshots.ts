// Apache's paging of topics (request code 21) and groups (201): a caller names a row number and the table's version, and
// starts again if a page has another version. Later pages therefore come from a snapshot of the version that the caller
// names, so that it finishes although the table keeps changing.

import { isMalformed, mapSteps, type Steps } from '@apogee/base'
import { type Clock, IdleCache, inSlices } from '@apogee/env'
import { DataVersion, decodeBody, NameList, ONLY_LISTED_FIELD } from '@apogee/protocol'
import { type Answer, type Request, success } from '@apogee/remoting'
import type { BrokerConfig } from '../config/broker-config.ts'
import { answerTable, isKnown, versionText } from '../versions/table-version.ts'
import { bodyOf } from './admin-common.ts'
import { encodedAnswer } from './listings.ts'

/** Snapshots of one table. Each takes 8 bytes for a row. The one that has been idle for longest is dropped first. */
export const SNAPSHOTS_MAX = 16
const COPY_ATTEMPTS = 3

export interface SnapshotDeps {
  clock: Clock
  config: BrokerConfig
  store: { readonly maxPhysicalOffset: number }
}

/** Its rows are replaced, never modified. */
interface Table<T> {
  readonly dataVersion: DataVersion
  readonly size: number
  all(): Iterable<T>
  select(name: string): T | undefined
}

interface Snapshot<T> {
  readonly rows: readonly T[]
  readonly version: DataVersion
  /** An end of the log at which the table had exactly the names of `rows`. */
  logEnd: number
}

/** The fields with which a caller asks for a page. All are null for the whole table. */
export interface PageRequest {
  /** JSON of the data version that the caller got with its first page. */
  readonly dataVersion: string | null
  readonly first: number | null
  readonly max: number | null
}

export interface TableFormat<T> {
  /** The response field with the number of rows in all pages. */
  readonly totalField: string
  encode(rows: readonly T[], version: DataVersion): Steps<Buffer>
}

export class TableSnapshots<T> {
  private readonly table: Table<T>
  private readonly format: TableFormat<T>
  private readonly deps: SnapshotDeps
  /** By version, in the order of their last use. */
  private readonly snapshots: IdleCache<string, Promise<Snapshot<T>>>

  constructor(table: Table<T>, format: TableFormat<T>, deps: SnapshotDeps) {
    this.table = table
    this.format = format
    this.deps = deps
    this.snapshots = new IdleCache(deps.clock, () => SNAPSHOTS_MAX)
  }

  async answer({ body, fields }: Request<unknown>, page: PageRequest): Promise<Answer> {
    const { config, store } = this.deps
    const current = versionText(this.table.dataVersion)
    if (isKnown(fields, current)) {
      const logEnd = store.maxPhysicalOffset
      return answerTable(fields, { version: current, logEnd, fullTable: () => success() })
    }
    if (fields.has(ONLY_LISTED_FIELD)) return await this.listed(body)
    const asked = parseVersion(page.dataVersion)
    const isContinued = asked !== null && (asked === current || this.snapshots.has(asked))
    const version = isContinued ? asked : current
    const snapshot = await this.snapshotOf(version)
    if (version === versionText(this.table.dataVersion)) snapshot.logEnd = store.maxPhysicalOffset
    const { enableSplitMetadata, splitMetadataSize } = config.values
    const wantsAll = page.dataVersion === null && page.first === null && page.max === null
    const first = isContinued ? Math.max(0, page.first ?? 0) : 0
    const count = Math.max(0, Math.min(splitMetadataSize, page.max ?? splitMetadataSize))
    const { logEnd, rows } = snapshot
    const part = wantsAll || !enableSplitMetadata ? rows : rows.slice(first, first + count)
    const answer = await this.encoded(part, snapshot.version, rows.length)
    return answerTable(fields, { version, logEnd, fullTable: () => answer })
  }

  private async listed(body: Buffer): Promise<Answer> {
    const names = bodyOf(NameList, body)
    if ('refusal' in names) return names.refusal
    const rows = [...new Set(names.value)].flatMap((name) => this.table.select(name) ?? [])
    return await this.encoded(rows, this.version(), rows.length)
  }

  private async encoded(rows: readonly T[], version: DataVersion, total: number): Promise<Answer> {
    const answer = await encodedAnswer(this.deps.clock, this.format.encode(rows, version))
    return { ...answer, fields: new Map([[this.format.totalField, String(total)]]) }
  }

  /** `version` is the current one, or has a snapshot. */
  private snapshotOf(version: string): Promise<Snapshot<T>> {
    const { snapshots } = this
    const snapshot = snapshots.get(version) ?? inSlices(this.deps.clock, this.copy())
    return snapshots.set(version, snapshot)
  }

  /**
   * The copy gets the version of its start, so a slave fetches later changes again. It has every row that exists at its
   * end, because new rows are appended. It has more if a row was deleted meanwhile, and is then repeated.
   */
  private *copy(): Steps<Snapshot<T>> {
    const { table } = this
    const version = this.version()
    for (let attempt = 1; ; attempt++) {
      // The last attempt is not interrupted, which takes less than a millisecond for 100,000 rows.
      const rows =
        attempt > COPY_ATTEMPTS ? [...table.all()] : yield* mapSteps(table.all(), (row) => row)
      const logEnd = this.deps.store.maxPhysicalOffset
      if (rows.length === table.size) return { rows, version, logEnd }
    }
  }

  private version(): DataVersion {
    const { counter, stateVersion, timestamp } = this.table.dataVersion
    return { counter, stateVersion, timestamp }
  }
}

/** Converts the JSON of a data version to `versionText`; null if it cannot be read. */
function parseVersion(json: string | null): string | null {
  const version = decodeBody(DataVersion, Buffer.from(json ?? ''))
  return isMalformed(version) ? null : versionText(version)
}

import { applyNow } from '@apogee/env'
import { prepareFolders, removeTree } from '../folders.ts'
import type { Conversion } from './conversion.ts'
import type { PartialStore } from './partial-store.ts'
import { deletionsOf } from './settle-queues.ts'
import { readIfPresent } from './source-files.ts'
import { lastVoteOf } from './source-member.ts'

/** Replaces the target's config/ with the files of the source's. */
export function copyTables(work: Conversion): void {
  const { disk, source, target } = work
  const folder = `${source.root}/config`
  removeTree(disk, `${target.root}/config`)
  prepareFolders(disk, [`${target.root}/config`])
  // While a running broker saves a table, only its backup may exist. The new broker then reads that.
  const tables = new Set(disk.list(folder).map((name) => name.replace(/\.bak$/, '')))
  for (const table of tables) {
    const names = [table, `${table}.bak`].filter((it) => !disk.stat(`${folder}/${it}`)?.isFolder)
    const files = names.map((name) => [name, readIfPresent(disk, `${folder}/${name}`)] as const)
    for (const [name, bytes] of files) if (bytes !== null) write(work, name, bytes)
  }
}

/** Adds the tables that only Apogee has. */
export function writeOwnTables(work: Conversion, store: PartialStore): void {
  const { end, fileTimes, lastMs } = store.state
  const { clock, disk, source } = work
  const newestMs = Math.min(lastMs, clock.wallMs())
  const ages = fileTimes.map(([start, ms]) => [start, Math.max(0, newestMs - ms)] as const)
  const tables = {
    fileAges: Object.fromEntries(ages),
    deletedTopics: { deletedTopicTable: Object.fromEntries(deletionsOf(store)) },
    replicaState: {
      converted: {
        id: source.selfId,
        ...lastVoteOf(disk, source),
        end,
        hasStoredLast: store.hasStoredLast(),
      },
    },
  }
  for (const [name, table] of Object.entries(tables)) {
    write(work, `${name}.json`, Buffer.from(JSON.stringify(table)))
  }
}

function write({ disk, target }: Conversion, name: string, bytes: Buffer): void {
  applyNow(disk, [{ kind: 'replace', path: `${target.root}/config/${name}`, chunks: [bytes] }])
}

// The steps that change the files of one store. A server that runs is stopped for the change, and started again.
import { restoreBackup } from '@apogee/broker'
import { BACKUP_FOLDER } from '@apogee/broker/testing'
import type { History } from './history.ts'
import { isGroup, isPair, type Layout, machinesOf } from './layouts.ts'
import type { Circumstance } from './ledger.ts'
import type { Server } from './server.ts'
import type { Step } from './step.ts'
import { ROOT, type StoredMessage, Volume } from './volume.ts'

const LOG = `${ROOT}/commitlog`
const ASIDE = '/unmounted'
const SECTOR_BYTES = 512
const CHECKED_ROWS = /"(?:orders|rare)(?:@restarted.*?)?":\s*{[^}]*}/g
const PLACES = ['first', 'middle', 'last'] as const
type Place = (typeof PLACES)[number]

/** Every entry that a store has in these histories, apart from the commit log. */
const ENTRIES = [
  'consumequeue',
  'index',
  'config',
  'checkpoint',
  'abort',
  'lock',
  'raft',
  ...['checkpoint', 'checked', 'queues', 'index', 'tables', 'raft'].map((name) => `apogee.${name}`),
]
/** The files that Apache's users delete when a broker does not start. */
const APACHE_REMEDY = ['consumequeue', 'checkpoint', 'abort']
const TABLES = [
  'topics',
  'subscriptionGroup',
  'consumerOffset',
  'delayOffset',
  'deletedTopics',
  'identity',
  'replicaState',
  'logBreaks',
  'site',
]

const DELETED: Readonly<Record<string, Circumstance>> = {
  config: 'no config',
  lock: 'no lock',
  checkpoint: 'no checkpoint',
  'apogee.checkpoint': 'no checkpoint',
}

const REVERTED: Readonly<Record<string, readonly Circumstance[]>> = {
  commitlog: ['gap', 'older log'],
  consumequeue: ['forgotten'],
  config: ['forgotten', 'older offsets'],
  'config/consumerOffset.json': ['forgotten', 'older offsets'],
}

interface Change {
  /** `%` stands for the server. */
  readonly text: string
  readonly kind: string
  readonly circumstances: readonly Circumstance[]
  readonly isPossible?: (server: Server, history: History) => boolean
  readonly apply: (server: Server, history: History) => Promise<void> | void
}

export function storeSteps(layout: Layout): Step[] {
  const changes = [
    ...VOLUME_CHANGES,
    ...DELETIONS,
    ...DAMAGE,
    ...(isPair(layout) || isGroup(layout) ? [PEER_COPY] : []),
  ]
  return machinesOf(layout).flatMap(({ name }) =>
    changes.map(
      ({ apply, circumstances, isPossible, kind, text }): Step => ({
        text: text.replace('%', name),
        kind,
        isPossible: (history) => isPossible?.(history.scene.server(name), history) ?? true,
        perform(history) {
          const server = history.scene.server(name)
          return history.scene.whileStopped(server, async () => {
            await history.byOperator(() => apply(server, history))
            history.scene.ledger.note(...circumstances)
            server.changes.push(text)
            if (circumstances.some((one) => one === 'rollback' || one === 'older log'))
              server.rollbacks++
          })
        },
      }),
    ),
  )
}

function pick<T>(all: readonly T[], place: Place): T | undefined {
  return all.at({ first: 0, middle: all.length >> 1, last: -1 }[place])
}

const has =
  (path: string) =>
  (server: Server): boolean =>
    server.host.disk.exists(path)
const hasSnapshot = ({ snapshot, unmounted }: Server): boolean =>
  snapshot !== null && unmounted === null
const isMounted = ({ unmounted }: Server): boolean => unmounted === null
const hasLog = ({ volume }: Server): boolean => volume.logFiles.length > 0

/** Follows "Files were missing, and are back" in the manual: keeps the log files that the broker has created meanwhile. */
export function mount(server: Server): void {
  const { unmounted, volume } = server
  if (unmounted === null) return
  for (const path of volume.logFiles) {
    const target = path.replace(LOG, ASIDE)
    if (!volume.disk.exists(target)) volume.move(path, target)
  }
  volume.move(ASIDE, unmounted)
  server.unmounted = null
}

const VOLUME_CHANGES: readonly Change[] = [
  {
    text: 'unmount the log of %',
    kind: 'mount',
    circumstances: ['fault', 'gap', 'unmounted'],
    isPossible: (server) => isMounted(server) && hasLog(server),
    apply(server) {
      server.volume.move(LOG, ASIDE)
      server.unmounted = LOG
    },
  },
  {
    text: 'mount the log of %',
    kind: 'mount',
    circumstances: [],
    isPossible: (one) => !isMounted(one),
    apply: mount,
  },
  {
    text: 'give % an empty volume',
    kind: 'replace',
    circumstances: ['rollback', 'no config'],
    isPossible: isMounted,
    apply: ({ volume }) => volume.remove(ROOT),
  },
  {
    text: 'roll % back to its snapshot',
    kind: 'restore',
    circumstances: ['rollback'],
    // This step is not possible while the history keeps the disk full, because the restored disk would have free space.
    isPossible: (server, { scene }) =>
      hasSnapshot(server) && scene.hindrances.get(server.name)?.cause !== 'disk',
    apply(server) {
      server.host.restore(server.snapshot!.volume.disk)
      server.lockId = server.snapshot!.lockId
      server.unmounted = server.snapshot!.unmounted
    },
  },
  {
    text: 'restore the backup on %',
    kind: 'restore',
    circumstances: ['rollback'],
    isPossible: (server) =>
      hasSnapshot(server) && server.brokerName === 'broker-a' && !server.isWitness,
    async apply(server, { scene }) {
      server.volume.remove(ROOT)
      server.volume.copyFrom(new Volume(scene.backups.host.disk), BACKUP_FOLDER)
      await restoreBackup(BACKUP_FOLDER, ROOT, server.host.boot())
      server.host.kill()
      server.volume.remove(BACKUP_FOLDER)
      server.lockId = server.newLockId()
    },
  },
  ...Object.entries(REVERTED).map(
    ([entry, circumstances]): Change => ({
      text: `put back the older ${entry} of %`,
      kind: 'revert',
      circumstances: ['fault', ...circumstances],
      isPossible: (server) =>
        hasSnapshot(server) && server.snapshot!.volume.disk.exists(`${ROOT}/${entry}`),
      apply: ({ snapshot, volume }) => volume.copyFrom(snapshot!.volume, `${ROOT}/${entry}`),
    }),
  ),
]

const peerOf = (server: Server, { scene }: History): Server | undefined =>
  scene.brokers.find((one) => one !== server && one.site === server.site)

const PEER_COPY: Change = {
  text: "give % a copy of its peer's store",
  kind: 'replace',
  circumstances: ['rollback'],
  isPossible: (server, history) =>
    isMounted(server) && !server.isWitness && peerOf(server, history) !== undefined,
  apply(server, history) {
    server.volume.copyFrom(new Volume(peerOf(server, history)!.host.backUp()), ROOT)
    server.lockId = server.newLockId()
  },
}

function deletion(what: string, entries: readonly string[], kind = 'delete'): Change {
  return {
    text: `delete ${what} of %`,
    kind,
    circumstances: ['fault', 'forgotten', ...entries.flatMap((entry) => DELETED[entry] ?? [])],
    isPossible: (server) => entries.some((entry) => has(`${ROOT}/${entry}`)(server)),
    apply({ volume }) {
      for (const entry of entries) volume.remove(`${ROOT}/${entry}`)
    },
  }
}

const DELETIONS: readonly Change[] = [
  {
    ...deletion('commitlog', ['commitlog'], 'lose-log'),
    circumstances: ['fault', 'gap'],
    isPossible: (one) => hasLog(one) && isMounted(one),
  },
  ...PLACES.map(
    (place): Change => ({
      text: `delete the ${place} log file of %`,
      kind: 'lose-log',
      circumstances: ['fault', 'gap'],
      isPossible: ({ volume }) => volume.logFiles.length > 2,
      apply: ({ volume }) => volume.remove(pick(volume.logFiles, place)!),
    }),
  ),
  ...ENTRIES.map((entry) => deletion(entry, [entry])),
  deletion(APACHE_REMEDY.join(', '), APACHE_REMEDY),
  ...TABLES.map((name) => deletion(`config/${name}.json`, [`config/${name}.json`], 'tables')),
]

function recordDamage(
  text: string,
  place: Place,
  damage: (file: Buffer, record: StoredMessage) => void,
): Change {
  const recordOf = ({ volume }: Server): StoredMessage | undefined =>
    pick(volume.messagesIn(volume.logFiles), place)
  return {
    text,
    kind: 'damage',
    circumstances: ['fault'],
    isPossible: (server) => recordOf(server) !== undefined,
    apply(server) {
      const record = recordOf(server)
      if (record === undefined) return
      const file = server.volume.read(record.path)
      damage(file, record)
      server.host.disk.overwrite(record.path, file)
    },
  }
}

const DAMAGE: readonly Change[] = [
  ...PLACES.map((place) =>
    recordDamage(`flip a bit in the ${place} message of %`, place, (file, { position }) => {
      file[file.indexOf('<m', position + 84)]! ^= 1
    }),
  ),
  recordDamage('misdirect a write to the middle message of %', 'middle', (file, { position }) => {
    const at = position - (position % SECTOR_BYTES)
    const from = at === 0 ? file.indexOf('<m', SECTOR_BYTES) & -SECTOR_BYTES : 0
    file.copy(file, at, Math.max(0, from), Math.max(0, from) + SECTOR_BYTES)
  }),
  ...['topics', 'consumerOffset'].map((name): Change => {
    const path = `${ROOT}/config/${name}.json`
    return {
      text: `zero config/${name}.json of %`,
      kind: 'zero',
      circumstances: ['fault'],
      isPossible: has(path),
      apply({ host, volume }, { scene }) {
        const rowsOf = (file: string): string | undefined =>
          volume.read(file).toString().match(CHECKED_ROWS)?.join()
        if (rowsOf(path) !== rowsOf(`${path}.bak`)) scene.ledger.note('forgotten')
        host.disk.overwrite(path, volume.read(path).fill(0))
      },
    }
  }),
]

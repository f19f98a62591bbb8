import { resolve } from 'node:path'
import { isMalformed } from '@apogee/base'
import { type Disk, type DiskError, NamePlaces, windowsName } from '@apogee/env'
import { ErrorCode, RocketMQError } from '../../api/errors.ts'
import type { MessageQueue } from '../../api/message.ts'
import type { ClientLogger } from '../../api/options.ts'
import {
  decodeLocalOffsets,
  encodeLocalOffsets,
  mergeOffsets,
  type QueueOffset,
} from '../../core/offset-table.ts'
import { isSameQueue } from '../../core/queue-key.ts'
import type { Client } from '../../remote/contract.ts'
import {
  type OffsetOf,
  type OffsetStore,
  OffsetsNotStored,
  type StoredOffset,
} from './offset-store.ts'

const FILE_NAME = 'offsets.json'
/** Files above this size are not read. The offsets of a group are never that long, so it is not an offset file. */
const FILE_MAX_SIZE = 64 * 1024 * 1024
/** Folder of local offsets below the home folder, as in Java. */
const LOCAL_OFFSETS_FOLDER = '.rocketmq_offsets'
/**
 * Default instance names of earlier versions: process id and a random number. They changed with each start, so those
 * versions wrote to a new folder each time.
 */
const PASSING_INSTANCE = /^@\d+#\d+$/

/**
 * Opens the store for the offsets of a broadcasting member, in a folder that the member finds again after a restart:
 * `<clientId>/<group>`. The instance name in `clientId` is DEFAULT when the user has chosen none, as in Java. A second
 * member with the same name in this process gets the folder `<clientId>#2/<group>`, and gets it again after a restart
 * if the members are made in the same order. Throws RMQ_OFFSET_STORE.
 */
export function openLocalOffsets(
  client: Client,
  folder: string | undefined,
  group: string,
): FileOffsetStore {
  const root = resolve(folder ?? `${client.homeFolder}/${LOCAL_OFFSETS_FOLDER}`)
  const { offsetFolders, localName, env, log } = client
  const folderOf = (number: number): string =>
    `${root}/${localName}${number === 1 ? '' : `#${number}`}/${group}`
  let number = 1
  while (offsetFolders.has(folderOf(number))) number++
  const own = folderOf(number)
  const store = new FileOffsetStore(env.disk, log, {
    folder: placeOf(env.disk, root, own),
    writer: client.clientId,
    inherited: number === 1 ? passingFolder(client, root, group) : null,
    closed: () => offsetFolders.delete(own),
  })
  store.load()
  offsetFolders.add(own)
  return store
}

/** Separates groups and instances whose names differ only in case. Throws RMQ_OFFSET_STORE. */
function placeOf(disk: Disk, root: string, folder: string): string {
  let path = root
  try {
    for (const name of folder.slice(root.length + 1).split('/')) {
      const place = NamePlaces.of(disk, path)?.claim(name)
      // Other members find the claim only on the disk.
      if (place !== undefined) disk.makeFolder(place)
      path = place ?? `${path}/${name}`
    }
  } catch (cause) {
    throw new RocketMQError(ErrorCode.OFFSET_STORE, `cannot create ${folder}`, { cause })
  }
  return path
}

/**
 * Returns the folder that an earlier version has written for this group, under a name that changed with each start. If
 * there are several, returns the one written last.
 */
function passingFolder(client: Client, root: string, group: string): string | null {
  const { disk } = client.env
  const [ip = '', , ...unit] = client.localName.split('@')
  const end = unit.length === 0 ? '' : `@${unit.join('@')}`
  let latest: string | null = null
  let latestMs = -1
  for (const name of disk.list(root)) {
    if (!name.startsWith(ip) || !name.endsWith(end)) continue
    if (!PASSING_INSTANCE.test(name.slice(ip.length, name.length - end.length))) continue
    const path = `${root}/${name}/${group}`
    const modifiedMs = disk.stat(`${path}/${FILE_NAME}`)?.modifiedMs ?? -1
    if (modifiedMs <= latestMs) continue
    latest = path
    latestMs = modifiedMs
  }
  return latest
}

interface FileOffsetPlace {
  readonly folder: string
  /** Part of the name of the temporary file. It differs between processes, because several may write to the same folder. */
  readonly writer: string
  /** Folder whose offsets are taken over as long as `folder` has none, or null. */
  readonly inherited: string | null
  /** Called when the store no longer writes to the folder. */
  closed(): void
}

/**
 * Stores the offsets of a broadcasting member in `<folder>/offsets.json` and keeps the previous version as
 * `offsets.json.bak`. The format is that of Java's LocalFileOffsetStore, so a service can be moved to or from Java
 * without losing its position.
 */
export class FileOffsetStore implements OffsetStore {
  private readonly disk: Disk
  private readonly log: ClientLogger
  private readonly place: FileOffsetPlace
  private entries: QueueOffset[] = []
  private isLoaded = false

  constructor(disk: Disk, log: ClientLogger, place: FileOffsetPlace) {
    this.disk = disk
    this.log = log
    this.place = place
  }

  get path(): string {
    return `${this.place.folder}/${FILE_NAME}`
  }

  /**
   * Reads the file, or its `.bak` when the file is missing or damaged. Throws RMQ_OFFSET_STORE when the file exists and
   * neither can be read.
   */
  load(): void {
    if (this.isLoaded) return
    const { inherited } = this.place
    let offsets = this.readFile(this.path) ?? this.readFile(`${this.path}.bak`)
    if (offsets === null && this.disk.exists(this.path)) {
      const text = `${this.path} and its .bak cannot be read: delete both to start without stored offsets`
      throw new RocketMQError(ErrorCode.OFFSET_STORE, text)
    }
    if (offsets === null && inherited !== null) {
      offsets = this.readFile(`${inherited}/${FILE_NAME}`)
    }
    this.entries = offsets ?? []
    this.isLoaded = true
  }

  read(queue: MessageQueue): Promise<StoredOffset> {
    const entry = this.entries.find(([known]) => isSameQueue(known, queue))
    return Promise.resolve(entry?.[1] ?? null)
  }

  persist(offsets: readonly OffsetOf[]): readonly OffsetOf[] {
    try {
      this.write(offsets, false)
      return offsets
    } catch (error) {
      this.log.error({ event: 'offsets_not_written', path: this.path, err: error })
      return []
    }
  }

  persistNow(offsets: readonly OffsetOf[]): Promise<void> {
    try {
      this.write(offsets, true)
      return Promise.resolve()
    } catch (cause) {
      const text = `${this.path} cannot be written`
      return Promise.reject(new OffsetsNotStored(offsets, text, cause))
    }
  }

  close(): void {
    this.place.closed()
  }

  private write(offsets: readonly OffsetOf[], isDurable: boolean): void {
    const changed = offsets.map(({ queue, offset }) => [queue, offset] as const)
    const isChanged = changed.length > 0
    this.entries = mergeOffsets(this.entries, changed)
    if (isChanged || isDurable) this.writeFile(isDurable)
  }

  /**
   * Writes the new version to a temporary file. Once it is complete, the old version becomes `.bak` and the new one
   * takes its place.
   */
  private writeFile(isDurable: boolean): void {
    const bytes = encodeLocalOffsets(this.entries)
    const { folder, writer } = this.place
    const next = `${this.path}.${this.disk.isWindows === true ? windowsName(writer) : writer}.tmp`
    this.disk.makeFolder(folder)
    this.disk.remove(next)
    const file = this.disk.open(next, { create: true })
    try {
      file.writeNow(bytes, 0)
      if (isDurable) file.syncNow()
    } finally {
      file.close()
    }
    this.keepOld()
    this.disk.rename(next, this.path)
    if (isDurable) this.disk.syncDirectory(folder)
  }

  private keepOld(): void {
    try {
      this.disk.rename(this.path, `${this.path}.bak`)
    } catch (error) {
      // There is no old version yet, or another member has just renamed it.
      if ((error as DiskError).code !== 'ENOENT') throw error
    }
  }

  private readFile(path: string): QueueOffset[] | null {
    const size = this.disk.stat(path)?.size ?? 0
    if (size === 0 || size > FILE_MAX_SIZE) return null
    const bytes = Buffer.alloc(size)
    const file = this.disk.open(path)
    try {
      file.readNow(bytes, 0, size, 0)
    } finally {
      file.close()
    }
    const offsets = decodeLocalOffsets(bytes)
    if (!isMalformed(offsets)) return offsets
    this.log.warn({ event: 'offsets_unreadable', path, detail: offsets.detail })
    return null
  }
}

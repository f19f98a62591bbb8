// Writes stores in the format of an Apache DLedger broker.
import { writeInt64 } from '@apogee/base'
import type { Disk } from '@apogee/env'
import { encodeRecord, type MessageExt, RECORD_MAGIC_BLANK } from '@apogee/protocol'
import { fileName } from '../consume-queue/layout.ts'
import type { Source } from '../convert/conversion.ts'
import { folderOf, removalOf } from '../folders.ts'

const HOST = { address: '127.0.0.1', port: 1 }
const QUEUE_UNITS = 50
const DEFAULTS: MessageExt = {
  version: 1,
  topic: 'T',
  queueId: 0,
  queueOffset: 0,
  physicalOffset: 0,
  flag: 0,
  sysFlag: 0,
  body: Buffer.from('body'),
  properties: new Map([['TAGS', 'some']]),
  bornTimestamp: 1,
  bornHost: HOST,
  storeTimestamp: 1,
  storeHost: HOST,
  reconsumeTimes: 0,
  preparedTransactionOffset: 0,
}

/** Returns the entry at a log offset. Without a message, it is the empty entry of a new leader. */
export function dledgerEntry(offset: number, term: number, message?: Partial<MessageExt>): Buffer {
  const fields = { ...DEFAULTS, ...message, physicalOffset: offset + 48 }
  const entry = Buffer.concat([Buffer.alloc(48), ...(message ? [encodeRecord(fields)] : [])])
  entry.writeInt32BE(1, 0)
  entry.writeInt32BE(entry.length, 4)
  writeInt64(entry, 16, term)
  writeInt64(entry, 24, offset)
  entry.writeInt32BE(entry.length - 48, 44)
  return entry
}

/** The store of one member, by default of n0 and with log files of 8 KiB. */
export class DLedgerStore {
  readonly messages: MessageExt[] = []
  /** The end of each consume queue, by `topic/queueId`. */
  readonly ends: Map<string, number> = new Map()
  end = 0
  term = 1
  nowMs = 1_000_000
  /** The index of the last entry. */
  index = -1
  readonly source: Source
  private readonly fileSize: number
  disk: Disk
  private readonly root: string
  private readonly plainFiles: number

  /** The first `plainFiles` files are an ordinary commit log. */
  constructor(
    disk: Disk,
    root: string,
    plainFiles = 0,
    { fileSize = 8192, selfId = 'n0' }: { fileSize?: number; selfId?: string } = {},
  ) {
    const logFolders = [`${root}/commitlog`, `${root}/dledger-${selfId}/data`]
    this.source = { root, logFolders, brokerName: 'broker-a', selfId }
    this.fileSize = fileSize
    this.disk = disk
    this.root = root
    this.plainFiles = plainFiles
  }

  add(fields: Partial<MessageExt> = {}, isDispatched = true): MessageExt {
    const queue = `${fields.topic ?? 'T'}/${fields.queueId ?? 0}`
    const queueOffset = this.ends.get(queue) ?? 0
    const draft = { ...DEFAULTS, queueOffset, storeTimestamp: ++this.nowMs, ...fields }
    const size = encodeRecord(draft).length
    this.reserve(size + 48)
    const isPlain = this.isPlain(this.end)
    const message = { ...draft, physicalOffset: this.end + (isPlain ? 0 : 48) }
    this.append(isPlain ? encodeRecord(message) : this.entry(message))
    this.messages.push(message)
    if (!isDispatched) return message
    const unit = Buffer.alloc(20)
    writeInt64(unit, 0, message.physicalOffset)
    unit.writeInt32BE(size, 8)
    const name = fileName(Math.floor(queueOffset / QUEUE_UNITS), QUEUE_UNITS * 20)
    this.write(
      `consumequeue/${queue}/${name}`,
      unit,
      (queueOffset % QUEUE_UNITS) * 20,
      QUEUE_UNITS * 20,
    )
    this.ends.set(queue, queueOffset + 1)
    writeInt64(unit, 8, this.nowMs)
    this.write('checkpoint', unit)
    return message
  }

  elect(): void {
    this.reserve(48)
    if (this.isPlain(this.end)) return
    this.term++
    this.append(this.entry())
  }

  /** Saves the committed index, as a running broker does every few seconds. */
  commit(index: number = this.index): void {
    this.writeMemberFile('checkpoint', `endIndex=${this.index}\ncommittedIndex=${index}\n`)
  }

  vote(id: string): void {
    this.writeMemberFile('currterm', `currTerm=${this.term}\nvoteLeader=${id}\n`)
  }

  /** Adds a leader's message. The queue ignores an offset that it has already, except for 0. */
  replicate(message: MessageExt): void {
    const { queueId, queueOffset, topic } = message
    this.add(
      message,
      queueOffset === 0 || queueOffset >= (this.ends.get(`${topic}/${queueId}`) ?? 0),
    )
  }

  deleteTopic(topic: string): void {
    const { disk } = this
    const folder = `${this.root}/consumequeue/${topic}`
    // Synced, so that a simulated power failure does not apply them to a later topic of this name.
    for (const { path } of disk.exists(folder) ? removalOf(disk, folder) : []) {
      disk.remove(path)
      disk.syncDirectory(folderOf(path))
    }
    for (const queue of this.ends.keys()) if (queue.startsWith(`${topic}/`)) this.ends.delete(queue)
  }

  /** Returns the relative path of the log file that contains an offset. */
  fileOf(offset: number): string {
    const folder = this.isPlain(offset) ? 'commitlog' : `dledger-${this.source.selfId}/data`
    return `${folder}/${fileName(Math.floor(offset / this.fileSize), this.fileSize)}`
  }

  overwrite(offset: number, bytes: Buffer): void {
    this.write(this.fileOf(offset), bytes, offset % this.fileSize, this.fileSize)
  }

  write(path: string, bytes: Buffer, position = 0, size = 0): void {
    const file = this.disk.open(`${this.root}/${path}`, { create: true, size })
    file.writeNow(bytes, position)
    file.close()
  }

  private writeMemberFile(name: string, text: string): void {
    const path = `dledger-${this.source.selfId}/${name}`
    this.disk.remove(`${this.root}/${path}`)
    this.write(path, Buffer.from(text))
  }

  private entry(message?: MessageExt): Buffer {
    const entry = dledgerEntry(this.end, this.term, message)
    writeInt64(entry, 8, ++this.index)
    return entry
  }

  private isPlain(offset: number): boolean {
    return offset < this.plainFiles * this.fileSize
  }

  private append(bytes: Buffer): void {
    this.overwrite(this.end, bytes)
    this.end += bytes.length
  }

  private reserve(size: number): void {
    const left = this.fileSize - (this.end % this.fileSize)
    if (size + 8 <= left) return
    const padding = Buffer.alloc(left)
    const words = this.isPlain(this.end) ? [left, RECORD_MAGIC_BLANK] : [-1, left]
    for (const [i, word] of words.entries()) padding.writeInt32BE(word, 4 * i)
    this.append(padding)
  }
}

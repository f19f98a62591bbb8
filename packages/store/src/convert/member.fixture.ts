import { deepEqual } from 'node:assert/strict'
import { powerCut, processKill } from '@apogee/env/sim'
import { prepareFolders } from '../folders.ts'
import { DLedgerStore } from '../testing/dledger-store.ts'
import {
  makeWorld,
  nextWorld,
  ROOT,
  TestStore,
  testOptions,
  type World,
} from '../testing/store-fixture.ts'
import type { Conversion, Converted } from './conversion.ts'
import { convertStore } from './convert-store.ts'

export const FILE_SIZE = 8192

/** A machine with a DLedger store and its conversion. */
export class Member {
  world: World
  readonly old: DLedgerStore
  /** The start of the old log. */
  min = 0

  constructor(seed: number, selfId = 'n0', plainFiles = 0) {
    this.world = makeWorld(seed)
    this.old = new DLedgerStore(this.world.disk, '/old', plainFiles, { selfId })
  }

  /** Adds and commits messages, about 20 for each file. */
  fill(count: number): this {
    for (let i = 0; i < count; i++) {
      const properties = new Map([['UNIQ_KEY', `key-${this.old.messages.length}`]])
      this.old.add({ properties, body: Buffer.alloc(250, 'x') })
    }
    this.old.commit()
    return this
  }

  /** Deletes the oldest log file, unless only two are left. */
  expire(): void {
    if (this.min + 2 * FILE_SIZE > this.old.end) return
    this.world.disk.remove(`/old/${this.old.fileOf(this.min)}`)
    this.min += FILE_SIZE
  }

  convert(more: Partial<Conversion> = {}): Promise<Converted> {
    const { old, world } = this
    const work = { ...world, source: old.source, target: testOptions(), ...more }
    return new TestStore(world).resolve(convertStore(work))
  }

  ahead(more: Partial<Conversion> = {}): Promise<Converted> {
    return this.convert({ isAhead: true, ...more })
  }

  /** Ends a conversion at its nth operation on the target, with a kill or a power failure. Returns whether it got there. */
  async crashAt(step: number, more: Partial<Conversion> = {}): Promise<boolean> {
    const { disk, prng } = this.world
    this.syncSource()
    let calls = 0
    const crash = (): World => {
      const kind = prng.chance(0.5) ? powerCut(prng.fork()) : processKill(prng.fork())
      return nextWorld(this.world, (clock) => disk.crash(kind, clock))
    }
    const isDue = ({ path }: { path: string }): boolean => path.startsWith(ROOT) && calls++ >= step
    disk.faults.failWhen(isDue, { code: 'EIO' })
    await this.convert(more).catch((error: unknown) => {
      if (calls <= step) throw error
    })
    this.world = crash()
    this.old.disk = this.world.disk
    return calls > step
  }

  get isComplete(): boolean {
    const { disk } = this.world
    return disk.exists(`${ROOT}/apogee.checkpoint`) && !disk.exists(`${ROOT}/restoring`)
  }

  /** The files below a directory, by their relative paths. */
  files(folder: string): Map<string, string> {
    const found = [...this.world.disk.contents()].filter(([path]) => path.startsWith(`${folder}/`))
    return new Map(
      found.map(([path, bytes]) => [path.slice(folder.length), Buffer.from(bytes).toString('hex')]),
    )
  }

  /** Returns each queue's range, and its messages with the number of records that a query for their key finds. */
  async view(root: string = ROOT): Promise<Record<string, string[]>> {
    const it = new TestStore(this.world, { root })
    const { store } = it
    const { crashed, records } = store.open()
    deepEqual([crashed, records], [false, 0], 'the first start recovers nothing')
    const queues: Record<string, string[]> = {}
    for (const topic of store.topics()) {
      for (const id of store.queuesOf(topic).filter((one) => store.maxOffset(topic, one) > 0)) {
        const lines = [`${store.minOffset(topic, id)}-${store.maxOffset(topic, id)}`]
        for (const { properties, queueOffset } of it.readAll(topic, id)) {
          const key = properties.get('UNIQ_KEY') ?? 'none'
          const found = await it.resolve(store.queryByKey(topic, key, 4, 0, 1e15))
          lines.push(`${queueOffset} ${key} ${found.records.length}`)
        }
        queues[`${topic}/${id}`] = lines
      }
    }
    await it.close()
    deepEqual(
      it.logs.filter(({ level }) => level === 'warn' || level === 'error'),
      [],
    )
    return queues
  }

  async assertEqualsOneShot(): Promise<void> {
    await this.convert({ target: testOptions({ root: '/once' }) })
    deepEqual(this.files(`${ROOT}/commitlog`), this.files('/once/commitlog'))
    deepEqual(await this.view(), await this.view('/once'))
  }

  private syncSource(): void {
    const { disk } = this.world
    for (const path of disk.contents().keys()) {
      if (!path.startsWith('/old')) continue
      disk.open(path).syncNow()
      for (let at = path.length; at > 0; at = path.lastIndexOf('/', at - 1)) {
        prepareFolders(disk, [path.slice(0, at)])
      }
    }
    if (disk.exists('/old/commitlog')) disk.syncDirectory('/old/commitlog')
  }
}

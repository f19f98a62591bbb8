import { deepEqual, equal, ok } from 'node:assert/strict'
import { isMalformed, Prng } from '@apogee/base'
import type { SimDisk } from '@apogee/env/sim'
import { decodeRecord } from '@apogee/protocol'
import { STARTING } from '../../broker-retention.ts'
import { RaftBrokers } from '../../replication/raft/testing/raft-brokers.ts'
import { heartbeatRequest } from '../../testing/requests.ts'
import type { BrokerNode } from '../../testing/server-world.ts'
import type { Manifest } from '../manifest.ts'
import { type Acknowledged, BackupLoad, idOf } from './backup-load.ts'
import { BackupMachine, expireFiles } from './backup-machine.ts'

const FILE_SIZE = 65_536
const STEP_MS = 40
const EARLY_MESSAGES = 3
const VALUES = {
  mappedFileSizeCommitLog: FILE_SIZE,
  maxMessageSize: 20_000,
  flushDiskType: 'SYNC_FLUSH',
  messageDelayLevel: '1s 2s 4s',
  transactionTimeOut: 1000,
  transactionCheckInterval: 1000,
  transactionCheckMax: 1000,
} as const

/** The disk of the machine that takes the backups at one moment, and what the backup on it must have. */
interface Copy {
  readonly disk: SimDisk
  readonly promised: readonly Acknowledged[]
}

/** Counts the events of histories, so that a test can tell whether they were eventful enough. */
export type Tally = Record<'backups' | 'killed' | 'crashes' | 'restores' | 'expired', number>

/**
 * A single master or a Raft group under load. Backups begin at random moments and are killed at times; brokers crash, and
 * retention deletes files. Some of the backups are restored afterwards, and judged against the log that the brokers had.
 */
export class BackupHistory {
  private readonly prng: Prng
  private readonly tally: Tally
  private readonly brokers: RaftBrokers
  private readonly load: BackupLoad
  private readonly machine: BackupMachine
  /** Each confirmed record by its offset, and the offset behind the last one. Retention waits for this list. */
  private readonly records = new Map<number, Buffer>()
  private recordsEnd = 0
  private readonly copies: Copy[] = []
  private isBackingUp = false
  private failure: unknown = null

  constructor(seed: number, tally: Tally) {
    this.prng = new Prng(seed)
    this.tally = tally
    const isRaft = seed % 2 === 0
    const values = { ...VALUES, enableDLegerCommitLog: isRaft }
    this.brokers = new RaftBrokers(seed, isRaft ? 3 : 1, values)
    this.load = new BackupLoad(this.brokers.cluster, this.prng)
    this.machine = new BackupMachine(this.brokers.cluster, () => this.load.address)
  }

  async play(steps: number, restores: number): Promise<void> {
    const { brokers, load } = this
    const { cluster } = brokers
    await cluster.startNameServers()
    for (const node of brokers.nodes) await this.start(node)
    await brokers.until(() => this.master !== undefined)
    for (const topic of ['orders', 'early']) await cluster.createTopic(this.master!, topic, 1)
    await cluster.fill(this.master!, 'early', EARLY_MESSAGES)
    for (let step = 0; step < steps; step++) await this.step(true)
    do await this.step(false)
    while (this.isBackingUp || this.copies.length === 0)
    await brokers.until(() => this.master !== undefined)
    await cluster.pass(100)
    await this.collectRecords()
    for (const node of brokers.nodes) node.kill()
    for (let i = 0; i < restores && this.copies.length > 0; i++) {
      const place = i === 0 ? this.copies.length - 1 : this.prng.below(this.copies.length)
      const values = { ...VALUES, namesrvAddr: '' }
      const node = cluster.node(`10.0.5.${i + 1}`, values)
      load.address = node.address
      await this.judge(node, this.copies.splice(place, 1)[0]!)
    }
  }

  private get master(): BrokerNode | undefined {
    return this.brokers.nodes.find(({ broker, isCut, simHost }) => {
      const services = simHost.isRunning && !isCut ? broker?.services : null
      return services?.config.values.brokerId === 0 && !services.ha.raft?.refusal()
    })
  }

  private async start(node: BrokerNode): Promise<void> {
    this.load.client.peek(node.address)?.abort('restarted')
    await node.start()
    const { logUsers, store } = node.services
    store.releaseBy((end, isNeeded) =>
      end > this.recordsEnd ? STARTING : logUsers.find(end, isNeeded),
    )
  }

  private async step(hasFaults: boolean): Promise<void> {
    const { brokers, load, master, prng } = this
    load.address = master?.address ?? load.address
    void load.send()
    if (prng.chance(0.3)) void load.pop(0.5)
    if (!this.isBackingUp && prng.chance(0.1)) this.beginBackup()
    await brokers.cluster.pass(1 + prng.below(2 * STEP_MS))
    if (this.failure !== null) throw this.failure
    await this.collectRecords()
    for (const node of brokers.nodes) {
      const isDue = node.isCut || (!node.simHost.isRunning && prng.chance(0.04))
      if (isDue || (!hasFaults && !node.simHost.isRunning)) await this.start(node)
    }
    if (hasFaults) this.fault()
  }

  private fault(): void {
    const { brokers, machine, master, prng, tally } = this
    const running = brokers.nodes.filter(({ simHost }) => simHost.isRunning)
    if (running.length > 0 && prng.chance(0.06)) expireFiles(running[prng.below(running.length)]!)
    if (this.isBackingUp && prng.chance(0.06)) {
      if (prng.chance(0.5)) machine.host.kill()
      else machine.host.cutPower()
      this.isBackingUp = false
      tally.killed++
      const promised = this.copies.at(-1)?.promised
      if (promised !== undefined) this.copies.push({ disk: machine.host.backUp(), promised })
    }
    if (running.length === brokers.nodes.length && master !== undefined && prng.chance(0.01)) {
      if (prng.chance(0.5)) master.kill()
      else master.simHost.cutPower()
      tally.crashes++
    }
  }

  private beginBackup(): void {
    const { machine } = this
    if (this.master === undefined) return
    const promised = [...this.load.acknowledged]
    const { clock } = machine.env
    const end = (error: unknown): void => {
      if (!machine.host.isRunning || machine.env.clock !== clock) return
      this.isBackingUp = false
      // A broker that has gone before its first answer is the only reason for which a backup may fail.
      const { code = '' } = (error ?? {}) as { code?: string }
      if (code.startsWith('REMOTING_') || code === 'BACKUP_SOURCE_NOT_MASTER') return
      this.failure ??= error
      this.tally.backups++
      // The backup must survive a power cut of its own machine from the moment at which it has ended.
      machine.host.cutPower()
      this.copies.push({ disk: machine.host.backUp(), promised })
    }
    this.isBackingUp = true
    machine.start({ bytesPerSecond: 400_000 }).then(() => end(null), end)
  }

  private async collectRecords(): Promise<void> {
    const store = this.master?.services.store
    const end = store?.watermarks.confirmed ?? 0
    const collect = async (): Promise<void> => {
      while (this.recordsEnd < end) {
        const at = this.recordsEnd
        const record = await store!.readRecord(at, 0, true)
        if (record !== null) this.records.set(at, record)
        this.recordsEnd += record?.length ?? FILE_SIZE - (at % FILE_SIZE)
      }
    }
    await this.brokers.cluster.settle(collect())
  }

  private async judge(node: BrokerNode, { disk, promised }: Copy): Promise<void> {
    const { cluster } = this.brokers
    const manifest = await this.machine.restoreTo(node, disk)
    await node.start()
    const expired = await this.judgeLog(node, manifest)
    const late = promised.filter(({ physicalOffset }) => physicalOffset >= manifest.end)
    deepEqual(late, [], 'acknowledged before the backup began, and behind its end')
    const sent = await cluster.send(node, 'early', 'later')
    equal(sent.fields.get('queueOffset'), String(EARLY_MESSAGES), 'the next offset of a queue')
    const due = promised.map(({ id }) => id).filter((id) => !expired.has(id))
    await this.judgeDelivery(node, due)
    node.kill()
    this.tally.restores++
    if (manifest.min > 0) this.tally.expired++
  }

  /** Demands that the restored log is a part of the original. Returns the expired messages of `orders`. */
  private async judgeLog(node: BrokerNode, { end, min }: Manifest): Promise<Set<string>> {
    const expired = new Set<string>()
    const compare = async (): Promise<void> => {
      ok(end <= this.recordsEnd, 'the backup ends behind the confirmed log')
      for (const [offset, record] of this.records) {
        if (offset >= end) return
        if (offset >= min) {
          const restored = await node.services.store.readRecord(offset, 0, true)
          ok(restored?.equals(record), `the record at ${offset} differs`)
          continue
        }
        const message = decodeRecord(record)
        if (!isMalformed(message) && message.topic === 'orders') expired.add(idOf(message.body))
      }
    }
    await this.brokers.cluster.settle(compare())
    return expired
  }

  /** Demands that each message reaches its queue, and the POP consumer unless that has finished it. */
  private async judgeDelivery(node: BrokerNode, due: readonly string[]): Promise<void> {
    const { load } = this
    const { cluster } = this.brokers
    const unread = new Set(due)
    const unreceived = new Set(due.filter((id) => !load.finished.has(id)))
    const beat = heartbeatRequest({ group: 'other', producerGroup: 'p' })
    await cluster.settle(load.client.invoke(node.address, beat, 3000))
    let offset = node.services.store.minOffset('orders', 0)
    for (let round = 0; round < 300 && unread.size + unreceived.size > 0; round++) {
      const texts = await cluster.texts(node, 'orders', offset)
      offset += texts.length
      for (const id of texts.map((text) => text.trimEnd())) {
        ok(!id.startsWith('rollback'), `${id} was delivered`)
        unread.delete(id)
      }
      for (const id of await cluster.settle(load.pop(1))) unreceived.delete(id)
      await cluster.pass(200)
    }
    deepEqual({ unread: [...unread], unreceived: [...unreceived] }, { unread: [], unreceived: [] })
  }
}

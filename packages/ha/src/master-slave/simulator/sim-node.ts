import { demand } from '@apogee/base/testing/breach'
import type { Env } from '@apogee/env'
import type { SimHost } from '@apogee/env/sim'
import type { LogReplication } from '@apogee/store'
import type { HaMaster } from '../ha-master.ts'
import type { HaSlave } from '../ha-slave.ts'
import type { TailFetcher } from '../tail-fetcher.ts'
import { type Held, holdsSame, type NodeLog } from './node-log.ts'
import { TrackedEnv } from './tracked-env.ts'

/** A simulated machine with its log, and the process that runs on it at the moment. */
export class SimNode {
  /** 0 is the master. */
  readonly index: number
  readonly host: SimHost
  readonly log: NodeLog
  /** SYNC_FLUSH. */
  readonly sync: boolean
  /** The environment of the running process: `env` is for its store, `tracked` for its replication. */
  env: Env | null = null
  tracked: TrackedEnv | null = null
  master: HaMaster | null = null
  slave: HaSlave | null = null
  /** Set while the master copies the lost end of its log from its slaves. */
  lostTail: TailFetcher | null = null
  /**
   * Rises whenever the log is opened or the process ends. What was true in another life says nothing about the current one.
   */
  life = 0
  isPaused = false
  /** How far this log has been compared with the master's, in the current life of both. */
  private comparedTo = 0
  private comparedLife = -1
  private image: { key: string; held: Held } | null = null

  constructor(index: number, host: SimHost, log: NodeLog, sync: boolean) {
    this.index = index
    this.host = host
    this.log = log
    this.sync = sync
  }

  get name(): string {
    return this.index === 0 ? 'master' : `slave ${this.index}`
  }

  get isUp(): boolean {
    return this.env !== null
  }

  /** Whether an HaMaster or HaSlave runs on this node. None does while the process is down, or the log is closed. */
  get isServing(): boolean {
    return this.master !== null || this.slave !== null
  }

  get replication(): LogReplication {
    return this.log.replication
  }

  /** Starts a process, and opens the log in it. */
  boot(): void {
    this.env = this.host.boot()
    this.open()
  }

  /** Opens the log in the running process. */
  open(): void {
    this.life++
    this.forget()
    this.tracked = new TrackedEnv(this.env!)
    this.log.open(this.env!)
  }

  /** Kills the process, or cuts the machine's power. */
  crash(power: boolean): void {
    // `damage: 0`: a power cut garbles no sector that is being written. It would destroy synced bytes in the same sector,
    // which is a matter for the store's own tests.
    if (power) this.host.cutPower({ damage: 0 })
    else this.host.kill()
    this.life++
    this.forget()
    this.env = this.tracked = null
    this.master = this.slave = this.lostTail = null
    this.isPaused = false
    this.log.crashed(power)
  }

  /** Stops the replication, and checks that no timer, listener or connection is left. The store stays open. */
  stopReplication(): void {
    const { tracked } = this
    this.master?.stop()
    this.slave?.stop()
    this.lostTail?.stop()
    this.master = this.slave = this.lostTail = null
    if (tracked === null) return
    const left = { timers: tracked.clock.timers, listeners: tracked.net.listeners }
    demand(left.timers === 0 && left.listeners === 0, `${this.name} leaves after its stop`, left)
    const open = tracked.net.sockets().length
    demand(open === 0, `${this.name} leaves connections after its stop`, open)
  }

  /**
   * The part of the log that this node vouches for: it survives a kill at this moment and, under SYNC_FLUSH, a power cut.
   */
  held(): Held {
    if (!this.log.isOpen) return this.log.held(this.sync)
    const { written, flushed, minOffset } = this.replication
    const key = `${this.life} ${minOffset} ${this.sync ? flushed : written}`
    if (this.image?.key !== key) this.image = { key, held: this.log.held(this.sync) }
    return this.image.held
  }

  /** Whether this slave's process is connected to the current process of `master`, and not to an older one. */
  isConnectedTo(master: SimNode): boolean {
    if (this.tracked === null || master.tracked === null) return false
    const ports = this.tracked.net.sockets().map(({ localPort }) => localPort)
    return master.tracked.net
      .sockets()
      .some((it) => it.remoteAddress === this.host.address && ports.includes(it.remotePort))
  }

  /** Compares what has not been compared yet with `master`'s log. The two must agree. */
  compareWith(master: SimNode): void {
    if (this.comparedLife !== master.life) this.comparedTo = 0
    this.comparedLife = master.life
    const both = Math.min(this.replication.written, master.replication.written)
    if (both <= this.comparedTo) return
    const [mine, theirs] = [this.log.held(false), master.log.held(false)]
    const end = Math.min(mine.end, theirs.end)
    if (end <= this.comparedTo) return
    const from = Math.max(this.comparedTo, mine.start, theirs.start)
    if (from < end) {
      const isSame = mine.bytes(from, end).equals(theirs.bytes(from, end))
      demand(isSame, `${this.name} holds other bytes than the master between`, from, end)
    }
    this.comparedTo = end
  }

  /** Whether this log is the same as `master`'s, to the last byte. */
  isEqualTo(master: SimNode): boolean {
    const [mine, theirs] = [this.log.held(false), master.log.held(false)]
    return mine.end === theirs.end && holdsSame(mine, theirs, mine.end)
  }

  private forget(): void {
    this.comparedLife = -1
    this.image = null
  }
}

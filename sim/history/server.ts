import { ApogeeError } from '@apogee/base'
import type { BrokerServices } from '@apogee/broker'
import type { BrokerNode } from '@apogee/broker/testing'
import type { Clock } from '@apogee/env'
import { BrokerProcess } from '../broker-process.ts'
import type { Trace } from '../trace.ts'
import type { Machine, SiteName } from './layouts.ts'
import { ROOT, Volume } from './volume.ts'

/** A broker or witness under a supervisor, which restarts it after a failure but not after a refused start. */
export class Server extends BrokerProcess {
  readonly site: SiteName
  /** The error with which the last start failed. */
  refusal: { readonly code: string; readonly message: string } | null = null
  isDown = false
  /** Simulates the inode of the file `lock`, which changes when the store is copied. */
  lockId: string
  /** A snapshot of the volume. */
  snapshot: Readonly<Pick<Server, 'lockId' | 'unmounted' | 'volume'>> | null = null
  /** The path whose volume is not mounted. */
  unmounted: string | null = null
  /** Whether the operator has let messages expire here that the other replicas keep. */
  hasExpiredEarly = false
  /** The operator's changes of the store since the last start. */
  readonly changes: string[] = []
  /** How often the operator has replaced the whole store, or its commit log. */
  rollbacks = 0
  hadFullDisk = false
  /** Kills the server during its next start, after it has saved this many files. 0 disables this. */
  savesBeforeCrash = 0
  /** The number of saves after which the server was last killed during a start. */
  crashedAfter = 0
  /** The monotonic time of the last start. */
  startedMs = 0
  private readonly nowMs: () => number
  private readonly log: (text: string) => void
  private locks = 0

  constructor(machine: Machine, node: BrokerNode, clock: Clock, trace: Trace) {
    super(machine.name, node, { clock, isDamagedByCuts: false, trace })
    this.site = machine.site
    this.nowMs = () => clock.monotonicMs()
    this.log = (text) => trace.add(this.name, text)
    this.lockId = this.newLockId()
    this.onStartError = (error) => {
      const code = error instanceof ApogeeError ? error.code : `${error.stack}`
      this.refusal = { code, message: error.message }
      trace.add(this.name, `refuses to start: ${code}`)
      this.kill()
    }
  }

  get brokerName(): string {
    return this.values.brokerName!
  }

  get isWitness(): boolean {
    return (
      this.values.dLegerWitnesses !== undefined &&
      this.values.dLegerWitnesses === this.values.dLegerSelfId
    )
  }

  get volume(): Volume {
    return new Volume(this.host.disk)
  }

  get services(): BrokerServices | null {
    return this.isUp ? this.broker!.services : null
  }

  /** Whether it is registered as the master, and no switch has stopped its writes. */
  get isMaster(): boolean {
    const { services } = this
    if (services === null || services.startTruncation !== null) return false
    return (
      services.site.source.isMaster &&
      !services.site.writes.isStopped &&
      services.outer.registeredCount > 0
    )
  }

  newLockId(): string {
    return `${this.name}-${++this.locks}-`
  }

  takeSnapshot(): void {
    const { lockId, unmounted } = this
    this.snapshot = { volume: new Volume(this.host.backUp()), lockId, unmounted }
  }

  override start(): void {
    const wasRunning = this.host.isRunning
    super.start()
    const { disk } = this.host
    if (!this.host.isRunning) return
    if (!wasRunning) this.startedMs = this.nowMs()
    if (!wasRunning && this.savesBeforeCrash > 0) this.crashAfterSaves()
    if (!disk.exists(`${ROOT}/lock`)) this.lockId = this.newLockId()
    Object.assign(disk, { fileId: (path: string) => (disk.exists(path) ? this.lockId : null) })
  }

  private crashAfterSaves(): void {
    const { broker, host } = this
    const { disk } = host
    const apply = disk.apply.bind(disk)
    const saves = this.savesBeforeCrash
    let left = saves
    this.savesBeforeCrash = 0
    disk.apply = (changes, done) =>
      apply(changes, (error) => {
        if (--left !== 0 || this.broker !== broker || this.isUp) return done(error)
        this.log('is killed during its start')
        this.crashedAfter = saves
        this.hold('kill')
        this.release()
      })
  }

  kill(): void {
    if (!this.isDown) this.hold('kill')
    this.isDown = true
  }

  resume(): void {
    if (!this.isDown) return
    this.isDown = false
    this.refusal = null
    this.changes.length = 0
    this.release()
  }
}

import type { Broker, BrokerConfigValues, Witness } from '@apogee/broker'
import type { BrokerNode } from '@apogee/broker/testing'
import type { Clock } from '@apogee/env'
import type { SimDisk, SimHost } from '@apogee/env/sim'
import type { Trace } from './trace.ts'

/** Delay until a supervisor such as systemd starts an ended process again. */
const RESTART_MS = 500

/** The process of a broker. It is started again whenever it ends by itself. */
export class BrokerProcess {
  readonly name: string
  readonly host: SimHost
  broker: Broker | null = null
  /** Runs instead of `broker` on a member in dLegerWitnesses. */
  witness: Witness | null = null
  /** Replaced when the machine gets another address. */
  node: BrokerNode
  /** Called when a start fails, before the process ends. */
  onStartError: (error: Error) => void = () => {}
  private readonly clock: Clock
  private readonly trace: Trace
  /** Incremented at each start and each end. A late callback of an earlier life compares it and does nothing. */
  private life = 0
  private isStopping = false
  /** Number of faults that keep the process down. */
  private holds = 0
  /** The faults that pause the process. */
  private readonly pauses = new Set<object>()
  /** The last two backups, the older one first. */
  private backups: SimDisk[] = []
  /** Whether a power cut can damage a sector with synced bytes. */
  private readonly isDamagedByCuts: boolean

  constructor(
    name: string,
    node: BrokerNode,
    { clock, isDamagedByCuts, trace }: { clock: Clock; isDamagedByCuts: boolean; trace: Trace },
  ) {
    this.isDamagedByCuts = isDamagedByCuts
    this.name = name
    this.node = node
    this.host = node.simHost
    this.clock = clock
    this.trace = trace
  }

  get address(): string {
    return this.node.host
  }

  get values(): Partial<BrokerConfigValues> {
    return this.node.values
  }

  get isPaused(): boolean {
    return this.pauses.size > 0
  }

  get isUp(): boolean {
    return (this.broker?.services ?? null) !== null && this.host.isRunning
  }

  /**
   * True when the broker serves and is not stopping. A broker that was paused during its stop can still take a while to
   * end.
   */
  get isSteady(): boolean {
    return this.isUp && !this.isStopping
  }

  start(): void {
    if (this.holds > 0 || this.host.isRunning) return
    const life = ++this.life
    this.isStopping = false
    const refused = (error: Error): void => {
      if (life === this.life) this.onStartError(error)
      this.ended(life, error.message)
    }
    const { dLegerSelfId, dLegerWitnesses = null } = this.values
    if (dLegerSelfId === dLegerWitnesses) {
      const failed = (error: Error): void => this.ended(life, error.message)
      this.witness = this.node.bootWitness(failed, this.trace.logger(this.name))
      this.witness.start().catch(refused)
      return
    }
    const broker = this.node.boot(this.trace.logger(this.name))
    this.broker = broker
    broker.onRestartNeeded(() => this.ended(life, 'it must start again'))
    broker.onFailure((error) => this.ended(life, error.code))
    broker.start().catch(refused)
  }

  /** Ends the process or the machine. It stays down until `release`. */
  hold(end: 'kill' | 'power-cut'): void {
    this.holds++
    this.pauses.clear()
    this.life++
    this.broker = this.witness = null
    if (!this.host.isRunning) return
    if (end === 'kill') this.host.kill()
    else this.host.cutPower(this.isDamagedByCuts ? {} : { damage: 0 })
  }

  release(): void {
    this.holds--
    this.start()
  }

  /** Pauses the process as SIGSTOP does. Returns the function that ends this pause. */
  pause(): () => void {
    const pause = {}
    this.pauses.add(pause)
    this.host.pause()
    return () => {
      if (this.pauses.delete(pause) && !this.isPaused) this.host.resume()
    }
  }

  backUp(): void {
    this.backups = [...this.backups.slice(-1), this.host.backUp()]
  }

  /** Puts the older of the two last backups in the place of the store. The process must be down. */
  restoreBackup(): void {
    this.host.restore(this.backups[0]!)
    this.host.disk.setCapacity(2 ** 40)
  }

  /** Stops the broker as SIGTERM does. */
  stop(graceMs: number): void {
    const { life } = this
    const broker = this.broker ?? this.witness
    if (broker === null) return
    this.isStopping = true
    const end = (): void => this.ended(life, 'stopped')
    broker.stop(graceMs).then(end, end)
  }

  private ended(life: number, reason: string): void {
    if (life !== this.life) return
    this.life++
    this.broker = this.witness = null
    this.trace.add(this.name, `ended: ${reason}`)
    this.host.kill()
    this.clock.after(RESTART_MS, () => this.start())
  }
}

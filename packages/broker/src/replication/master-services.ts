import type { Clock } from '@apogee/env'
import type { LogUser, MessageStore } from '@apogee/store'
import type { CopyGate } from '../redelivery/copy-gate.ts'

/** The longest wait for copies in flight. Those that are not confirmed by then may be repeated. */
export const FINISH_MS = 1000
/** Copying resumes this long after the last call of `finishWork`, because a handover can fail without notice. */
const PAUSE_MS = 2000

/** A service that appends to the log, so that only a master runs it. It can start again after `stepDown`. */
export interface MasterService {
  /**
   * The records of the log that the service still needs. It must answer on every broker and at any time: while the service
   * does not run, by the progress that was loaded or replicated, because this broker can be the next master.
   */
  readonly references?: LogUser
  /** For a service that records its progress apart from its copies, so that `finishWork` must wait for them. */
  readonly gate?: CopyGate
  start(): void
  /** Ends the work that the service begins by itself. Requests of clients are still served until `stop`. */
  drain?(): void
  /** Appends the records that wait in memory, because this broker is about to stop or to hand over. */
  handOver?(): void
  /** Stops, and follows the progress of another master from now on. A service without this method only stops. */
  stepDown?(): void
  /** Stops. A promise resolves when the records that waited are written. */
  stop(): void | Promise<void>
}

type HungReads = Pick<MessageStore['reads']['hung'], 'waitFor'>

/** Starts and ends all services that only a master runs, in the order of their list. */
export class MasterServices {
  private readonly services: readonly MasterService[]
  private readonly gates: readonly CopyGate[]
  private readonly clock: Clock
  private readonly hung: HungReads
  private pausedSinceMs = 0
  private pausedUntilMs = 0
  private isMaster = false
  private isSuspended = false

  constructor(services: readonly MasterService[], clock: Clock, hung: HungReads) {
    this.hung = hung
    this.services = services
    this.gates = services.flatMap(({ gate }) => gate ?? [])
    this.clock = clock
  }

  /** Monotonic time of the last copy that only the progress of its service records. */
  get copiedMs(): number {
    return Math.max(...this.gates.map(({ copiedMs }) => copiedMs))
  }

  /** While suspended, the services do not run even on a master. */
  suspend(isSuspended: boolean): void {
    this.isSuspended = isSuspended
    if (!this.isMaster) return
    if (isSuspended) this.halt()
    else this.start()
  }

  start(): void {
    this.isMaster = true
    if (this.isSuspended) return
    this.pauseUntil(0)
    // A partially started service cannot be started again.
    this.hung.waitFor(() => {
      for (const service of this.services) service.start()
    })
  }

  /** Returns the references of the first service that still needs the log below `end`; see LogUser.release. */
  userBelow(end: number, isNeeded: boolean): LogUser | null {
    for (const { references } of this.services) {
      if (references?.release(end, isNeeded) === false) return references
    }
    return null
  }

  /**
   * Prepares a clean stop or a planned change of the master, while this broker can still append. Pauses background copies,
   * and returns false while some are in flight, for at most `limitMs`: the caller must then call again. After true, the
   * progress of every service covers its copies, and the records that waited in memory are appended.
   */
  finishWork(limitMs: number = FINISH_MS): boolean {
    const nowMs = this.clock.monotonicMs()
    if (nowMs >= this.pausedUntilMs) this.pausedSinceMs = nowMs
    this.pauseUntil(nowMs + PAUSE_MS)
    const isBusy = this.gates.some((gate) => gate.isBusy())
    if (isBusy && nowMs - this.pausedSinceMs < limitMs) return false
    for (const service of this.services) service.handOver?.()
    return true
  }

  /** Called when another broker is the master from now on. */
  stepDown(): void {
    this.isMaster = false
    this.halt()
  }

  private halt(): void {
    for (const service of this.services) {
      if (service.stepDown) service.stepDown()
      else void service.stop()
    }
  }

  /** Called when the broker begins to stop, before it closes its ports. */
  drain(): void {
    this.isMaster = false
    for (const service of this.services) service.drain?.()
  }

  /** Called when the ports are closed. */
  async stop(): Promise<void> {
    for (const service of this.services) await service.stop()
  }

  private pauseUntil(untilMs: number): void {
    this.pausedUntilMs = untilMs
    for (const gate of this.gates) gate.closedUntilMs = untilMs
  }
}

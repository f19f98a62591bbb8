import { assert, Prng } from '@apogee/base'
import type { Env } from '../ports.ts'
import { SimClock } from './clock.ts'
import { type CrashChoice, powerCut, processKill } from './crash.ts'
import { SimDisk, type SimDiskOptions } from './disk.ts'
import { HostClock } from './host-clock.ts'
import { SimNetwork, type SimNetworkOptions } from './network.ts'

export interface SimWorldOptions {
  network?: Omit<SimNetworkOptions, 'clock' | 'prng'>
  disk?: Omit<SimDiskOptions, 'clock' | 'prng'>
}

/** A simulated cluster in one thread: hosts on one network, with one clock and one seed. */
export class SimWorld {
  readonly clock: SimClock = new SimClock()
  readonly prng: Prng
  readonly network: SimNetwork
  private readonly options: SimWorldOptions
  private readonly hosts = new Map<string, SimHost>()

  constructor(seed: number, options: SimWorldOptions = {}) {
    this.options = options
    this.prng = new Prng(seed)
    const prng = this.prng.fork()
    this.network = new SimNetwork({ ...options.network, clock: this.clock, prng })
  }

  /** Returns the host with this address; creates it at the first call. */
  host(address: string): SimHost {
    let host = this.hosts.get(address)
    if (host === undefined) {
      host = new SimHost(this, address, this.options.disk ?? {})
      this.hosts.set(address, host)
    }
    return host
  }

  /**
   * Moves the host at `from`, with its disk, to the address `to`. A host that is at `to` gets `from`, so that the two swap
   * their addresses. Neither may run. After `cutPower`, the peers of a host are left with half-open connections.
   */
  moveHost(from: string, to: string): void {
    const moved = this.host(from)
    const other = this.hosts.get(to)
    assert(!moved.isRunning && other?.isRunning !== true, 'a running host is moved', from, to)
    this.hosts.delete(from)
    if (other !== undefined) {
      other.address = from
      this.hosts.set(from, other)
    }
    moved.address = to
    this.hosts.set(to, moved)
  }
}

/** A machine with a disk. It runs one process at a time. */
export class SimHost {
  /** Changed only by `SimWorld.moveHost`. */
  address: string
  /** Called before each event of the host's process. */
  onTask: (() => void) | null = null
  private readonly world: SimWorld
  private readonly prng: Prng
  private diskOptions: Omit<SimDiskOptions, 'clock' | 'prng'>
  private current: SimDisk
  private clock: HostClock | null = null
  private wallSkewMs = 0

  constructor(world: SimWorld, address: string, disk: Omit<SimDiskOptions, 'clock' | 'prng'>) {
    this.world = world
    this.address = address
    this.prng = world.prng.fork()
    this.diskOptions = disk
    this.current = this.newDisk()
  }

  /**
   * The disk of the running process, or of the next one. Each boot and each crash replaces it with a new object that has
   * no planned faults.
   */
  get disk(): SimDisk {
    return this.current
  }

  get isRunning(): boolean {
    return this.clock !== null
  }

  /** Starts a process and returns its ports. A process that still runs is killed first. */
  boot(): Env {
    if (this.clock !== null) this.kill()
    const onTask = (): void => this.onTask?.()
    const clock = new HostClock(this.world.clock, { wallSkewMs: this.wallSkewMs, onTask })
    this.clock = clock
    // Completions of disk calls run on the process's clock, so that they pause and stop with the process.
    this.current = this.current.crash(processKill(this.prng.fork()), clock)
    const net = this.world.network.host(this.address, clock)
    return { clock, random: this.prng.fork(), disk: this.current, net }
  }

  /** Kills the process as `kill -9` does. */
  kill(): void {
    this.stop(processKill(this.prng.fork()), 'reset')
  }

  /**
   * Cuts the power of the machine. The disk keeps what a power cut may leave; `fixed` replaces choices that would be
   * random.
   */
  cutPower(fixed: Partial<CrashChoice> = {}): void {
    this.stop(powerCut(this.prng.fork(), fixed), 'silent')
  }

  /** Cuts the power of the machine. Its disk is lost, and the next process finds an empty one. */
  replaceDisk(options: Omit<SimDiskOptions, 'clock' | 'prng'> = this.diskOptions): void {
    this.cutPower()
    this.diskOptions = options
    this.current = this.newDisk()
  }

  /** Returns a snapshot of the disk, as a backup of a running machine has it. */
  backUp(): SimDisk {
    return this.current.crash(processKill(this.prng.fork()), this.world.clock)
  }

  /** Kills the process. The next one finds the disk as it was at `backUp`, and the boot id of that time. */
  restore(backup: SimDisk): void {
    this.kill()
    this.current = backup.crash(processKill(this.prng.fork()), this.world.clock)
  }

  /**
   * Pauses the process as SIGSTOP does. Its events wait for `resume`, while the kernel still accepts data and
   * connections.
   */
  pause(): void {
    this.clock?.pause()
  }

  resume(): void {
    this.clock?.resume()
  }

  /** Changes the wall clock of this host by `byMs`, for the running process and the next ones. */
  jumpWall(byMs: number): void {
    this.wallSkewMs += byMs
    this.clock?.jumpWall(byMs)
  }

  private newDisk(): SimDisk {
    const { clock } = this.world
    return new SimDisk({ ...this.diskOptions, clock, prng: this.prng.fork() })
  }

  private stop(choice: CrashChoice, how: 'reset' | 'silent'): void {
    this.clock?.stop()
    this.clock = null
    this.world.network.stopHost(this.address, how)
    const before = this.current
    this.current = before.crash(choice, this.world.clock)
    before.powerOff()
  }
}

export interface SimEnv extends Env {
  clock: SimClock
  disk: SimDisk
  network: SimNetwork
}

/** Creates a world for a single process, in which nothing crashes unless the test does it. Most unit tests need no more. */
export function simEnv(seed: number, options: SimWorldOptions = {}): SimEnv {
  const prng = new Prng(seed)
  const clock = new SimClock()
  const network = new SimNetwork({ ...options.network, clock, prng: prng.fork() })
  const disk = new SimDisk({ ...options.disk, clock, prng: prng.fork() })
  return { clock, random: prng.fork(), disk, net: network.host('10.0.0.1'), network }
}

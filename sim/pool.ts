import { type ChildProcess, fork } from 'node:child_process'
import { availableParallelism } from 'node:os'
import { fileURLToPath } from 'node:url'
import type { Job, Result } from './simulators.ts'

/** Age at which a process is replaced. A cluster that is abandoned in the middle of its work never frees all its memory. */
const LIFETIME_MS = 300_000

/**
 * Time in which a process may end by itself, and write its compile cache. Node can deadlock in `process.exit()` while a
 * compiler thread waits for a garbage collection (nodejs/node#54918), and the process would then keep its parent alive.
 */
const EXIT_MS = 10_000

/** Begins the violation of a run whose process has died. */
export const CRASH = 'crash:'

const path = (name: string): string => fileURLToPath(new URL(name, import.meta.url))

export interface PoolOptions {
  /** The number of processes. The default is one for each core. */
  readonly size?: number
  /** The name of a bug to plant in all of them. */
  readonly bug?: string | undefined
  /** The file that they run, relative to this one. */
  readonly program?: string
}

/** Runs jobs in separate processes, `size` at a time. */
export class Pool {
  readonly size: number
  private readonly options: PoolOptions
  private readonly idle: Worker[]
  private readonly waiting: ((worker: Worker) => void)[] = []

  constructor(options: PoolOptions = {}) {
    this.options = options
    this.size = options.size ?? availableParallelism()
    this.idle = Array.from({ length: this.size }, () => new Worker(options))
  }

  async run(job: Job): Promise<Result> {
    let worker =
      this.idle.pop() ?? (await new Promise<Worker>((resolve) => this.waiting.push(resolve)))
    if (!worker.isUsable) {
      worker.close()
      worker = new Worker(this.options)
    }
    const result = await worker.run(job)
    const next = this.waiting.shift()
    if (next === undefined) this.idle.push(worker)
    else next(worker)
    return result
  }

  /** Ends the processes. Call it when no job is running. */
  close(): void {
    for (const worker of this.idle) worker.close()
  }
}

class Worker {
  private readonly child: ChildProcess
  private readonly startMs = performance.now()
  private hasExited = false

  constructor({ bug, program = './worker.ts' }: PoolOptions) {
    const execArgv = bug === undefined ? [] : ['--import', path('./bugs/plant.ts')]
    this.child = fork(path(program), { execArgv, env: { ...process.env, APOGEE_SIM_BUG: bug } })
    this.child.once('exit', () => {
      this.hasExited = true
    })
  }

  get isUsable(): boolean {
    return !this.hasExited && performance.now() - this.startMs < LIFETIME_MS
  }

  run(job: Job): Promise<Result> {
    const { child } = this
    return new Promise((resolve) => {
      const exited = (code: number | null, signal: NodeJS.Signals | null): void => {
        const breach = `${CRASH} the process ended with ${code ?? signal}`
        resolve({ breach, hash: '', counts: {}, settings: '', parts: [] })
      }
      child.once('exit', exited)
      child.once('message', (result) => {
        child.off('exit', exited)
        resolve(result as Result)
      })
      // A send fails only if the process has died, which `exited` reports.
      child.send(job, () => {})
    })
  }

  close(): void {
    if (this.child.connected) this.child.disconnect()
    setTimeout(() => this.child.kill('SIGKILL'), EXIT_MS).unref()
  }
}

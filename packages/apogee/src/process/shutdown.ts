import { closeSync, openSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { isatty } from 'node:tty'
import type { Logger } from '@apogee/base'
import { readThreads } from '@apogee/env/node'
import { ExitCode } from '../cli/exit-codes.ts'
import { watchStopFile } from './windows.ts'

/** A part of the process that can be stopped. */
export interface Stoppable {
  name: string
  /** Moves clients to another server before the grace period begins, in a bounded time. Null: there is nothing to do. */
  handOver?(): Promise<void> | null
  /** Stops the part. It may take up to `graceMs` to finish what is in flight. */
  stop(graceMs: number): Promise<void>
}

export interface ShutdownDeps {
  log: Logger
  /** Returns the parts in the order in which they are to be stopped. */
  parts: () => readonly Stoppable[]
  /** Returns the promise of the start. A part that is still starting cannot be stopped. */
  started: () => Promise<unknown> | null
}

/** A terminal and npm both pass a signal on, so that it can arrive twice. A second signal within this time is ignored. */
const SAME_SIGNAL_MS = 300
/** Extra time for writes after `graceMs`. After it the process ends, whatever its parts are doing. */
const WRITES_MS = 5000
/**
 * A start that is not done this long after a signal waits for other servers, as a master does for its slaves. It has
 * acknowledged nothing, so that the process can end without it; the next start recovers the store and waits again.
 */
const START_WAIT_MS = 2000
/** How long a slow read may take to return, so that the process can still exit with its exit code. */
const SLOW_READ_MS = 3000
const POLL_MS = 50
const SIGNAL_CODES = { SIGINT: 130, SIGTERM: 143 } as const

/**
 * Ends the process, after a signal or a failure.
 *
 * TERM and INT drain: first /readyz reports that the process is stopping, then the parts stop one after the other. A
 * second signal ends the process at once or, while a part hands over its clients, ends that wait. After a failure nothing
 * is drained, because clients should not stay with a server that cannot serve them.
 *
 * Exit codes: 0 after a signal; 130 or 143 when the signal came before the start was done; 1 after a failure, and when
 * a part stopped with an error or did not stop within `graceMs` and WRITES_MS.
 */
export class Shutdown {
  private readonly graceMs: number
  private readonly deps: ShutdownDeps
  private readonly reloads: (() => void)[] = []
  private readonly leaves: (() => void)[] = []
  private startedMs = 0
  private isServing = false
  private hasFailed = false
  /** Set while parts hand over their clients. */
  private endHandOver: (() => void) | null = null

  constructor(graceMs: number, deps: ShutdownDeps) {
    this.graceMs = graceMs
    this.deps = deps
  }

  /** Whether the process is stopping. /readyz fails from then on. */
  get stopping(): boolean {
    return this.startedMs !== 0
  }

  /** Tells that the start was a success: from then on a signal ends the process with exit code 0. */
  serving(): void {
    this.isServing = true
  }

  /** Adds a task for HUP, which asks the process to read its files again. */
  onReload(task: () => void): void {
    this.reloads.push(task)
  }

  /** Adds a task for USR2, which asks the process to send its clients to other servers while it still serves. */
  onLeave(task: () => void): void {
    this.leaves.push(task)
  }

  listen(): void {
    const { log } = this.deps
    for (const signal of ['SIGTERM', 'SIGINT'] as const) {
      process.on(signal, () => this.begin(signal, this.isServing ? 0 : SIGNAL_CODES[signal]))
    }
    // Ctrl-Break on Windows.
    process.on('SIGBREAK', () => this.begin('SIGBREAK', 0))
    watchStopFile(() => this.begin('stop file', 0))
    // Ask now: once the terminal is gone, isatty() returns false.
    const hadTerminal = isatty(0)
    process.on('SIGHUP', () => {
      // Windows sends it only when the console window is closed.
      if (process.platform === 'win32' || (hadTerminal && terminalIsGone())) {
        this.begin('SIGHUP', 0)
        return
      }
      log.info({ event: 'reload' }, 'SIGHUP received: reloading the configuration and TLS files')
      for (const task of this.reloads) task()
    })
    process.on('SIGUSR2', () => {
      log.info(
        { event: 'leaving' },
        'SIGUSR2 received: draining clients to other servers; stop the process when they have disconnected',
      )
      for (const task of this.leaves) task()
    })
    this.followLauncher()
  }

  /** Ends the process. Drains first, unless `exitCode` is FAILURE. A second call ends the process at once. */
  begin(reason: string, exitCode: number): void {
    const { log } = this.deps
    const isFailure = exitCode === ExitCode.FAILURE
    if (this.stopping) {
      if (!isFailure && performance.now() - this.startedMs < SAME_SIGNAL_MS) return
      if (!isFailure && this.endHandOver !== null) return this.endHandOver()
      log.warn(
        { event: 'shutdown_forced', reason },
        'The shutdown was interrupted; exiting immediately',
      )
      this.exit(exitCode === 0 ? 1 : exitCode)
    }
    this.startedMs = performance.now()
    this.hasFailed = isFailure
    const graceMs = isFailure ? 0 : this.graceMs
    log.info({ event: 'shutdown_started', reason, graceMs }, 'The process is shutting down')
    const handOvers =
      graceMs > 0 ? this.deps.parts().flatMap((part) => part.handOver?.() ?? []) : []
    if (handOvers.length === 0) return this.stopAndExit(graceMs, exitCode)
    this.endHandOver = () => {
      this.endHandOver = null
      this.startedMs = performance.now()
      this.stopAndExit(graceMs, exitCode)
    }
    void Promise.all(handOvers).then(() => this.endHandOver?.())
  }

  private stopAndExit(graceMs: number, exitCode: number): void {
    const { log } = this.deps
    const limit = setTimeout(() => {
      log.error({ event: 'shutdown_timeout' }, 'The shutdown timed out; exiting immediately')
      this.exit(1)
    }, graceMs + WRITES_MS)
    limit.unref()
    void this.stopAll(graceMs).then(async (clean) => {
      clearTimeout(limit)
      for (let waitedMs = 0; readThreads.isStuck && waitedMs < SLOW_READ_MS; waitedMs += POLL_MS)
        await sleep(POLL_MS)
      log.info({ event: 'shutdown_finished', clean }, 'The shutdown is complete')
      this.exit(clean ? exitCode : 1)
    })
  }

  /** Node.js waits for its threads on exit, and a thread that is stuck in a read ends only if the process is killed. */
  private exit(code: number): never {
    if (readThreads.isStuck) {
      this.deps.log.warn(
        { event: 'shutdown_read_hung', exitCode: code },
        'A disk read has not returned, so the process ends with SIGKILL',
      )
      // The earlier listeners flush the log.
      process.once('exit', () => process.kill(process.pid, 'SIGKILL'))
    }
    process.exit(code)
  }

  private async stopAll(graceMs: number): Promise<boolean> {
    const { log, parts, started } = this.deps
    // When the start fails, the caller that waits for it reports the error.
    const start = started()?.catch(() => undefined)
    if (start !== undefined && !(await endsWithin(start, START_WAIT_MS))) {
      log.info(
        { event: 'start_abandoned' },
        'Startup was aborted while waiting for other servers; it resumes at the next start',
      )
    }
    const endMs = this.startedMs + graceMs
    let clean = !this.hasFailed
    for (const part of parts()) {
      try {
        await part.stop(Math.max(0, endMs - performance.now()))
      } catch (error) {
        clean = false
        log.error(
          { event: 'stop_failed', part: part.name, err: error },
          'A component did not stop cleanly',
        )
      }
    }
    return clean
  }

  /** Ends this process when the launcher that has started it is gone, even after SIGKILL. */
  private followLauncher(): void {
    if (process.connected === false) this.begin('launcher gone', 0)
    process.on('disconnect', () => this.begin('launcher gone', 0))
    process.channel?.unref()
  }
}

function endsWithin(work: Promise<unknown>, limitMs: number): Promise<boolean> {
  return new Promise((resolve) => {
    const timer = setTimeout(resolve, limitMs, false)
    void work.then(() => {
      clearTimeout(timer)
      resolve(true)
    })
  })
}

/**
 * Whether the terminal was closed. The system sends SIGHUP in this case, too, and not only when somebody asks for a
 * reload.
 */
function terminalIsGone(): boolean {
  try {
    closeSync(openSync('/dev/tty', 'r'))
    return false
  } catch {
    return true
  }
}

// Runs the child processes of the end-to-end tests. Each one has a time limit, and is ended by its process id, also
// when a test fails.
import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process'
import { createSocket, type Socket } from 'node:dgram'
import { createWriteStream, mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { createInterface } from 'node:readline'

interface ProcessOptions {
  name: string
  command: string
  args: readonly string[]
  cwd?: string
  env?: Readonly<Record<string, string>>
  /** Standard output and standard error are appended to this file. */
  logFile: string
  /**
   * Whether the process gets its own process group, as in a shell. `interrupt()` and `kill()` then also reach the
   * processes that it has started.
   */
  hasGroup?: boolean
}

export interface CommandResult {
  code: number
  stdout: string
  stderr: string
}

interface Exit {
  code: number | null
  signal: NodeJS.Signals | null
}

const PIPES_CLOSE_MS = 3000
/** A wrapper such as npx exits on SIGINT while the program in its group is still shutting down. */
const GROUP_CLOSE_MS = 60_000

const live = new Set<RunningProcess>()
const folders = new Set<string>()
let cleanupInstalled = false

/** Ends all child processes when this process ends in any way except SIGKILL. */
function installCleanup(): void {
  if (cleanupInstalled) return
  cleanupInstalled = true
  process.on('exit', (code) => {
    for (const running of live) running.kill()
    // The cause of a failure is often only in a server's log.
    if (code === 1 && process.env['NODE_TEST_CONTEXT'] !== undefined && folders.size > 0) {
      console.error(`The stores and logs of this file are kept in ${[...folders].join(' ')}`)
    } else if (process.env['E2E_KEEP'] === undefined) {
      for (const folder of folders) rmSync(folder, { recursive: true, force: true })
    }
  })
  for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, () => process.exit(130))
}

/**
 * Returns the environment for child processes, without the settings of the test runner. With them, a `node --test` in a
 * child process would behave like a part of this test.
 */
function environment(own: Readonly<Record<string, string>> = {}): NodeJS.ProcessEnv {
  const env = { ...process.env, ...own }
  delete env['NODE_TEST_CONTEXT']
  return env
}

/** A running process. The last lines of its standard output are kept, and tests can wait for a line. */
export class RunningProcess {
  readonly name: string
  readonly logFile: string
  readonly exited: Promise<Exit>
  private readonly child: ChildProcessWithoutNullStreams
  private readonly hasGroup: boolean
  private readonly lines: string[] = []
  private readonly watchers = new Set<(line: string) => void>()
  /** The end of its standard error, for messages of failed tests: the log file is deleted with the folder of the test. */
  private lastErrors = ''
  private exit: Exit | null = null
  private isInterrupted = false

  static readonly keptLinesMax = 10_000
  static readonly keptErrorsMax = 2000

  constructor(options: ProcessOptions) {
    installCleanup()
    this.name = options.name
    this.logFile = options.logFile
    this.hasGroup = options.hasGroup ?? false
    mkdirSync(dirname(options.logFile), { recursive: true })
    const log = createWriteStream(options.logFile, { flags: 'a' })
    this.child = spawn(options.command, options.args, {
      env: environment(options.env),
      detached: this.hasGroup,
      ...(options.cwd === undefined ? {} : { cwd: options.cwd }),
    })
    live.add(this)
    this.child.stderr.pipe(log, { end: false })
    this.child.stderr.on('data', (chunk: Buffer) => {
      this.lastErrors = (this.lastErrors + chunk.toString()).slice(-RunningProcess.keptErrorsMax)
    })
    createInterface({ input: this.child.stdout }).on('line', (line) => {
      log.write(`${line}\n`)
      if (this.lines.length < RunningProcess.keptLinesMax) this.lines.push(line)
      for (const watcher of this.watchers) watcher(line)
    })
    this.child.stdin.on('error', () => {}) // A dead child is reported through `exited`.
    this.exited = new Promise((resolve) => {
      const done = (exit: Exit): void => {
        if (this.exit !== null) return
        this.exit = exit
        live.delete(this)
        log.end(() => resolve(exit))
      }
      this.child.on('error', (error) => {
        log.write(`${String(error)}\n`)
        done({ code: 127, signal: null })
      })
      this.child.on('close', (code, signal) => done({ code, signal }))
      // A process that the child has started can keep the pipes open for ever, so do not wait for their end.
      this.child.on('exit', (code, signal) => {
        const waitMs = this.hasGroup && this.isInterrupted ? GROUP_CLOSE_MS : PIPES_CLOSE_MS
        const timer = setTimeout(() => done({ code, signal }), waitMs)
        this.child.once('close', () => clearTimeout(timer))
      })
    })
  }

  get pid(): number {
    return this.child.pid ?? -1
  }

  get running(): boolean {
    return this.exit === null
  }

  write(text: string): void {
    this.child.stdin.write(text)
  }

  onLine(watcher: (line: string) => void): () => void {
    this.watchers.add(watcher)
    return () => this.watchers.delete(watcher)
  }

  /** Resolves with the first line, past or future, that matches. Rejects when time runs out or the process ends. */
  async waitForLine(pattern: RegExp, timeoutMs: number): Promise<string> {
    const past = this.lines.find((line) => pattern.test(line))
    if (past !== undefined) return past
    return await new Promise((resolve, reject) => {
      const finish = (action: () => void): void => {
        clearTimeout(timer)
        remove()
        action()
      }
      const fail = (why: string): void => {
        const said = [...this.lines.slice(-5), this.lastErrors].join('\n')
        finish(() => reject(new Error(`${this.name}: ${why} before ${pattern}; it said:\n${said}`)))
      }
      const timer = setTimeout(() => fail(`${timeoutMs} ms passed`), timeoutMs)
      const remove = this.onLine((line) => {
        if (pattern.test(line)) finish(() => resolve(line))
      })
      void this.exited.then((exit) => fail(`ended with ${exit.code ?? exit.signal}`))
    })
  }

  /** Sends SIGKILL. */
  kill(): void {
    this.signal('SIGKILL')
  }

  /** Sends SIGINT, as Ctrl-C does in a terminal. Returns how the process has ended. */
  async interrupt(): Promise<Exit> {
    this.isInterrupted = true
    this.signal('SIGINT')
    return this.exited
  }

  private signal(name: NodeJS.Signals): void {
    if (this.hasGroup && this.exit === null) process.kill(-this.pid, name)
    else this.child.kill(name)
  }

  /** Sends SIGTERM, and SIGKILL when the process has not ended in time. Returns how it has ended. */
  async stop(timeoutMs = 20_000): Promise<Exit> {
    if (this.exit !== null) return this.exit
    this.child.kill('SIGTERM')
    const timer = setTimeout(() => this.kill(), timeoutMs)
    const exit = await this.exited
    clearTimeout(timer)
    return exit
  }
}

/** Kills all child processes that still run, for tests that failed before they could end them. */
export async function endAllProcesses(): Promise<void> {
  const all = [...live]
  for (const running of all) running.kill()
  for (const running of all) await running.exited
}

interface CommandOptions {
  command: string
  args: readonly string[]
  timeoutMs: number
  cwd?: string
  env?: Readonly<Record<string, string>>
}

/** Runs a command to its end. A time-out kills it and rejects; a non-zero exit does not reject. */
export async function runCommand(options: CommandOptions): Promise<CommandResult> {
  installCleanup()
  return await new Promise((resolve, reject) => {
    const child = spawn(options.command, options.args, {
      stdio: ['ignore', 'pipe', 'pipe'],
      env: environment(options.env),
      ...(options.cwd === undefined ? {} : { cwd: options.cwd }),
    })
    const out: string[] = []
    const err: string[] = []
    const timer = setTimeout(() => {
      child.kill('SIGKILL')
      reject(
        new Error(
          `${options.command} ${options.args.join(' ')}: not done in ${options.timeoutMs} ms`,
        ),
      )
    }, options.timeoutMs)
    child.stdout.on('data', (chunk: Buffer) => out.push(chunk.toString()))
    child.stderr.on('data', (chunk: Buffer) => err.push(chunk.toString()))
    child.on('error', (error) => {
      clearTimeout(timer)
      reject(new Error(`${options.command} could not be started: ${error.message}`))
    })
    child.on('close', (code) => {
      clearTimeout(timer)
      resolve({ code: code ?? -1, stdout: out.join(''), stderr: err.join('') })
    })
  })
}

/** Runs a command like runCommand, but rejects when its exit code is not 0. The error contains the output. */
export async function mustRun(options: CommandOptions): Promise<string> {
  const result = await runCommand(options)
  if (result.code !== 0) {
    const said = `${result.stdout}\n${result.stderr}`.slice(-4000)
    throw new Error(`${options.command} ${options.args.join(' ')} exited ${result.code}\n${said}`)
  }
  return result.stdout
}

/** A folder that is removed when this process ends (unless a test has failed, or E2E_KEEP is set). */
export function temporaryFolder(name: string): string {
  installCleanup()
  const folder = mkdtempSync(join(tmpdir(), `e2e-${name}-`))
  folders.add(folder)
  return folder
}

/** The ports that tests may take. All are below the range from which the kernel picks ports of outgoing connections. */
const FIRST_PORT = 12_000
const LAST_PORT = 29_999

/** `count` adjacent free ports on every given host. They stay reserved until this process exits. */
export async function freePorts(
  count: number,
  hosts: readonly string[] = ['0.0.0.0'],
): Promise<number> {
  for (let attempt = 0; attempt < 200; attempt++) {
    const first = FIRST_PORT + Math.floor(Math.random() * (LAST_PORT - FIRST_PORT + 2 - count))
    const ports = Array.from({ length: count }, (_, index) => first + index)
    const locks = await Promise.all(ports.map(reserve))
    if (!locks.includes(null)) {
      const probes = ports.flatMap((port) => hosts.map((host) => isFree(port, host)))
      if ((await Promise.all(probes)).every(Boolean)) return first
    }
    for (const lock of locks) lock?.close()
  }
  throw new Error(`no ${count} adjacent free ports found`)
}

/**
 * Binds the UDP port of the same number as a lock between test files that run concurrently. The TCP port cannot be that
 * lock: it is free before its server starts, and whenever a test has killed the server.
 */
export async function reserve(port: number): Promise<Socket | null> {
  return await new Promise((resolve) => {
    const lock = createSocket('udp4').unref()
    lock.once('error', () => lock.close(() => resolve(null)))
    lock.bind(port, '127.0.0.1', () => resolve(lock))
  })
}

export async function isFree(port: number, host: string): Promise<boolean> {
  return await new Promise((resolve) => {
    const server = createServer()
    server.once('error', () => resolve(false))
    server.listen(port, host, () => server.close(() => resolve(true)))
  })
}

// The process of one node: its pid file, its log and its signals.
import { type ChildProcess, spawn } from 'node:child_process'
import { closeSync, openSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { renameNow } from '@apogee/env/node'
import { launcherPath } from '../../own-package.ts'
import { endOfLog, endsWithNewline, type LogMark, lastLines } from '../../process/log-files.ts'
import { rotateIdle } from '../../process/log-rotation.ts'
import { STOP_FILE_VARIABLE } from '../../process/windows.ts'
import { ClusterError } from './cluster-error.ts'
import { readOptions, rotationOf, tlsArguments } from './cluster-options.ts'
import { environmentOf } from './node-environment.ts'
import { type NodeFolder, nodeLabel } from './node-folders.ts'
import { recordedProcess, runningProcess } from './process-identity.ts'
import { createMarker, isMarkerHeld } from './windows-process.ts'

/**
 * State of a node. `killed` means that its process ended without being stopped: by a signal, or because of a failure
 * that its log describes.
 */
export type NodeState = 'running' | 'paused' | 'stopped' | 'killed'

interface PidFile {
  readonly pid: number
  /** The `identity` from `runningProcess`. The pid alone may belong to another process by now. */
  readonly identity: string
}

const IS_WINDOWS = process.platform === 'win32'
const POLL_MS = 20
/** How long a stop may take. A node finishes what is in flight for up to 30 s, and may need more time for its writes. */
const STOP_LIMIT_MS = 40_000
const KILL_LIMIT_MS = 10_000

/** A node in the folder of a cluster, no matter which command has started it. */
export class NodeProcess {
  readonly node: NodeFolder
  private readonly pidPath: string
  private readonly portsPath: string
  private readonly stopPath: string
  /** End of the log when this object started the process: its own lines begin there. */
  private logFrom: LogMark | undefined

  constructor(node: NodeFolder) {
    this.node = node
    this.pidPath = join(node.folder, 'pid')
    this.portsPath = join(node.folder, 'ports.json')
    this.stopPath = join(node.folder, 'stop')
  }

  get name(): string {
    return this.node.name
  }

  /** The name for people: `broker-a/n2` for the folder `broker-a-2` of a Raft group. */
  get label(): string {
    return nodeLabel(this.node)
  }

  get state(): NodeState {
    const file = this.pidFile()
    return file === null ? 'stopped' : stateOf(file, this.node.folder)
  }

  /** Process id of the node; null when it does not run. */
  get pid(): number | null {
    const file = this.pidFile()
    return file === null || stateOf(file, this.node.folder) === 'killed' ? null : file.pid
  }

  /**
   * Address of the node as `host:port`. When its configuration has port 0, the real port is known once the node serves.
   */
  get address(): string {
    const { address, kind } = this.node
    const port = this.ports()?.[kind === 'proxy' ? 'grpcSecond' : kind]
    return port === undefined ? address : address.replace(/:\d+$/, `:${port}`)
  }

  /** Address for gRPC clients; null when the node has not reported one. */
  get grpcAddress(): string | null {
    const port = this.ports()?.['grpc']
    return port === undefined ? null : this.node.address.replace(/:\d+$/, `:${port}`)
  }

  /** Address for probes and metrics; null when the node has not reported one. */
  get httpAddress(): string | null {
    const port = this.ports()?.['http']
    return port === undefined ? null : `${this.node.httpHost}:${port}`
  }

  /** Whether the node has reported, since its last start, that it serves. */
  get isServing(): boolean {
    return this.ports() !== null
  }

  /**
   * Starts the program with the configuration of the node; its output goes to the node's log. With `attached`, the node
   * ends when this process ends, in whatever way. Throws CLUSTER_NODE_STATE when the node runs already.
   */
  spawn(attached: boolean): ChildProcess {
    if (this.pid !== null) {
      throw new ClusterError('CLUSTER_NODE_STATE', `${this.label} is already running`)
    }
    const { conf, folder, kind, log } = this.node
    rmSync(this.portsPath, { force: true })
    const args = [
      launcherPath(),
      kind,
      kind === 'proxy' ? '--proxy-config-path' : '-c',
      conf,
      '--log-format',
      'json',
      '--ports-file',
      this.portsPath,
      ...tlsArguments(readOptions(dirname(folder))),
    ]
    rotateIdle(rotationOf(this.node))
    if (IS_WINDOWS) rmSync(this.stopPath, { force: true })
    const output = openSync(log, 'a')
    const marker = IS_WINDOWS ? createMarker(folder) : null
    const input = marker?.fd ?? 'ignore'
    try {
      // A process that was killed may have left half a line.
      if (!endsWithNewline(log)) writeFileSync(output, '\n')
      this.logFrom = endOfLog(log)
      const child = spawn(process.execPath, args, {
        cwd: folder,
        // With a session of its own the node does not get Ctrl-C. The command gets it, and ends its nodes in order.
        detached: true,
        windowsHide: true,
        env: {
          ...environmentOf(this.node),
          ...(IS_WINDOWS && { [STOP_FILE_VARIABLE]: this.stopPath }),
        },
        stdio: attached ? [input, output, output, 'ipc'] : [input, output, output],
      })
      child.unref()
      child.channel?.unref()
      this.keepPid(child, marker?.identity)
      return child
    } finally {
      closeSync(output)
      if (marker !== null) closeSync(marker.fd)
    }
  }

  /**
   * Stops the node with SIGTERM, and with SIGKILL when it has not ended after 40 s. Resolves when the process is gone.
   * Does nothing when the node does not run.
   */
  async stop(): Promise<void> {
    const { pid, state } = this
    if (pid !== null) {
      if (state === 'paused') signal(pid, 'SIGCONT')
      if (IS_WINDOWS) writeFileSync(this.stopPath, '')
      else signal(pid, 'SIGTERM')
      if (!(await this.gone(pid, STOP_LIMIT_MS))) {
        signal(pid, 'SIGKILL')
        await this.gone(pid, KILL_LIMIT_MS)
      }
    }
    rmSync(this.pidPath, { force: true })
  }

  /** Kills the node with SIGKILL. Resolves when its process is gone. Throws CLUSTER_NODE_STATE when it does not run. */
  async kill(): Promise<void> {
    const pid = this.needPid()
    signal(pid, 'SIGKILL')
    if (await this.gone(pid, KILL_LIMIT_MS)) return
    throw new ClusterError('CLUSTER_NODE_STATE', `${this.label} (process ${pid}) did not exit`)
  }

  /** Pauses the node with SIGSTOP, or continues it with SIGCONT. Throws CLUSTER_NODE_STATE when it does not run. */
  pause(isPaused: boolean): void {
    if (IS_WINDOWS) {
      throw new ClusterError(
        'CLUSTER_NODE_STATE',
        `${this.label} cannot be paused or resumed on Windows`,
      )
    }
    signal(this.needPid(), isPaused ? 'SIGSTOP' : 'SIGCONT')
  }

  /**
   * Returns the last error in the log of the process that was started here; when there is none, the last line of the log.
   */
  lastWords(): string {
    const lines = lastLines(this.node.log, LAST_LINES, this.logFrom)
    const errors = lines.filter((line) => ERROR_LINE.test(line))
    // This event only ends the list of the problems, which are more useful.
    const wrong = errors.findLast((line) => !line.includes('"event":"config_invalid"'))
    return messageOf(wrong ?? lines.at(-1) ?? '')
  }

  private needPid(): number {
    const { pid } = this
    if (pid !== null) return pid
    throw new ClusterError('CLUSTER_NODE_STATE', `${this.label} is not running`)
  }

  private keepPid({ pid }: ChildProcess, marker: string | undefined): void {
    const identity = pid === undefined ? undefined : (marker ?? runningProcess(pid)?.identity)
    // A process that has ended already has no identity. The caller that waits for the node to serve notices its end.
    const file = { pid: pid ?? 0, identity: identity ?? '' }
    const temporary = `${this.pidPath}.${process.pid}.tmp`
    writeFileSync(temporary, `${JSON.stringify(file)}\n`)
    renameNow(temporary, this.pidPath)
  }

  private pidFile(): PidFile | null {
    const file = readJson(this.pidPath) as Partial<PidFile> | null
    if (file === null) return null
    return { pid: Number(file.pid), identity: String(file.identity) }
  }

  private ports(): Readonly<Record<string, number>> | null {
    return readJson(this.portsPath) as Record<string, number> | null
  }

  private async gone(pid: number, limitMs: number): Promise<boolean> {
    const endMs = performance.now() + limitMs
    while (this.pid === pid) {
      if (performance.now() > endMs) return false
      await sleep(POLL_MS)
    }
    return true
  }
}

const LAST_LINES = 200
/** An error in the log or on stderr. Versions before 0.2.0 wrote the level as a number. */
const ERROR_LINE = /^\{"level":(?:"error"|50|60),|^apogee: /

function stateOf({ pid, identity }: PidFile, folder: string): NodeState {
  if (IS_WINDOWS) return isMarkerHeld(folder, identity) ? 'running' : 'killed'
  const found = recordedProcess(pid, identity)
  if (found === null) return 'killed'
  return found.isPaused ? 'paused' : 'running'
}

function readJson(path: string): unknown {
  try {
    return JSON.parse(readFileSync(path, 'utf8')) as unknown
  } catch {
    // The file does not exist, or is not valid JSON.
    return null
  }
}

interface LoggedLine {
  readonly code?: string
  readonly msg?: string
  readonly err?: { readonly message?: string }
}

function messageOf(line: string): string {
  try {
    const { code, err, msg } = JSON.parse(line) as LoggedLine
    const text = [msg, err?.message].filter((part) => part !== undefined).join(': ') || line
    // The sentence about a problem of the configuration ends with its code.
    return typeof code === 'string' && !text.endsWith(`[${code}]`) ? `${text} [${code}]` : text
  } catch {
    return line
  }
}

/** Sends a signal to a process that was running a moment ago. It is no error when the process has ended since. */
function signal(pid: number, name: NodeJS.Signals): void {
  try {
    process.kill(pid, name)
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error
  }
}

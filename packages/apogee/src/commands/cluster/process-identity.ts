import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'

/** A running process, with what distinguishes it from earlier and later processes that have the same pid. */
export interface RunningProcess {
  /** Start time and command line. A later process with the same pid differs in at least one of them. */
  readonly identity: string
  /** Whether SIGSTOP has stopped the process. */
  readonly isPaused: boolean
}

const PS_LIMIT_MS = 5000
/** The start time is compared as text, so it must not depend on the caller's time zone or locale. */
const FIXED_LOCALE = { TZ: 'UTC', LC_ALL: 'C' }
/**
 * Positions in /proc/PID/stat, counted behind the closing parenthesis of the command. The state is the 3rd field of the
 * whole line, the start time the 22nd.
 */
const STATE_AT = 0
const START_AT = 19

/** Looks up a process. Returns null when no process has this pid, or when it has ended and only its exit code is left. */
export function runningProcess(pid: number): RunningProcess | null {
  if (!Number.isInteger(pid) || pid <= 0) return null
  return process.platform === 'linux' ? fromProc(pid) : fromPs(pid, FIXED_LOCALE)
}

/** Returns the process with this pid if it is the one that had `identity`. */
export function recordedProcess(pid: number, identity: string): RunningProcess | null {
  const found = runningProcess(pid)
  if (found === null || isSameProcess(found.identity, identity)) return found
  // Up to 0.7.0, the recorded start time was in the local time zone and locale.
  return process.platform !== 'linux' && fromPs(pid, {})?.identity === identity ? found : null
}

/**
 * Whether two identities of one pid belong to the same process. Linux shows an empty command line while a program is being
 * loaded, which can last beyond the return of `spawn`, and while it exits. The start time alone decides then.
 */
function isSameProcess(one: string, other: string): boolean {
  const [shorter, longer] = one.length < other.length ? [one, other] : [other, one]
  return shorter === longer || (shorter.endsWith(' ') && longer.startsWith(shorter))
}

function fromProc(pid: number): RunningProcess | null {
  try {
    const stat = readFileSync(`/proc/${pid}/stat`, 'utf8')
    const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ')
    const state = fields[STATE_AT] ?? ''
    if (isGone(state)) return null
    const command = readFileSync(`/proc/${pid}/cmdline`, 'utf8').replaceAll('\0', ' ').trim()
    return { identity: `${fields[START_AT]} ${command}`, isPaused: isStopped(state) }
  } catch {
    // The process has ended, perhaps between the two reads.
    return null
  }
}

/** Reads the same from `ps`, on macOS and other systems without /proc. */
function fromPs(pid: number, locale: NodeJS.ProcessEnv): RunningProcess | null {
  try {
    const args = ['-p', String(pid), '-o', 'state=', '-o', 'lstart=', '-o', 'command=']
    const env = { ...process.env, ...locale }
    const text = execFileSync('ps', args, { env, encoding: 'utf8', timeout: PS_LIMIT_MS }).trim()
    const [state = '', ...rest] = text.split(/\s+/)
    if (text === '' || isGone(state)) return null
    return { identity: rest.join(' '), isPaused: isStopped(state) }
  } catch {
    return null
  }
}

function isGone(state: string): boolean {
  return state.startsWith('Z') || state.startsWith('X')
}

function isStopped(state: string): boolean {
  return state.startsWith('T')
}

// Reads the CPU time, the memory and the children of another process from /proc.
import { readdirSync, readFileSync } from 'node:fs'

const CLOCK_TICKS_PER_SECOND = 100 // USER_HZ is 100 on every Linux that Node runs on.

export interface ProcessUsage {
  cpuSeconds: number
  /** Resident memory in MiB. */
  rssMiB: number
}

/** Returns the user and system time of all threads, and the resident memory. Throws when the process does not exist. */
export function processUsage(pid: number): ProcessUsage {
  const cpuSeconds = cpuSecondsOf(statFields(pid))
  const status = readFileSync(`/proc/${pid}/status`, 'utf8')
  const rssKiB = Number(/^VmRSS:\s+(\d+) kB/m.exec(status)?.[1] ?? 0)
  return { cpuSeconds, rssMiB: Math.round(rssKiB / 102.4) / 10 }
}

/** Returns the highest resident memory since the start of the process. */
export function peakMemoryMiB(pid: number): number {
  const status = readFileSync(`/proc/${pid}/status`, 'utf8')
  return Math.round(Number(/^VmHWM:\s+(\d+) kB/m.exec(status)?.[1]) / 1024)
}

/** Returns how much the process has read from disk, excluding reads from the page cache. */
export function diskReadMiB(pid: number): number {
  const io = readFileSync(`/proc/${pid}/io`, 'utf8')
  return Number(/^read_bytes: (\d+)/m.exec(io)?.[1]) / 2 ** 20
}

/** Returns the CPU time of a JVM's compiler threads; 0 for other programs. */
export function jvmCompilerSeconds(pid: number): number {
  let seconds = 0
  for (const thread of readdirSync(`/proc/${pid}/task`)) {
    const task = `${pid}/task/${thread}`
    try {
      if (/^C[12] Compiler/.test(readFileSync(`/proc/${task}/comm`, 'utf8')))
        seconds += cpuSecondsOf(statFields(task))
    } catch {
      // The thread has exited.
    }
  }
  return seconds
}

function cpuSecondsOf(fields: readonly string[]): number {
  return (Number(fields[11]) + Number(fields[12])) / CLOCK_TICKS_PER_SECOND
}

/**
 * Returns the id of a process and those of its descendants, parents first. `npm start`, for example, starts a shell,
 * which starts the server.
 */
export function processTree(pid: number): number[] {
  const children = new Map<number, number[]>()
  for (const entry of readdirSync('/proc')) {
    if (!/^\d+$/.test(entry)) continue
    const parent = parentOf(Number(entry))
    if (parent !== null) children.set(parent, [...(children.get(parent) ?? []), Number(entry)])
  }
  const tree = [pid]
  for (let at = 0; at < tree.length; at++) tree.push(...(children.get(tree[at] ?? -1) ?? []))
  return tree
}

/** Returns null when the process has ended in the meantime. */
function parentOf(pid: number): number | null {
  try {
    return Number(statFields(pid)[1])
  } catch {
    return null
  }
}

/** Returns the fields of /proc/PID/stat from the third one on. */
function statFields(pid: number | string): string[] {
  const stat = readFileSync(`/proc/${pid}/stat`, 'utf8')
  // The second field is the name of the program in parentheses. It can contain spaces and parentheses, so search its end.
  return stat.slice(stat.lastIndexOf(')') + 2).split(' ')
}

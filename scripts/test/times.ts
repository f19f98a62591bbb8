// Measures test files and sections.
import { appendFileSync, readFileSync } from 'node:fs'

export interface FileTime {
  readonly file: string
  /** Of all threads of the test process, and of its children as in `childrenCpuMs`. */
  readonly cpuMs: number
  readonly wallMs: number
}

const MS_PER_TICK = 10

/** Returns the CPU time of the descendants that have ended before their parents. Only Linux reports it. */
export function childrenCpuMs(): number {
  if (process.platform !== 'linux') return 0
  const stat = readFileSync('/proc/self/stat', 'utf8')
  // The fields cutime and cstime. The command's name, in parentheses, can contain spaces.
  const [user, system] = stat.slice(stat.lastIndexOf(')')).split(' ').slice(14)
  return (Number(user) + Number(system)) * MS_PER_TICK
}

/** Returns a function that appends the FileTime since this call to `timesFile`, as a line of JSON. */
export function startStopwatch(file: string, timesFile: string): () => void {
  // A test can replace the clock.
  const startSeconds = process.uptime()
  const startCpuMs = cpuMs()
  return () => {
    const wallMs = (process.uptime() - startSeconds) * 1000
    const time: FileTime = { file, cpuMs: cpuMs() - startCpuMs, wallMs }
    appendFileSync(timesFile, `${JSON.stringify(time)}\n`)
  }
}

function cpuMs(): number {
  const { system, user } = process.cpuUsage()
  return (system + user) / 1000 + childrenCpuMs()
}

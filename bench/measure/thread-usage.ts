// Reads the scheduler's statistics, which resolve the small loads that the 10 ms ticks of process-usage.ts cannot.
import { readdirSync, readFileSync } from 'node:fs'

export type ThreadUsage = {
  cores: number
  /** How often per second a thread was put on a core. */
  wakeUpsPerSecond: number
}

type Counters = Map<string, { nanos: number; runs: number }>

/** Returns a function that reports the usage since this call. It excludes JVM compilers and exited threads. */
export function watchThreads(pids: readonly number[]): () => ThreadUsage {
  const before = countersOf(pids)
  const startMs = performance.now()
  return () => {
    const seconds = (performance.now() - startMs) / 1000
    let nanos = 0
    let runs = 0
    for (const [task, now] of countersOf(pids)) {
      nanos += now.nanos - (before.get(task)?.nanos ?? 0)
      runs += now.runs - (before.get(task)?.runs ?? 0)
    }
    return { cores: nanos / 1e9 / seconds, wakeUpsPerSecond: runs / seconds }
  }
}

function countersOf(pids: readonly number[]): Counters {
  const counters: Counters = new Map()
  for (const pid of pids) {
    for (const thread of readdirSync(`/proc/${pid}/task`)) {
      const task = `/proc/${pid}/task/${thread}`
      try {
        if (/^C[12] Compiler/.test(readFileSync(`${task}/comm`, 'utf8'))) continue
        const [nanos, , runs] = readFileSync(`${task}/schedstat`, 'utf8').split(' ')
        counters.set(task, { nanos: Number(nanos), runs: Number(runs) })
      } catch {
        // The thread has exited.
      }
    }
  }
  return counters
}

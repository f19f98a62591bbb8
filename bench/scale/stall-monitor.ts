// Preloaded into a server. Appends a line `wallMs cpuMs monotonicMs` to $STALL_FOLDER/<pid> whenever the main thread
// has used much CPU time without running its timers. Unlike elapsed time, this hardly depends on other processes.
import { appendFileSync } from 'node:fs'
import { join } from 'node:path'
import { isMainThread } from 'node:worker_threads'

const INTERVAL_MS = 5
const REPORTED_MS = 8

function cpuMs(): number {
  const { system, user } = process.threadCpuUsage()
  return (system + user) / 1000
}

const folder = process.env['STALL_FOLDER']
if (folder !== undefined && isMainThread) {
  let lastMs = cpuMs()
  const check = (): void => {
    const usedMs = cpuMs() - lastMs
    lastMs += usedMs
    if (usedMs < REPORTED_MS) return
    const line = `${Date.now()} ${usedMs.toFixed(1)} ${process.hrtime.bigint() / 1_000_000n}\n`
    appendFileSync(join(folder, String(process.pid)), line)
  }
  setInterval(check, INTERVAL_MS).unref()
}

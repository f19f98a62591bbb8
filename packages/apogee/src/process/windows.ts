// The parts of a server process that exist only for Windows.
import { existsSync } from 'node:fs'
import type { Logger } from '@apogee/base'

/** Windows has no SIGTERM. `apogee cluster` stops a node by creating the file that this variable names. */
export const STOP_FILE_VARIABLE = 'APOGEE_NODE_STOP_FILE'
const POLL_MS = 100

/** Calls `stop` once, when the stop file appears. */
export function watchStopFile(stop: () => void): void {
  const path = process.env[STOP_FILE_VARIABLE]
  if (path === undefined) return
  const timer = setInterval(() => {
    if (!existsSync(path)) return
    clearInterval(timer)
    stop()
  }, POLL_MS).unref()
}

export function warnOnWindows(log: Pick<Logger, 'warn'>): void {
  if (process.platform !== 'win32') return
  log.warn(
    { event: 'windows_not_for_production' },
    'Windows is supported for development only, not for production: a power failure can lose messages',
  )
}

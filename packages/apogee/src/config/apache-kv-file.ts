import { existsSync, readFileSync } from 'node:fs'
import type { PlacedProblem } from './placed-problem.ts'

/** Warns a NameServer without kvConfigPath of entries in the file that Apache's NameServer uses by default. */
export function apacheKvProblems(home: string): PlacedProblem[] {
  const path = `${home}/namesrv/kvConfig.json`
  if (!existsSync(path)) return []
  const warning = { severity: 'warning', key: 'kvConfigPath', value: '', origin: null } as const
  try {
    const { configTable = {} } = JSON.parse(readFileSync(path, 'utf8')) as {
      configTable?: Record<string, object>
    }
    if (Object.values(configTable).every((entries) => Object.keys(entries).length === 0)) return []
    const message = `${path} contains the KV settings of an Apache NameServer, such as the routes of ordered topics: set kvConfigPath to this file to keep them`
    return [{ ...warning, code: 'STORE_STATE_UNUSED', message }]
  } catch (error) {
    const message = `${path} could not be checked: ${(error as Error).message}`
    return [{ ...warning, code: 'STORE_NOT_CHECKED', message }]
  }
}

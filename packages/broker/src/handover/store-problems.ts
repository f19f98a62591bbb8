import type { Disk } from '@apogee/env'
import type { ConfigProblem } from '@apogee/remoting'
import { readOnlyDisk } from '@apogee/store'
import type { BrokerConfig } from '../config/broker-config.ts'
import { type Finding, isStoreFile, STORE_FILES } from './store-files.ts'
import { StoreView } from './store-view.ts'

const UNKNOWN_FILES_MAX = 20

type Problem = Pick<ConfigProblem, 'code' | 'message' | 'severity'>

/** Reports the state in a store that only one of Apogee and Apache uses. Takes no lock and writes nothing. */
export function storeProblems(config: BrokerConfig, disk: Disk): ConfigProblem[] {
  const store = new StoreView(config, readOnlyDisk(disk))
  const problems = attempt(`${store.root}/config`, () => unknownFiles(store))
  for (const [path, inspections] of store.has('') ? STORE_FILES : []) {
    const fullPath = `${store.root}/${path}`
    const inspectAll = (): Problem[] =>
      store.has(path)
        ? inspections.flatMap((inspect) => problemsOf(fullPath, inspect(store, path)))
        : []
    problems.push(...attempt(fullPath, inspectAll))
  }
  return problems.map((problem) => ({ ...problem, key: 'storePathRootDir', value: store.root }))
}

function problemsOf(path: string, finding: Finding | false): Problem[] {
  if (finding === false) return []
  const { severity, text } = finding
  if (severity === 'error') {
    const message = `Apogee cannot use ${path}, which contains ${text}. To start without it, move it out of the store.`
    return [{ code: 'BROKER_STORE_UNSUPPORTED', severity, message }]
  }
  const code = severity === 'info' ? 'STORE_ROLLBACK_NOTE' : 'STORE_STATE_UNUSED'
  return [{ code, severity, message: `${path} contains ${text}` }]
}

function unknownFiles(store: StoreView): Problem[] {
  const unknown = store.list('config').filter((name) => !isStoreFile(`config/${name}`))
  const messages = unknown
    .slice(0, UNKNOWN_FILES_MAX)
    .map(
      (name) =>
        `unknown file ${JSON.stringify(`config/${name}`)}: any state in it is ignored; if it is not needed, move it out of the store`,
    )
  if (unknown.length > UNKNOWN_FILES_MAX)
    messages.push(`config/ has ${unknown.length - UNKNOWN_FILES_MAX} more unknown files`)
  return messages.map((message) => ({ code: 'STORE_FILE_UNKNOWN', severity: 'warning', message }))
}

function attempt(path: string, inspect: () => Problem[]): Problem[] {
  try {
    return inspect()
  } catch (error) {
    const message = `${path} could not be checked: ${(error as Error).message}`
    return [{ code: 'STORE_NOT_CHECKED', severity: 'warning', message }]
  }
}

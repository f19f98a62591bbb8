// Finds Apache's DLedger logs, which can be outside the store. `storeProblems` covers everything else.
import { readdirSync } from 'node:fs'
import { basename, join } from 'node:path'
import type { BrokerConfigValues } from '@apogee/broker'
import type { ConfigProblem } from '@apogee/remoting'

export const DLEDGER =
  'an Apache DLedger commit log: run `apogee store convert`; see "From DLedger" in docs/operating/migrating.md'

/** Returns a refusal for each such folder of a store. `dledgerPath` is the value of storePathDLedgerCommitLog. */
export function foreignDataProblems(values: BrokerConfigValues, dledgerPath = ''): ConfigProblem[] {
  const store = values.storePathRootDir
  // After a conversion, storePathCommitLog may still point into the old store.
  const roots = new Set([join(store, '.'), join(values.storePathCommitLog, '..')])
  const paths = [...roots].flatMap((root) => namesIn(root).map((name) => join(root, name)))
  const members = paths.filter((path) => basename(path).startsWith('dledger-'))
  return [
    ...members.map((path) => join(path, 'data')),
    ...(dledgerPath === '' ? [] : [dledgerPath]),
  ]
    .filter((path) => namesIn(path).length > 0)
    .map((path) => ({
      code: 'BROKER_STORE_UNSUPPORTED',
      severity: 'error',
      key: 'storePathRootDir',
      value: store,
      message: `Apogee cannot read ${path}, which contains ${DLEDGER}. To start without these messages, move that directory elsewhere.`,
    }))
}

function namesIn(folder: string): string[] {
  try {
    return readdirSync(folder)
  } catch {
    // Most stores lack these folders. A store that cannot be read fails with its own error when it is opened.
    return []
  }
}

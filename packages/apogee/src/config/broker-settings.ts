import { networkInterfaces } from 'node:os'
import { resolve } from 'node:path'
import { brokerLabel } from '@apogee/base'
import { BrokerConfig, brokerConfigTable, startRefusals, storeProblems } from '@apogee/broker'
import { homeFolder, NodeDisk } from '@apogee/env/node'
import { accessFileOf, hasAccessFile } from './access-file.ts'
import { withBrokerAccess } from './access-settings.ts'
import { type ConfEntry, readConfFile } from './conf-file.ts'
import { repeatedKeyProblems, templateProblems } from './editing-mistakes.ts'
import { exporterProblems } from './exporter-settings.ts'
import { foreignDataProblems } from './foreign-data.ts'
import { javaAddressServer } from './java-address-server.ts'
import { javaSettings, withoutNameServers } from './java-settings.ts'
import { misreadProblems } from './misread-values.ts'
import { placeDefaults } from './place-defaults.ts'
import { type Origin, type PlacedProblem, unsupportedSettings } from './placed-problem.ts'
import { resolveSecrets, secretVariables } from './secrets.ts'
import { type Flag, gather, type Layer } from './sources.ts'
import { commentProblems, ownHashIn } from './trailing-comments.ts'

export interface BrokerSettings {
  config: BrokerConfig
  problems: PlacedProblem[]
  /** The values in file, environment and flags, as text. `origins` tells which of these sources each value comes from. */
  entries: Map<string, string>
  origins: Map<string, Origin>
}

/** Sources of a broker's configuration. */
export interface BrokerSources {
  /** Path of broker.conf. */
  path: string | undefined
  flags: readonly Flag[]
  environment: NodeJS.ProcessEnv
  /** Defaults of the command, where they differ from those in the table of keys. */
  defaults?: readonly Flag[]
}

/** Reads a broker's configuration from its file, its store, the environment and the flags. Throws CONFIG_UNREADABLE. */
export function brokerSettings(sources: BrokerSources): BrokerSettings {
  const { environment, path } = sources
  const java = javaSettings(environment, brokerConfigTable)
  const flags = [...java.overrides, ...sources.flags]
  const defaults = [...placeDefaults(brokerConfigTable, environment), ...(sources.defaults ?? [])]
  const file = path === undefined ? null : { path, entries: rebased(readConfFile(path)) }
  const keys = brokerConfigTable.keys.map((row) => row.key)
  const given = gather(file, environment, keys, flags, { defaults }).entries
  if (given.has('fetchNamesrvAddrByAddressServer')) defaults.push(...javaAddressServer(environment))
  const hasAddressServer =
    given.get('fetchNamesrvAddrByAddressServer')?.trim().toLowerCase() === 'true'
  defaults.unshift(...(hasAddressServer ? withoutNameServers(java.defaults) : java.defaults))
  const store = given.get('storePathRootDir')
  const layer = [
    ...keysInStore(store?.trim() || `${homeFolder()}/store`),
    ...secretVariables(environment),
  ]
  const sourced = gather(file, environment, keys, flags, { defaults, layer })
  const { entries, origins } = sourced
  const secrets = resolveSecrets(sourced, brokerConfigTable, environment)
  const facts = { home: homeFolder(), hostAddress: firstAddress() }
  const { config, problems } = BrokerConfig.from(entries, facts)
  config.unsupported = unsupportedSettings(java.problems)
  const refusals = [
    ...startRefusals(config, new NodeDisk()),
    ...foreignDataProblems(config.values, entries.get('storePathDLedgerCommitLog')),
  ]
  const refused = new Set(refusals.map(({ key }) => key))
  // A key that stops the start has its own problem. Leave out the one which says that the key has no effect.
  const others = problems.filter(
    ({ code, key }) => code !== 'CONFIG_KEY_LATER' || !refused.has(key),
  )
  const placed = [...others, ...refusals, ...storeProblems(config, new NodeDisk())].map(
    (problem) => ({
      ...problem,
      origin: origins.get(problem.key) ?? null,
    }),
  )
  if (file !== null)
    placed.push(...commentProblems(file.path, file.entries, ownHashIn(brokerConfigTable)))
  placed.push(
    ...misreadProblems(sourced, brokerConfigTable, placed),
    ...repeatedKeyProblems(file, brokerConfigTable),
    ...templateProblems(sourced, brokerConfigTable, secrets.referring),
    ...secrets.problems,
    ...java.problems,
    ...exporterProblems(config.values, origins),
  )
  return { config, problems: withBrokerAccess(placed, config.values, sourced), entries, origins }
}

function keysInStore(store: string): Layer {
  if (!hasAccessFile(store)) return []
  const path = accessFileOf(store)
  return readConfFile(path).map(({ key, line, value }) => {
    return { key, value, origin: { kind: 'file', name: `${path}:${line}` } }
  })
}

/** Returns the name under which the broker writes its log lines. */
export function labelOf({ config: { values } }: BrokerSettings): string {
  const memberId = values.enableDLegerCommitLog ? values.dLegerSelfId : null
  return brokerLabel(values.brokerName, values.brokerId, memberId)
}

/** Makes the paths of the store absolute. Relative ones begin at the working folder, as in Java. */
function rebased(entries: ConfEntry[]): ConfEntry[] {
  return entries.map((entry) =>
    entry.key.startsWith('storePath') && entry.value !== ''
      ? { ...entry, value: resolve(entry.value) }
      : entry,
  )
}

/**
 * Returns the first IPv4 address of this machine that others can reach. Apache's broker tells it to clients by default,
 * too.
 */
export function firstAddress(): string {
  for (const addresses of Object.values(networkInterfaces())) {
    for (const address of addresses ?? []) {
      if (!address.internal && address.family === 'IPv4') return address.address
    }
  }
  return '127.0.0.1'
}

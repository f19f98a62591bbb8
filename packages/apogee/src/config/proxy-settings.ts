import { readFileSync } from 'node:fs'
import { CREDENTIAL_KEYS } from '@apogee/access'
import { ApogeeError, addressServerUrl, asksForProtection, decodeText } from '@apogee/base'
import { isFilterEntry } from '@apogee/ha/peer-filter'
import { type ProxyConfig, proxyConfigTable } from '@apogee/proxy/config'
import { exporterKeys, httpKeys, shownValue } from '@apogee/remoting'
import { withServerAccess } from './access-settings.ts'
import { type ConfEntry, lastOfEachKey } from './conf-file.ts'
import { repeatedKeyProblems, templateProblems } from './editing-mistakes.ts'
import { exporterProblems } from './exporter-settings.ts'
import { javaSettings, withoutNameServers } from './java-settings.ts'
import { type JsonNode, lineAt, membersOf, parseJsonTree, writtenText } from './json-text.ts'
import { misreadProblems } from './misread-values.ts'
import { placeDefaults } from './place-defaults.ts'
import { badValue, type Origin, type PlacedProblem } from './placed-problem.ts'
import { resolveSecrets, secretVariables } from './secrets.ts'
import { type Flag, gather, type Sourced } from './sources.ts'

const BALANCERS = 'proxyProtocolAllowedPeers'
/** In local mode, broker.conf can supply what the file of the proxy lacks. */
const CHECKED_BY_BROKER = ['ACCESS_NO_USERS', 'ACCESS_AUTHENTICATION_OFF']
const SWITCHES = ['authenticationEnabled', 'authorizationEnabled'] as const
const OTHER_ACCESS_KEYS = [
  ...CREDENTIAL_KEYS,
  'accessControlDryRun',
  'authenticationWhitelist',
  'authorizationWhitelist',
] as const

export interface ProxySettings {
  config: ProxyConfig
  problems: PlacedProblem[]
  entries: Map<string, string>
  origins: Map<string, Origin>
}

/** Sources of a proxy's configuration. */
export interface ProxySources {
  /** Path of rmq-proxy.json. */
  path: string | undefined
  flags: readonly Flag[]
  environment: NodeJS.ProcessEnv
}

/** Reads a proxy's configuration from its file, the environment and the command line. Throws CONFIG_UNREADABLE. */
export function proxySettings({ environment, flags, path }: ProxySources): ProxySettings {
  const file = path === undefined ? null : { path, entries: readProxyFile(path) }
  const keys = proxyConfigTable.keys.map((row) => row.key)
  const java = javaSettings(environment, proxyConfigTable)
  const given = gather(file, environment, keys, flags).entries
  // In local mode, the broker reads the properties itself, and its broker.conf takes precedence over them.
  const hasOtherSource =
    given.get('proxyMode')?.trim().toUpperCase() === 'LOCAL' || Boolean(given.get('namesrvDomain'))
  const sourced = gather(file, environment, keys, [...java.overrides, ...flags], {
    defaults: hasOtherSource ? withoutNameServers(java.defaults) : java.defaults,
    layer: secretVariables(environment),
  })
  const { entries, origins } = sourced
  const secrets = resolveSecrets(sourced, proxyConfigTable, environment)
  const config = proxyConfigTable.defaults()
  // These defaults are no entries, because in local mode the entries of the proxy win over broker.conf.
  for (const { key, value } of placeDefaults(proxyConfigTable, environment))
    config[key] = proxyConfigTable.check(key, value).value
  const problems: PlacedProblem[] = []
  for (const [key, text] of entries) {
    const { problem, row, value } = proxyConfigTable.check(key, text)
    if (problem !== null) problems.push({ ...problem, origin: origins.get(key) ?? null })
    if (row?.effect === 'used') config[key] = value
  }
  problems.push(
    ...balancerProblems(String(config[BALANCERS]), origins.get(BALANCERS) ?? null),
    ...misreadProblems(sourced, proxyConfigTable, problems),
    ...repeatedKeyProblems(file, proxyConfigTable),
    ...templateProblems(sourced, proxyConfigTable, secrets.referring),
    ...secrets.problems,
    ...java.problems,
  )
  // Every key of the table has its default, or a value of the row's own type.
  const typed = config as unknown as ProxyConfig
  const isLocal = typed.proxyMode.toUpperCase() === 'LOCAL'
  if (!isLocal && typed.namesrvAddr === '') {
    config['namesrvAddr'] = addressServerUrl(typed.namesrvDomain, typed.namesrvDomainSubgroup) ?? ''
  }
  // In the local mode the broker gets these keys, and checks them.
  if (!isLocal) problems.push(...exporterProblems(typed, origins))
  const all = withServerAccess(problems, typed, sourced, 'proxy')
  return {
    config: typed,
    ...sourced,
    problems: all.filter(({ code }) => !isLocal || !CHECKED_BY_BROKER.includes(code)),
  }
}

/** The certificate of rmq-proxy.json, as if it were named on the command line. */
export function proxyTlsFlags({ config, entries }: ProxySettings): {
  tlsCert?: string
  tlsKey?: string
  tlsTestModeEnable?: boolean
} {
  const { tlsCertPath: tlsCert, tlsKeyPath: tlsKey, tlsTestModeEnable } = config
  if (tlsTestModeEnable && entries.has('tlsTestModeEnable')) return {}
  return { tlsTestModeEnable, ...(tlsCert && { tlsCert }), ...(tlsKey && { tlsKey }) }
}

/** Returns all values as people may see them. */
export function shownSettings({ config }: ProxySettings): Map<string, string> {
  return new Map(
    Object.entries(config).map(([key, value]) => [
      key,
      shownValue(proxyConfigTable.get(key)!, String(value)),
    ]),
  )
}

/**
 * Returns the keys with which the file of the proxy turns on the access control of its broker, and so of both protocols.
 * The switches win over broker.conf, and the other keys count where broker.conf has none.
 */
export function accessForBroker({ config, entries, origins }: Omit<ProxySettings, 'problems'>): {
  flags: Flag[]
  defaults: Flag[]
} {
  if (
    config.startWithoutAccessControl ||
    !SWITCHES.some((key) => isOnInFile(key, { entries, origins }))
  )
    return { flags: [], defaults: [] }
  const flagOf = (key: string, value: string): Flag => ({
    key,
    value,
    flag: origins.get(key)!.name,
  })
  return {
    flags: SWITCHES.filter((key) => isOnInFile(key, { entries, origins })).map((key) =>
      flagOf(key, 'true'),
    ),
    defaults: OTHER_ACCESS_KEYS.filter((key) => origins.get(key)?.kind === 'file').map((key) =>
      flagOf(key, String(config[key])),
    ),
  }
}

/** Returns the keys of probes and metrics in the file of the proxy. They count where broker.conf has none. */
export function httpForBroker({ entries, origins }: Sourced): Flag[] {
  return Object.keys({ ...httpKeys, ...exporterKeys })
    .filter((key) => origins.get(key)?.kind === 'file')
    .map((key) => ({ key, value: entries.get(key)!, flag: origins.get(key)!.name }))
}

function isOnInFile(key: string, { entries, origins }: Sourced): boolean {
  return origins.get(key)?.kind === 'file' && entries.get(key)?.trim().toLowerCase() === 'true'
}

/** Finds entries that have the form of a network but are none, such as 10.0.0.0/99. */
function balancerProblems(text: string, origin: Origin | null): PlacedProblem[] {
  const wrong = text.split(/[,;]/).filter((entry) => !isFilterEntry(entry))
  return wrong.map((entry) => {
    return badValue(BALANCERS, text, origin, `${entry} is not an IP address, network or host name`)
  })
}

/** Reads Apache's rmq-proxy.json: an object with a text, a number or a truth value for each key. */
function readProxyFile(path: string): ConfEntry[] {
  try {
    const text = decodeText(readFileSync(path))
    const root = parseJsonTree(text, 'edited')
    if (root.type !== 'object') throw new Error('the file must contain a JSON object')
    const entries = membersOf(root).map(({ name: key, offset, value: node }) => {
      const isPlain = ['string', 'number', 'boolean'].includes(node.type)
      const { effect, lenient = false } = proxyConfigTable.get(key) ?? {}
      if (!isPlain && ((effect === 'used' && !lenient) || hidesProtection(node)))
        throw new Error(`${key} must be a string, a number, true or false`)
      if (!isPlain && lenient) return { key, value: '', line: lineAt(text, offset) }
      const isInexact = node.type === 'number' && !Number.isSafeInteger(node.value)
      const value = isInexact ? writtenText(text, node) : String(node.children ? '…' : node.value)
      return { key, value, line: lineAt(text, offset) }
    })
    return lastOfEachKey(entries)
  } catch (cause) {
    const why = (cause as Error).message
    throw new ApogeeError('CONFIG_UNREADABLE', `cannot read ${path}: ${why}`, { cause })
  }
}

/** Whether a nested field asks for protection, which must not be ignored with the setting that contains it. */
function hidesProtection(node: JsonNode): boolean {
  const fields = node.type === 'object' ? membersOf(node) : []
  const asks = fields.some(({ name, value }) =>
    asksForProtection(name, value.children ?? value.value),
  )
  return asks || (node.children ?? []).some(hidesProtection)
}

import { readFileSync } from 'node:fs'
import { ApogeeError, decodeText } from '@apogee/base'
import { isFilterEntry } from '@apogee/ha/peer-filter'
import { type ProxyConfig, proxyConfigTable } from '@apogee/proxy/config'
import { lineAt, membersOf, parseJsonTree, writtenText } from '../cli/json-text.ts'
import { withServerAccess } from './access-settings.ts'
import { type ConfEntry, lastOfEachKey } from './conf-file.ts'
import { repeatedKeyProblems, templateProblems } from './editing-mistakes.ts'
import { badValue, type Origin, type PlacedProblem } from './placed-problem.ts'
import { resolveSecrets, secretVariables } from './secrets.ts'
import { type Flag, gather, type Sourced } from './sources.ts'

const BALANCERS = 'proxyProtocolAllowedPeers'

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
  const sourced = gather(file, environment, keys, flags, { layer: secretVariables(environment) })
  const { entries, origins } = sourced
  const secrets = resolveSecrets(sourced, proxyConfigTable, environment)
  const config = proxyConfigTable.defaults()
  const problems: PlacedProblem[] = []
  for (const [key, text] of entries) {
    const { problem, row, value } = proxyConfigTable.check(key, text)
    if (problem !== null) problems.push({ ...problem, origin: origins.get(key) ?? null })
    if (row?.effect === 'used') config[key] = value
  }
  problems.push(
    ...balancerProblems(String(config[BALANCERS]), origins.get(BALANCERS) ?? null),
    ...repeatedKeyProblems(file, proxyConfigTable),
    ...templateProblems(sourced, proxyConfigTable, secrets.referring),
    ...secrets.problems,
  )
  // Every key of the table has its default, or a value of the row's own type.
  const typed = config as unknown as ProxyConfig
  // In local mode, the keys of the broker count.
  const isLocal = typed.proxyMode.toUpperCase() === 'LOCAL'
  const how = { role: 'proxy', isStrict: secrets.referring.size > 0 && !isLocal } as const
  const all = withServerAccess(problems, typed, sourced, how)
  return { config: typed, problems: isLocal ? inLocalMode(all, sourced) : all, ...sourced }
}

/** Says that the file of the proxy cannot turn access control on, since the port belongs to the broker. */
function inLocalMode(problems: PlacedProblem[], { entries, origins }: Sourced): PlacedProblem[] {
  const others = problems.filter(({ code }) => !code.startsWith('ACCESS_'))
  const key = 'authenticationEnabled'
  const origin = origins.get(key)
  if (origin?.kind !== 'file' || entries.get(key)?.toLowerCase() !== 'true') return others
  const message =
    'has no effect with proxyMode=LOCAL: the keys of broker.conf protect both protocols'
  const code = 'CONFIG_KEY_IGNORED'
  return [...others, { code, severity: 'warning', key, value: 'true', message, origin }]
}

/** Finds entries that have the form of a network but are none, such as 10.0.0.0/99. */
function balancerProblems(text: string, origin: Origin | null): PlacedProblem[] {
  const wrong = text.split(/[,;]/).filter((entry) => !isFilterEntry(entry))
  return wrong.map((entry) => {
    return badValue(BALANCERS, text, origin, `${entry} is no address, no network and no host name`)
  })
}

/** Reads Apache's rmq-proxy.json: an object with a text, a number or a truth value for each key. */
function readProxyFile(path: string): ConfEntry[] {
  try {
    const text = decodeText(readFileSync(path))
    const root = parseJsonTree(text, 'edited')
    if (root.type !== 'object') throw new Error('the file must hold a JSON object')
    const entries = membersOf(root).map(({ name: key, offset, value: node }) => {
      const isPlain = ['string', 'number', 'boolean'].includes(node.type)
      if (!isPlain) throw new Error(`${key} must be a text, a number, true or false`)
      const isInexact = node.type === 'number' && !Number.isSafeInteger(node.value)
      const value = isInexact ? writtenText(text, node) : String(node.value)
      return { key, value, line: lineAt(text, offset) }
    })
    return lastOfEachKey(entries)
  } catch (cause) {
    const why = (cause as Error).message
    throw new ApogeeError('CONFIG_UNREADABLE', `cannot read ${path}: ${why}`, { cause })
  }
}

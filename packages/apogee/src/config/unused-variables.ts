// Finds the environment variables that are meant to configure a server, but have no effect.
import { asksForProtection, type Logger, nearestWord } from '@apogee/base'
import { type ConfigTable, SECRET_SHOWN } from '@apogee/remoting'
import type { FileRole } from './file-role.ts'
import { JAVA_OPTION_VARIABLES } from './java-properties.ts'
import { type PlacedProblem, unknownKey } from './placed-problem.ts'
import { SECRET_VARIABLES } from './secrets.ts'
import { environmentName, isKeyVariable } from './sources.ts'

/** The variables with which set-ups tune the JVM of RocketMQ. */
const JAVA_VARIABLES = [...JAVA_OPTION_VARIABLES, 'JAVA_HEAP_SIZE', 'MAX_POSSIBLE_HEAP']

const TABLES: Readonly<Record<FileRole, () => Promise<ConfigTable>>> = {
  namesrv: async () => (await import('@apogee/namesrv')).namesrvConfigTable,
  proxy: async () => (await import('@apogee/proxy/config')).proxyConfigTable,
  broker: async () => (await import('@apogee/broker')).brokerConfigTable,
}

/**
 * Logs the variables for Java, and warns of each `ROCKETMQ_` variable that names no key. The key of another role is no
 * mistake, because servers often share one environment. Values are never logged: they may be secrets. Returns an
 * error for each unknown variable that asks for protection.
 */
export async function logUnusedVariables(
  environment: NodeJS.ProcessEnv,
  role: FileRole,
  log: Logger,
): Promise<PlacedProblem[]> {
  const variables = JAVA_VARIABLES.filter((name) => environment[name] !== undefined)
  if (variables.length > 0) {
    log.info(
      { event: 'java_options_skipped', variables },
      'Apogee has no JVM and ignores Java options, except RocketMQ properties for TLS, ACL files, NameServers, zones and locks; it sizes its memory from the process limit',
    )
  }
  let unknown = Object.keys(environment).filter((name) => isKeyVariable(name, environment))
  const known: string[] = []
  // The server has loaded its own table already. The others are loaded only while a name is unknown.
  for (const one of new Set([role, ...(Object.keys(TABLES) as FileRole[])])) {
    if (unknown.length === 0) break
    const table = await TABLES[one]()
    known.push(...table.keys.map(({ key }) => environmentName(key)))
    unknown = unknown.filter((name) => !known.includes(name))
  }
  for (const variable of unknown) {
    const suggestion = nearestWord(variable, known) ?? undefined
    const hint = suggestion === undefined ? '' : ` (did you mean ${suggestion}?)`
    const fields = { event: 'variable_unknown', variable, suggestion }
    log.warn(fields, `The environment variable ${variable} does not match any setting${hint}`)
  }
  const unset = SECRET_VARIABLES.filter((name) => environment[name] === undefined)
  const keys = [...known, ...unset].map((key) => ({ key }))
  return Object.keys(environment)
    .filter((name) =>
      unknown.includes(name)
        ? asksForProtection(name, environment[name])
        : nearestWord(name, unset, 10) !== null,
    )
    .map((name) => ({ ...unknownKey(name, SECRET_SHOWN, null, keys), severity: 'error' }))
}

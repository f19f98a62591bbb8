import { resolve } from 'node:path'
import { type AccessValues, accessDefaults } from '@apogee/access'
import { homeFolder } from '@apogee/env/node'
import { type NamesrvConfig, namesrvConfigTable } from '@apogee/namesrv'
import type { ConfigValue } from '@apogee/remoting'
import { withServerAccess } from './access-settings.ts'
import { apacheKvProblems } from './apache-kv-file.ts'
import { readConfFile } from './conf-file.ts'
import { repeatedKeyProblems, templateProblems } from './editing-mistakes.ts'
import { javaSettings } from './java-settings.ts'
import { misreadProblems } from './misread-values.ts'
import { placeDefaults } from './place-defaults.ts'
import type { Origin, PlacedProblem } from './placed-problem.ts'
import { resolveSecrets, secretVariables } from './secrets.ts'
import { type Flag, gather } from './sources.ts'
import { commentProblems, ownHashIn } from './trailing-comments.ts'

export { namesrvConfigDefaults, namesrvDump } from '@apogee/namesrv'

export interface NamesrvSettings {
  config: Partial<NamesrvConfig> & AccessValues
  problems: PlacedProblem[]
  entries: Map<string, string>
  origins: Map<string, Origin>
}

/** Sources of a NameServer's configuration. */
export interface NamesrvSources {
  path: string | undefined
  flags: readonly Flag[]
  environment: NodeJS.ProcessEnv
}

/**
 * Reads a NameServer's configuration from its file, the environment and the command line. Pass an empty environment
 * when a broker runs in the same process, because the variables are meant for the broker. Throws CONFIG_UNREADABLE.
 */
export function namesrvSettings({ environment, flags, path }: NamesrvSources): NamesrvSettings {
  const file = path === undefined ? null : { path, entries: readConfFile(path) }
  const keys = namesrvConfigTable.keys.map((row) => row.key)
  const sourced = gather(file, environment, keys, flags, {
    defaults: placeDefaults(namesrvConfigTable, environment),
    layer: secretVariables(environment),
  })
  const { entries, origins } = sourced
  const secrets = resolveSecrets(sourced, namesrvConfigTable, environment)
  // Settings that are changed at runtime are written to the file that the NameServer was started with, as Apache's
  // NameServer does.
  const config: Record<string, ConfigValue> = accessDefaults()
  if (path !== undefined) config['configStorePath'] = resolve(path)
  const problems: PlacedProblem[] = []
  for (const [key, text] of entries) {
    const { problem, row, value } = namesrvConfigTable.check(key, text)
    if (problem !== null) problems.push({ ...problem, origin: origins.get(key) ?? null })
    if (row?.effect !== 'used') continue
    config[key] = key.endsWith('Path') && value !== '' ? resolve(String(value)) : value
  }
  if (file !== null)
    problems.push(...commentProblems(file.path, file.entries, ownHashIn(namesrvConfigTable)))
  problems.push(
    ...misreadProblems(sourced, namesrvConfigTable, problems),
    ...repeatedKeyProblems(file, namesrvConfigTable),
    ...templateProblems(sourced, namesrvConfigTable, secrets.referring),
    ...secrets.problems,
    ...javaSettings(environment, namesrvConfigTable).problems,
  )
  if (!entries.get('kvConfigPath')) problems.push(...apacheKvProblems(homeFolder()))
  const typed = config as NamesrvSettings['config']
  return {
    config: typed,
    problems: withServerAccess(problems, typed, sourced, 'namesrv'),
    ...sourced,
  }
}

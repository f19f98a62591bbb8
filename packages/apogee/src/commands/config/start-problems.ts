import { silentLogger } from '@apogee/base'
import { openProblems } from '@apogee/broker'
import { nodeEnv } from '@apogee/env/node'
import { type BrokerSettings, brokerSettings } from '../../config/broker-settings.ts'
import { type FileRole, isTlsFile } from '../../config/file-role.ts'
import { JAVA_OPTION_VARIABLES } from '../../config/java-properties.ts'
import { namesrvSettings } from '../../config/namesrv-settings.ts'
import type { PlacedProblem } from '../../config/placed-problem.ts'
import { proxySettings, proxyTlsFlags } from '../../config/proxy-settings.ts'
import { SECRET_VARIABLES } from '../../config/secrets.ts'
import { logUnusedVariables } from '../../config/unused-variables.ts'
import { tlsSettings } from '../../tls/tls-settings.ts'
import { differingDefaults } from './differing-defaults.ts'

/** Returns the problems of a start with this file. `ROCKETMQ_` variables override no key here, so they hide no mistake. */
export async function startProblems(
  role: FileRole,
  path: string,
  all: NodeJS.ProcessEnv = process.env,
): Promise<PlacedProblem[]> {
  if (isTlsFile(path)) return tlsSettings({ tlsConfig: path }, all).problems
  const variables = [...SECRET_VARIABLES, ...JAVA_OPTION_VARIABLES]
  const environment = Object.fromEntries(variables.map((name) => [name, all[name]]))
  const sources = { path, flags: [], environment }
  const proxy = role === 'proxy' ? proxySettings(sources) : null
  const { problems } =
    proxy ??
    (role === 'broker' ? withOpenProblems(brokerSettings(sources)) : namesrvSettings(sources))
  const tls = tlsSettings(proxy === null ? {} : proxyTlsFlags(proxy), all)
  const unused = await logUnusedVariables(all, role, silentLogger)
  return [...problems, ...tls.problems, ...unused, ...differingDefaults(role, path, all)]
}

/** A start finds these problems only when it opens the store. */
function withOpenProblems({ config, origins, problems }: BrokerSettings): {
  problems: PlacedProblem[]
} {
  const found = openProblems(config, nodeEnv()).map((problem) => ({
    ...problem,
    origin: origins.get(problem.key) ?? null,
  }))
  return { problems: [...problems, ...found] }
}

// The effect of the program's own commands on a cluster with two sites. The admin commands have a separate table.
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { shellWord } from '@apogee/base'

/** As for the administration commands. */
type Effect = 'none' | 'copied' | 'both' | 'local'

/** The advice of each command that leaves work to do at the other site. `site` is that site's namesrvAddr. */
export const REMAINDERS = {
  'access enable': (site: string): string =>
    `Enable it at the other site too, with a copy of the same secrets, and restart its servers. Replication between the sites can stop until both have it. Then check \`apogee standby status -n ${shellWord(site)}\``,
  restore: (site: string): string =>
    `The broker had a standby, which may have newer messages than this backup. To keep them, do not start the restored broker, and run \`apogee standby switch --accept-loss -n ${shellWord(site)}\`. Otherwise, start it and follow \`apogee doctor -n ${shellWord(site)}\``,
}

const COMMANDS: Readonly<Record<Effect, readonly string[]>> = {
  none: [
    'cluster status',
    'cluster logs',
    'cluster generate',
    'config check',
    'config explain',
    'tail',
    'doctor',
    'backup',
    'verify',
    'store check',
    'migrate check',
    'context list',
    'context show',
    'completion',
    'version',
  ],
  copied: ['send', 'consume', 'bench produce', 'bench consume', 'access reset-password'],
  both: ['cluster start', 'cluster stop'],
  local: [
    'start',
    'namesrv',
    'broker',
    'proxy',
    'console',
    'embed',
    'cluster kill',
    'cluster pause',
    'cluster resume',
    // These refuse a cluster with a standby, or take an Apache store, which cannot have one.
    'cluster add-master',
    'store convert',
    'context add',
    'context use',
    'context remove',
  ],
}

export function declaresSiteEffect(command: string): boolean {
  return Object.hasOwn(REMAINDERS, command) || Object.values(COMMANDS).flat().includes(command)
}

/** Returns the NameServers of the other site that a store knows. `config check` reports a damaged file. */
export function otherSiteOfStore(store: string): string | undefined {
  const path = join(store, 'config', 'site.json')
  if (!existsSync(path)) return undefined
  return /"otherSites":\s*\[\s*"([^"]+)"/.exec(readFileSync(path, 'utf8'))?.[1]
}

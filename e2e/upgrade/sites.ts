// The fixtures `standby` and `switched`: directories of `apogee cluster start --standby`.
import { join } from 'node:path'
import type { SiteStatus } from '@apogee/protocol'
import { connectAdmin } from 'apogee'
import { RunningProcess, reserve } from '../harness/processes.ts'
import { until } from '../harness/until.ts'
import { programOf, serve } from './stores.ts'

/** Each store has the other site's address in a checksummed file, so the ports are fixed. `freePorts` avoids them. */
export const SITES_PORT = 7300

type Site = Readonly<Record<'nameservers' | 'namesrv' | 'broker', string>>

export const SITES: readonly [Site, Site] = [
  { nameservers: `127.0.0.1:${SITES_PORT}`, namesrv: 'namesrv-1', broker: 'broker-a' },
  {
    nameservers: `127.0.0.1:${SITES_PORT + 30}`,
    namesrv: 'site-2.namesrv',
    broker: 'site-2.broker-a',
  },
]

/** Waits for other test runs on this machine, and holds the ports until the process exits. Call it once. */
export async function reserveSitePorts(): Promise<void> {
  await until('the ports of the sites', 240_000, async () => (await reserve(SITES_PORT)) !== null)
}

export async function startSites(
  project: string,
  dir: string,
  ...flags: string[]
): Promise<RunningProcess> {
  const running = new RunningProcess({
    name: 'apogee cluster',
    command: process.execPath,
    args: [programOf(project), 'cluster', 'start', '--dir', dir, ...flags],
    logFile: join(dir, '..', 'cluster.out'),
  })
  await running.waitForLine(/boot.success/, 120_000)
  return running
}

export async function startNode(
  project: string,
  dir: string,
  site: Site,
  kind: 'namesrv' | 'broker',
): Promise<RunningProcess> {
  return (await serve(project, [kind, '-c', `${kind}.conf`], join(dir, site[kind]))).running
}

/** Waits until the site's broker reports a status that `isReady` accepts. */
export async function statusOf(
  { nameservers }: Site,
  isReady: (status: SiteStatus) => boolean = () => true,
): Promise<SiteStatus> {
  await using admin = await connectAdmin({ nameservers, logger: false })
  let status: SiteStatus | null = null
  const isReported = async (): Promise<boolean> => {
    status = (await admin.standby.status()).results[0]?.site ?? null
    return status !== null && isReady(status)
  }
  await until(`the status of ${nameservers}`, 60_000, isReported, {
    state: () => JSON.stringify(status),
  })
  return status!
}

export async function untilCopied(primary: Site, standby: Site): Promise<void> {
  const { logEnd } = await statusOf(primary)
  await statusOf(standby, (one) => one.source !== null && one.canBePromoted && one.logEnd >= logEnd)
}

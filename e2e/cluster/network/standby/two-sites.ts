// A cluster with two sites, for the standby's test and benchmark.
import { join } from 'node:path'
import type { BrokerNode } from '../../../harness/broker-node.ts'
import { peersOf } from '../../../harness/cluster.ts'
import { mustRun } from '../../../harness/processes.ts'
import type { BrokerConf } from '../../../harness/target.ts'
import { DataCenter, WAIT_MS } from './data-center.ts'
import { Link, type LinkOptions } from './link.ts'

export interface TwoSites {
  /** Starts as the primary. */
  readonly a: DataCenter
  readonly b: DataCenter
  readonly link: Link
}

interface TwoSitesOptions extends LinkOptions {
  /** The Raft groups at the primary site. */
  readonly groups: readonly { name: string; members: number; hasStandby: boolean }[]
  readonly conf?: BrokerConf
}

/** Resolves when each group has a leader, and each standby follows. Disposing of `stack` removes everything. */
export async function startTwoSites(
  options: TwoSitesOptions,
  stack: AsyncDisposableStack,
): Promise<TwoSites> {
  const { conf = {}, dir, groups } = options
  const link = await Link.create(options, stack)
  const { places } = link.network
  const files = await createCertificate(
    dir,
    places.map(({ address }) => address),
  )
  const a = new DataCenter({ dir: join(dir, 'a'), host: places[0]!, conf, ...files })
  const b = new DataCenter({ dir: join(dir, 'b'), host: places[1]!, conf, ...files })
  for (const { hasStandby, members, name } of groups) {
    await placeMembers(a, name, members)
    if (hasStandby) (await b.placeBroker(name)).set({ standbyOf: a.namesrv.address })
  }
  for (const site of [a, b]) {
    stack.defer(() => site.kill())
    await site.start()
  }
  for (const { name } of groups) await a.leader(name)
  await b.untilFollowing()
  return { a, b, link }
}

/** Places Raft members whose dLegerPeers lists all brokers of that name at the site. */
export async function placeMembers(
  site: DataCenter,
  name: string,
  count: number,
): Promise<BrokerNode[]> {
  const members: BrokerNode[] = []
  while (members.length < count) members.push(await site.placeBroker(name))
  const dLegerPeers = peersOf(site.brokersOf(name))
  for (const member of members)
    member.set({ enableDLegerCommitLog: true, dLegerSelfId: member.name, dLegerPeers })
  return members
}

async function createCertificate(
  dir: string,
  addresses: readonly string[],
): Promise<{ certFile: string; keyFile: string }> {
  const certFile = join(dir, 'server.pem')
  const keyFile = join(dir, 'server.key')
  const names = `subjectAltName=${addresses.map((address) => `IP:${address}`).join()}`
  const request =
    'req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 365 -subj /CN=apogee'
  const args = [...request.split(' '), '-addext', names, '-out', certFile, '-keyout', keyFile]
  await mustRun({ command: 'openssl', args, timeoutMs: WAIT_MS })
  return { certFile, keyFile }
}

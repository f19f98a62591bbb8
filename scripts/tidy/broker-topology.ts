// The files of the broker that may inspect the topology. All others use Role.
import { type Checkout, isTest } from './checkout.ts'
import type { Finding } from './finding.ts'
import { isTestSupport, type Reach } from './reach.ts'

const SOURCES = 'packages/broker/src/'

/** Files and folders, relative to SOURCES. */
const ALLOWED: readonly string[] = [
  'config/',
  'replication/',
  'start/',
  // Wiring, startup and shutdown.
  'broker.ts',
  'broker-addresses.ts',
  'broker-options.ts',
  'broker-replication.ts',
  'broker-services.ts',
  'broker-shutdown.ts',
  'broker-start.ts',
  'broker-store.ts',
  // Registration and peer identity.
  'name-servers/broker-outer-api.ts',
  'name-servers/own-claim.ts',
  'name-servers/registration.ts',
  'peers/addressee.ts',
  'peers/replication-host.ts',
  // Replication status: positions, terms and the leader lease.
  'admin/ha-status.ts',
  'backup/snapshot.ts',
  'metrics/broker-metrics.ts',
  'metrics/health-numbers.ts',
  'metrics/lag-numbers.ts',
  'metrics/replication-numbers.ts',
  'metrics/stable-address-probe.ts',
  'pull/pull-guide.ts',
  // Operations on the Raft group or the replicas.
  'admin/accept-loss.ts',
  'admin/broker-config-admin.ts',
  'admin/fence/delete-group.ts',
  'admin/resolve-divergence.ts',
  'admin/topic-admin.ts',
  // Created before replication, and therefore before the role.
  'admin/fence/group-changes.ts',
  'backup/rehearsal-isolation.ts',
  'broker-users.ts',
  'offset/save-delay.ts',
  'transaction/transactional-message-service.ts',
  // These follow the store's replica mode, which does not change together with the role.
  'delivery/undecodable-messages.ts',
  'send/dedup/deduplicator.ts',
  'send/dedup/duplicate-checks.ts',
  'send/dedup/recent-sends.ts',
]

const TOPOLOGY =
  /\b(?:HaServices|brokerRole|enableDLegerCommitLog|isLeading|ha\.(?:master|raft|slave)|options\.replica|values\.brokerId)\b/
const COMMENT_OR_STRING = /^\s*\/?\*.*|\/\/.*|'[^']*'/g

export function checkBrokerTopology(checkout: Checkout, reach: Reach): Finding[] {
  const findings: Finding[] = []
  for (const path of checkout.facts.keys()) {
    if (!path.startsWith(SOURCES) || isTest(path) || isTestSupport(reach, path)) continue
    if (ALLOWED.some((allowed) => path.startsWith(SOURCES + allowed))) continue
    for (const [index, text] of checkout.texts.get(path)!.split('\n').entries()) {
      const found = TOPOLOGY.exec(text.replace(COMMENT_OR_STRING, ''))
      if (found === null) continue
      const message = `${found[0]} depends on the topology: use Role, or list the file in scripts/tidy/broker-topology.ts`
      findings.push({ rule: 'broker-topology', path, line: index + 1, message })
    }
  }
  return findings
}

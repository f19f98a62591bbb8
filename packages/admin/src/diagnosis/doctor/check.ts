import type { UnrepairedDamage } from '@apogee/protocol'
import type { BrokerTarget } from '../../operations/where.ts'

export interface ConfiguredBroker extends BrokerTarget {
  /** Empty if the broker did not return its settings. */
  readonly config: ReadonlyMap<string, string>
}

/** Result of a check. `skipped`: the data for it could not be obtained. */
export type CheckStatus = 'ok' | 'warning' | 'problem' | 'skipped'

/** One check with its result. */
export interface Check {
  /** Stable name for this kind of check. */
  readonly id: CheckId
  readonly status: CheckStatus
  /** The address, broker or topic that was checked. */
  readonly target: string
  /** When the target is one broker: its name, which the text output shows in place of `brokerName/brokerId`. */
  readonly name?: string
  readonly message: string
  /** Advice on what to do about the problem, or what the check matters for. */
  readonly hint?: string
  /** Present for a check that is ok but worth knowing, such as a saturated disk that delays no send. */
  readonly isInfo?: true
  /** For a check of one damaged place: the facts of its message, for scripts. */
  readonly damage?: UnrepairedDamage
}

type CheckId =
  | 'context-file'
  | 'nameserver'
  | 'nameservers-agree'
  | 'cluster'
  | 'master'
  | 'broker-address'
  | 'external-address'
  | 'internal-address'
  | 'stable-address'
  | 'proxy-address'
  | 'fast-port'
  | 'clock'
  | 'disk'
  | 'disk-load'
  | 'link-load'
  | 'cpu-load'
  | 'damage'
  | 'scrub'
  | 'retention'
  | 'client-ids'
  | 'write-permission'
  | 'topic-queues'
  | 'versions'
  | 'replication'
  | 'keys'
  | 'access-control'
  | 'tls'
  | 'users'
  | 'acl-files'
  | 'rotation'
  | 'refusals'
  | 'replica-log'
  | 'settings'
  | 'standby'
  // Only `migrate check` has the following checks.
  | 'features'
  | 'order'
  | 'backlog'
  | 'clients'
  | 'copy'
  | 'copy-topics'
  | 'copy-queues'
  | 'copy-offsets'
  | 'copy-waiting'
  | 'data-settings'
  | 'new-config'
  | 'old-store'
  | 'rocksdb'

/** Returns the target of a check of one broker. Scripts read it in the JSON output. */
export function brokerTarget(broker: {
  brokerName: string
  brokerId: number
  address: string
}): string {
  return `${broker.brokerName}/${broker.brokerId} ${broker.address}`
}

type Make = (id: CheckId, target: string, message: string, hint?: string) => Check

function maker(status: CheckStatus): Make {
  return (id, target, message, hint) => {
    const check = { id, status, target, message }
    return hint === undefined ? check : { ...check, hint }
  }
}
export const ok: Make = maker('ok')
export const info: Make = (...parts) => ({ ...ok(...parts), isInfo: true })
export const warning: Make = maker('warning')
export const problem: Make = maker('problem')
export const skipped: Make = maker('skipped')

export function bytesText(bytes: number): string {
  if (bytes < 1024) return `${bytes} B`
  if (bytes < 1024 * 1024) return `${(bytes / 1024).toFixed(1)} KiB`
  return `${(bytes / 1024 / 1024).toFixed(1)} MiB`
}

import { readConfFile } from '../../config/conf-file.ts'
import { ClusterError } from './cluster-error.ts'
import type { ClusterStartFlags } from './cluster-flags.ts'
import { readOptions } from './cluster-options.ts'
import { EACH_CORE, isAtSecondSite, modeNamed } from './cluster-plan.ts'
import { modeOf, type NodeFolder, portOf } from './node-folders.ts'

/**
 * Checks that the options fit the cluster in the folder, which is never rewritten. Options that describe the cluster as it
 * is are accepted, so that the command that made it can start it again. That still holds after `add-master`. Throws
 * CLUSTER_OPTION_INVALID for all others.
 */
export function checkFits(
  dir: string,
  nodes: readonly NodeFolder[],
  flags: ClusterStartFlags,
): void {
  const wrong = differences(nodes, flags)
  if (wrong.length === 0) return
  let earlier = nodes
  for (const { brokerName } of readOptions(dir).addedMasters?.toReversed() ?? []) {
    earlier = earlier.filter((node) => node.kind !== 'broker' || node.brokerName !== brokerName)
    if (differences(earlier, flags).length === 0) return
  }
  throw new ClusterError(
    'CLUSTER_OPTION_INVALID',
    `${dir} already contains a cluster: ${wrong.join('; ')}`,
    {
      hint: 'use --dir to choose another directory',
    },
  )
}

function differences(all: readonly NodeFolder[], flags: ClusterStartFlags): string[] {
  const nodes = all.filter((node) => !isAtSecondSite(node))
  const { basePort, mode, set } = flags
  const brokers = nodes.filter((node) => node.kind === 'broker')
  const copies = brokers.filter(({ isWitness }) => !isWitness).length
  const masters = brokers.filter(({ brokerId }) => brokerId === 0).length
  const wrong: string[] = []
  const isOverridden = ({ kind }: NodeFolder): boolean =>
    kind === 'proxy' || (kind === 'broker' && set.some(({ key }) => key === 'bindAddress'))
  const check = (name: string, asked: string | number | undefined, is: string | number): void => {
    if (asked !== undefined && asked !== is)
      wrong.push(`--${name} ${asked}, but the cluster has ${is}`)
  }
  // On a machine with one core, `--mode multi-master --masters cores` makes a single master.
  const isOneOfSeveral =
    mode === 'multi-master' && modeOf(nodes) === 'single' && flags.masters !== undefined
  if (!isOneOfSeveral) check('mode', mode && modeNamed(mode), modeOf(nodes))
  // The cores may have changed since the cluster was made. Each of its masters has messages, and must start anyway.
  if (flags.masters !== EACH_CORE) check('masters', flags.masters, masters)
  check('slaves', flags.slaves, (copies - masters) / Math.max(1, masters))
  if (flags.witness && copies === brokers.length) wrong.push('--witness, but the cluster has none')
  if (flags.standby && nodes.length === all.length)
    wrong.push('--standby, but the cluster has none')
  check('nameservers', flags.nameservers, nodes.filter(({ kind }) => kind === 'namesrv').length)
  check('base-port', basePort, firstPort(nodes))
  const elsewhere = nodes.find(
    (node) => flags.host !== undefined && node.host !== flags.host && !isOverridden(node),
  )
  if (elsewhere !== undefined) {
    wrong.push(
      `--host ${flags.host} only applies to new clusters: edit bindAddress in ${elsewhere.conf}`,
    )
  }
  for (const { key, value } of set) {
    const other = brokers.find((broker) => settingOf(broker, key) !== value)
    if (other === undefined) continue
    wrong.push(`--set ${key}=${value} only applies to new clusters: edit ${key} in ${other.conf}`)
  }
  return wrong
}

/** Port of the first NameServer, which is what `--base-port` sets. */
function firstPort(nodes: readonly NodeFolder[]): number {
  const ports = nodes.filter(({ kind }) => kind === 'namesrv').map(({ address }) => portOf(address))
  return Math.min(...ports)
}

function settingOf({ conf }: NodeFolder, key: string): string | undefined {
  return readConfFile(conf).find((entry) => entry.key === key)?.value
}

// The clusters that the explorer runs, and the states from which it starts.
import type { BrokerConfigValues } from '@apogee/broker'

export const TOPOLOGIES = ['single', 'masters', 'async', 'sync', 'raft', 'witness'] as const
export type Topology = (typeof TOPOLOGIES)[number]
export type Layout = Topology | `${Topology}+standby`
export type SiteName = 'a' | 'b'
type Values = Partial<BrokerConfigValues>

export const LAYOUTS: readonly Layout[] = TOPOLOGIES.flatMap((one) => [
  one,
  `${one}+standby` as const,
])
export const LOG_FILE_BYTES = 65_536

/** Small file sizes give a store several files of each kind. Settings that affect message safety keep their defaults. */
export const SETTINGS: Values = {
  mappedFileSizeCommitLog: LOG_FILE_BYTES,
  mappedFileSizeConsumeQueue: 20 * 16,
  maxMessageSize: 16_384,
  maxHashSlotNum: 64,
  maxIndexNum: 128,
  autoCreateTopicEnable: false,
  flushConsumerOffsetInterval: 1000,
  flushDelayOffsetInterval: 1000,
  haAllowedPeers: '10.0.0.0/8',
}

export interface Machine {
  /** The site and a number, such as `a0`. */
  readonly name: string
  readonly site: SiteName
  readonly host: string
  readonly values: Values
}

export function topologyOf(layout: Layout): Topology {
  return layout.replace('+standby', '') as Topology
}

export function hasStandby(layout: Layout): boolean {
  return layout.endsWith('+standby')
}

export function isPair(layout: Layout): boolean {
  return ['async', 'sync'].includes(topologyOf(layout))
}

export function isGroup(layout: Layout): boolean {
  return ['raft', 'witness'].includes(topologyOf(layout))
}

export function nameServerOf(site: SiteName): string {
  return hostOf(site, 99)
}

function hostOf(site: SiteName, index: number): string {
  return `10.${site === 'a' ? 1 : 2}.0.${index + 1}`
}

/** Site `b` has one standby for each broker name. */
export function machinesOf(layout: Layout): Machine[] {
  const primary = rolesOf(topologyOf(layout))
  const names = hasStandby(layout) ? new Set(primary.map(({ brokerName }) => brokerName!)) : []
  const standbyOf = `${nameServerOf('a')}:9876`
  const at = (site: SiteName, all: readonly Values[]): Machine[] =>
    all.map((values, index) => ({
      name: `${site}${index}`,
      site,
      host: hostOf(site, index),
      values: { ...values, namesrvAddr: `${nameServerOf(site)}:9876` },
    }))
  const standbys = [...names].map((brokerName) => ({ brokerName, standbyOf }))
  return [...at('a', primary), ...at('b', standbys)]
}

function rolesOf(topology: Topology): Values[] {
  const brokerName = 'broker-a'
  if (topology === 'single') return [{ brokerName }]
  if (topology === 'masters') return [{ brokerName }, { brokerName: 'broker-b' }]
  if (topology === 'async' || topology === 'sync') {
    const brokerRole = topology === 'sync' ? 'SYNC_MASTER' : 'ASYNC_MASTER'
    return [
      { brokerName, brokerRole },
      { brokerName, brokerRole: 'SLAVE', brokerId: 1 },
    ]
  }
  const ids = ['n0', 'n1', 'n2']
  return ids.map((dLegerSelfId) => ({
    brokerName,
    enableDLegerCommitLog: true,
    dLegerPeers: ids.map((id, index) => `${id}-${hostOf('a', index)}:40911`).join(';'),
    dLegerSelfId,
    // Steps refer to servers by name, so the first leader must be predictable.
    preferredLeaderId: 'n0',
    ...(topology === 'witness' && { dLegerWitnesses: 'n2' }),
  }))
}

/** Each prepared state is a script that begins on empty stores. */
export function preparedStates(layout: Layout): Map<string, readonly string[]> {
  const filled = ['send', 'consume', 'send', 'back up', 'send']
  const aged = [...filled, 'recreate the topic', 'expire', 'send', 'restart all', 'send']
  const states = new Map([
    ['filled', filled],
    ['aged', aged],
  ])
  const degraded = ['send', 'recreate the topic', ...filled.slice(2), 'stop a1']
  if (isPair(layout) || isGroup(layout)) states.set('degraded', degraded)
  if (isPair(layout)) states.set('alone', [...filled, 'stop a1', 'restart a0'])
  if (isPair(layout)) states.set('promoted', [...filled, 'promote a1'])
  if (['single', 'async', 'raft', 'single+standby'].includes(layout)) {
    // Every server runs without its log volume, and consumers have skipped its messages. Any volume can be mounted again.
    const unmounts = machinesOf(layout).map(({ name }) => `unmount the log of ${name}`)
    states.set('unmounted', [...filled, 'stop all', ...unmounts, 'restart all', 'consume'])
  }
  if (['async', 'raft', 'single+standby'].includes(layout)) {
    // Consumers have skipped a message whose only intact copy is on the master's unmounted log volume.
    const replicas = machinesOf(layout).slice(1)
    const flips = replicas.map(({ name }) => `flip a bit in the middle message of ${name}`)
    const loss = ['stop all', ...flips, 'unmount the log of a0', 'restart all']
    states.set('skipped', [...filled, ...loss, 'consume'])
  }
  if (hasStandby(layout)) {
    // Only site `a` has several servers, so a standby can lack a quorum only after a switch to `b`.
    if (isGroup(layout) || topologyOf(layout) === 'sync')
      states.set('switched', [...filled, 'switch to b', 'send'])
    const lagging = [...filled, 'cut the link between the sites', 'send', 'consume']
    states.set('after a disaster', [
      ...lagging,
      'kill site a',
      'switch to b with loss',
      'heal',
      'send',
    ])
  }
  return states
}

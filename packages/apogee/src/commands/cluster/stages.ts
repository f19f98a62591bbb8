import type { NodeProcess } from './node-process.ts'

const isNamesrv = ({ node }: NodeProcess): boolean => node.kind === 'namesrv'
const isProxy = ({ node }: NodeProcess): boolean => node.kind === 'proxy'
export const isMaster = ({ node }: NodeProcess): boolean =>
  node.kind === 'broker' && node.brokerRole !== 'SLAVE'
const isSlave = ({ node }: NodeProcess): boolean =>
  node.kind === 'broker' && node.brokerRole === 'SLAVE'

/**
 * Order of a start: NameServers, with which brokers register; masters; slaves, which learn the addresses of the masters
 * when they register; the proxy, which then finds all brokers.
 */
export const START_STAGES: readonly ((one: NodeProcess) => boolean)[] = [
  isNamesrv,
  isMaster,
  isSlave,
  isProxy,
]

/**
 * Order of a stop. First the proxy, which needs the brokers to finish its requests. Then all masters at once: they stop
 * accepting messages and finish what is in flight, while their slaves still copy and acknowledge it. Then the slaves,
 * which have everything by now. NameServers are last, so that all brokers can unregister.
 */
const STOP_STAGES = [isProxy, isMaster, isSlave, isNamesrv]

/** Stops nodes in an order in which no message is lost and no node waits for one that is gone. */
export async function stopNodes(processes: readonly NodeProcess[]): Promise<void> {
  for (const isMeant of STOP_STAGES) {
    await Promise.all(processes.filter(isMeant).map((one) => one.stop()))
  }
}

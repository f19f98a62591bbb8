import type { BrokerNode } from '../slave/testing/cluster-world.ts'
import type { ReplicaPair } from './replica-pair.ts'

/** Settings with which a few messages fill a file. */
export const SMALL_FILES = {
  mappedFileSizeCommitLog: 65_536,
  maxMessageSize: 20_000,
} as const

/** Sends enough messages to fill three files, and resolves to their number. */
export async function fillFiles(
  pair: ReplicaPair,
  node: BrokerNode = pair.master,
): Promise<number> {
  const count = 14
  for (let i = 0; i < count; i++) await pair.send(`m${i}`.padEnd(16_000), {}, node)
  return count
}

/** Makes the broker delete the first two files of its log, at least. */
export async function expire(
  { cluster, master, slave }: ReplicaPair,
  node: BrokerNode,
): Promise<void> {
  const { store } = node.services
  for (const { simHost } of [master, slave]) simHost.jumpWall(80 * 3_600_000)
  const isExpired = (): boolean => {
    store.deleteExpiredNow()
    return store.minPhysicalOffset >= 2 * SMALL_FILES.mappedFileSizeCommitLog
  }
  await cluster.until(isExpired, 120_000, 1000)
}

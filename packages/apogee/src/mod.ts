import type { Admin } from '@apogee/admin'
import type { RocketMQOptions } from '@apogee/client'

export type { Admin, AdminError } from '@apogee/admin'
export * from '@apogee/client'
export type { Cluster, ClusterTopics } from './embedded/cluster.ts'
export type { LinkFault } from './embedded/faults/cables.ts'
export type { ClusterFaults, Side } from './embedded/faults/cluster-faults.ts'
export type { FaultMatch, FaultRule, Refusal } from './embedded/faults/fault-rules.ts'
export type { MessagesQuery, StoredMessage } from './embedded/inspect/messages.ts'
export type { GroupClient, GroupLag, QueueProgress } from './embedded/inspect/progress.ts'
export type { Replication, SlaveReplication, SlaveState } from './embedded/inspect/replication.ts'
export type { ClusterClock } from './embedded/machine/cluster-machine.ts'
export type { ClusterBroker } from './embedded/nodes/broker-node.ts'
export type { ClusterNode } from './embedded/nodes/node.ts'
export type {
  BrokerKeys,
  ClusterMode,
  ClusterOptions,
  ClusterRule,
  ClusterStore,
  ClusterTopicOptions,
  ClusterUser,
} from './embedded/options/cluster-options.ts'
export { startCluster } from './embedded/start-cluster.ts'
export type { WaitOptions } from './embedded/wait-for.ts'

/**
 * Administers a cluster: its topics, groups, offsets, messages and brokers.
 *
 *     import { connectAdmin } from 'apogee'
 *
 *     await using admin = await connectAdmin({ nameservers: '127.0.0.1:9876' })
 *     await admin.topics.create('orders', { queues: 8 })
 *
 * Takes the options of a `RocketMQ` object. Connects with the first request, and `close` ends the connections. Names of
 * topics and groups are used as you give them: the option `namespace` is not put before them. Rejects with
 * RMQ_INVALID_ARGUMENT when an option is wrong.
 */
export async function connectAdmin(options: RocketMQOptions = {}): Promise<Admin> {
  const admin = await import('@apogee/admin')
  return admin.connectAdmin(options)
}

/**
 * Runs the `apogee` program in this process. `argv` has the form of `process.argv`: the program's own arguments begin
 * with the third item. This call loads the code of the program, because most programs that import this package need
 * only the client.
 */
export async function main(argv: readonly string[]): Promise<void> {
  const program = await import('./main.ts')
  await program.main(argv)
}

import type { Cluster } from './cluster.ts'
import type { ClusterOptions } from './options/cluster-options.ts'

/**
 * Starts NameServers and brokers inside this process, for tests. Resolves when clients can send.
 *
 * ```ts
 * import { RocketMQ, startCluster } from 'apogee'
 *
 * await using cluster = await startCluster({ topics: { orders: 8 } })
 * await using mq = new RocketMQ({ nameservers: cluster.nameservers })
 * const producer = await mq.producer()
 * await producer.send({ topic: 'orders', body: 'one' })
 * const [message] = await cluster.messages('orders')
 * ```
 *
 * Clients in any language can connect to `cluster.nameservers`.
 *
 * If startup fails, nothing is left running. Rejects with CLUSTER_OPTION_INVALID for an invalid option;
 * CLUSTER_TOPIC_REFUSED for an invalid topic; CLUSTER_NOT_REGISTERED, CLUSTER_NOT_REPLICATED or CLUSTER_WAIT_TIMEOUT if
 * the cluster does not form within 15 s; or a broker's startup error, such as STORE_LOCKED, STORE_CORRUPT or
 * REMOTING_BIND_FAILED.
 */
export async function startCluster(options: ClusterOptions = {}): Promise<Cluster> {
  // Load the code of the brokers on the first call: programs that only send and consume do not need it.
  const [{ EmbeddedCluster }, { retryOnTakenPort }, { clusterSettings }] = await Promise.all([
    import('./embedded-cluster.ts'),
    import('./free-ports.ts'),
    import('./options/settings.ts'),
  ])
  return await retryOnTakenPort(async () => {
    const cluster = new EmbeddedCluster(clusterSettings(options))
    await cluster.start()
    return cluster
  })
}

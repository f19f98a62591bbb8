import { sendRequest } from '../../../testing/requests.ts'
import { isLeader, type RaftBrokers } from './raft-brokers.ts'

/** Sends to the topic `orders` on the current leader without waiting for responses. Returns the function that stops it. */
export function writeSteadily({ cluster, nodes }: RaftBrokers, everyMs = 2): () => void {
  let isWriting = true
  const write = (): void => {
    if (!isWriting) return
    const leader = nodes.find((node) => node.simHost.isRunning && isLeader(node))
    if (leader !== undefined) {
      const request = sendRequest({ topic: 'orders', queueId: 1 }, 'load')
      // A send fails when its leader is killed. The next one goes to the new leader.
      cluster.client.oneway(leader.address, request).catch(() => {})
    }
    cluster.world.clock.after(everyMs, write)
  }
  write()
  return () => {
    isWriting = false
  }
}

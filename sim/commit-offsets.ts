import { silentLogger } from '@apogee/base'
import {
  encodeHeader,
  RequestCode,
  ResponseCode,
  UpdateConsumerOffsetRequestHeader,
} from '@apogee/protocol'
import { RemotingClient } from '@apogee/remoting'
import { pause } from './clients.ts'
import type { Cluster } from './cluster.ts'
import { COMMITTER, TOPIC } from './names.ts'
import type { Truth } from './truth.ts'

const PAUSE_MS = 300
const TIMEOUT_MS = 2000

/** Commits the end of the first queue to the leader of a Raft group again and again, and records each answered commit. */
export async function commitOffsets(
  cluster: Cluster,
  truth: Truth,
  isOver: () => boolean,
): Promise<void> {
  const env = cluster.world.host('10.0.2.202').boot()
  const client = new RemotingClient({}, { env, log: silentLogger })
  while (!isOver()) {
    await pause(env.clock, PAUSE_MS)
    const [leader] = cluster.masters
    if (leader === undefined) continue
    const { ha, store } = leader.broker!.services!
    const { term } = ha.raft!.node
    const commitOffset = store.maxOffset(TOPIC, 0)
    const values = { consumerGroup: COMMITTER, topic: TOPIC, queueId: 0, commitOffset }
    const fields = encodeHeader(UpdateConsumerOffsetRequestHeader, values)
    const request = { code: RequestCode.UPDATE_CONSUMER_OFFSET, fields }
    const answer = await client
      .invoke(`${leader.address}:10911`, request, TIMEOUT_MS)
      .catch(() => null)
    // A broker that has become a follower and reaches no leader promises less: the offset is on its own disk.
    const hasLed = ha.raft!.node.isLeading && ha.raft!.node.term === term
    if (answer?.code === ResponseCode.SUCCESS && hasLed) truth.offsets.answered = commitOffset
  }
}

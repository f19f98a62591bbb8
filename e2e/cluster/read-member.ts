// Reads the messages of a `Load` from one member of a Raft group.
import type { Cluster } from '../harness/cluster.ts'
import { until } from '../harness/until.ts'
import type { Sighting } from '../kill/history.ts'
import { readAll } from '../kill/load.ts'

const WAIT_MS = 120_000
const JOINING = /does not know the leader/

/**
 * Waits until the member serves as many messages as the leader, and returns them. `waitUntilInSync` proves only that a
 * follower has stored the log. It rejects pulls while it is joining, and serves only what it knows to be committed.
 */
export async function readMember(group: Cluster, address: string): Promise<Sighting[]> {
  const leader = await group.leader()
  const expected = await readAll(leader.address)
  if (leader.address === address) return expected
  let served: Sighting[] = []
  const hasCaughtUp = async (): Promise<boolean> => {
    try {
      served = await readAll(address)
    } catch (error) {
      if (JOINING.test(String(error))) return false
      throw error
    }
    return served.length >= expected.length
  }
  await until(`${address} serves ${expected.length} messages`, WAIT_MS, hasCaughtUp, {
    failFast: true,
    state: () => `it serves ${served.length}`,
  })
  return served
}

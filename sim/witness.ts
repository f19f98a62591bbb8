// The checks and the operator of a Raft group with a witness.

import { Breach } from '@apogee/base/testing/breach'
import type { RaftNode } from '@apogee/ha'
import type { BrokerProcess } from './broker-process.ts'
import type { Cluster } from './cluster.ts'

const FAILOVER_MS = 3000
/** Too short for an election, or for the witness to stand in. */
const UNREACHABLE_MS = 300

const nodeOf = ({ broker }: BrokerProcess): RaftNode | undefined => broker?.services?.ha.raft?.node

/** Whether all members run, and either data member could take over with every committed record. */
export function isRedundant(cluster: Cluster): boolean {
  const leader = cluster.masters[0] && nodeOf(cluster.masters[0])
  if (!cluster.isGroupWhole || leader?.admission.witnesses.reducedCopies === 1) return false
  const isFirm = (one: BrokerProcess): boolean => one.isSteady && !nodeOf(one)!.isDoubtful
  return cluster.brokers.every(isFirm) && cluster.witness!.witness?.node?.notReady === null
}

/**
 * Kills the leader of a healthy group while it has writes that the follower lacks. The survivor then loses power while it
 * has unsynced writes. `pass` lets time pass.
 */
export async function failOver(
  cluster: Cluster,
  pass: (ms: number) => Promise<void>,
): Promise<void> {
  const { clock, network } = cluster.world
  const expect = async (check: () => boolean, limitMs: number, breach: string): Promise<void> => {
    const endMs = clock.monotonicMs() + limitMs
    while (!check()) {
      if (clock.monotonicMs() > endMs) throw new Breach(breach)
      await pass(20)
    }
  }
  await expect(() => isRedundant(cluster), FAILOVER_MS, 'a new group is not redundant')
  const leader = cluster.masters[0]!
  const follower = cluster.brokers.find((one) => one !== leader)!
  network.block(leader.address, follower.address)
  await pass(UNREACHABLE_MS)
  leader.hold('kill')
  await expect(() => cluster.masters.length > 0, FAILOVER_MS, 'a healthy group does not fail over')
  follower.host.disk.faults.failWhen(({ kind }) => kind === 'sync', { stallMs: 1000 }, 2)
  await pass(UNREACHABLE_MS)
  follower.hold('power-cut')
  follower.release()
  network.heal(leader.address, follower.address)
  leader.release()
  await expect(() => isRedundant(cluster), 10 * FAILOVER_MS, 'the group does not recover')
}

/** Accepts the loss that a witness without its state cannot rule out. The run still checks that nothing was lost. */
export function overruleBlankWitness({ brokers, witness }: Cluster): void {
  if (witness?.witness?.node?.greeting().witness?.isBlank !== true) return
  for (const node of brokers.map(nodeOf))
    if (node?.admission.witnesses.isStale) node.admission.witnesses.acceptLoss()
}

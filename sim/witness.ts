// The checks and the operator of a Raft group with a witness.

import { Breach } from '@apogee/base/testing/breach'
import { sendRequest } from '@apogee/broker/testing'
import type { RaftNode } from '@apogee/ha'
import type { RemotingClient } from '@apogee/remoting'
import type { BrokerProcess } from './broker-process.ts'
import type { Cluster } from './cluster.ts'

const FAILOVER_MS = 3000
/** Too short for an election, or for the witness to stand in. */
const UNREACHABLE_MS = 300

/** A reconnection, a refresh of the mark and a heartbeat. */
const REPLACE_MS = 2000
const LOAD_TOPIC = 'steady-load'

type Pass = (ms: number) => Promise<void>

const nodeOf = ({ broker }: BrokerProcess): RaftNode | undefined => broker?.services?.ha.raft?.node

/** Whether all members run, and either data member could take over with every committed record. */
export function isRedundant(cluster: Cluster): boolean {
  const leader = cluster.masters[0] && nodeOf(cluster.masters[0])
  if (!cluster.isGroupWhole || leader?.admission.witnesses.reducedCopies === 1) return false
  const isFirm = (one: BrokerProcess): boolean => one.isSteady && !nodeOf(one)!.isDoubtful
  return cluster.brokers.every(isFirm) && cluster.witness!.witness?.node?.notReady === null
}

/** Returns a function that lets time pass until a condition holds, and throws a Breach after the limit. */
function expectation({ world: { clock } }: Cluster, pass: Pass) {
  return async (check: () => boolean, limitMs: number, breach: string): Promise<void> => {
    const endMs = clock.monotonicMs() + limitMs
    while (!check()) {
      if (clock.monotonicMs() > endMs) throw new Breach(breach)
      await pass(20)
    }
  }
}

/** Gives the witness of a healthy group an empty store, while the leader gets 1,000 sends a second. */
export async function replaceWitness(
  cluster: Cluster,
  client: RemotingClient,
  pass: Pass,
): Promise<void> {
  const expect = expectation(cluster, pass)
  await expect(() => isRedundant(cluster), FAILOVER_MS, 'a new group is not redundant')
  await cluster.settle(cluster.admin.topics.create(LOAD_TOPIC, { queues: 1 }))
  const leader = cluster.masters[0]!
  const errors: unknown[] = []
  let isSending = true
  const send = (): void => {
    if (!isSending) return
    const request = sendRequest({ topic: LOAD_TOPIC, queueId: 0 }, 'x')
    client.oneway(leader.node.address, request).catch((error: unknown) => errors.push(error))
    cluster.world.clock.after(1, send)
  }
  send()
  const witness = cluster.witness!
  witness.hold('kill')
  witness.host.replaceDisk()
  await pass(100)
  // Exact timers keep the heartbeats in step with the refreshes of the mark. A stall separates them, as real timers do.
  const resume = leader.pause()
  await pass(150)
  resume()
  witness.release()
  const breach = 'recovery: a replaced witness is not ready while writes continue'
  await expect(() => isRedundant(cluster), REPLACE_MS, breach)
  isSending = false
  if (errors.length > 0) throw new Breach(`the load was interrupted: ${String(errors[0])}`)
}

/**
 * Kills the leader of a healthy group while it has writes that the follower lacks. The survivor then loses power while it
 * has unsynced writes. `pass` lets time pass.
 */
export async function failOver(cluster: Cluster, pass: Pass): Promise<void> {
  const { network } = cluster.world
  const expect = expectation(cluster, pass)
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

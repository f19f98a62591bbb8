import { demand } from '@apogee/base/testing/breach'
import type { RaftWorld } from './raft-world.ts'

/** Several elections. */
const ELECTIONS_MS = 3000

/** If a damaged disk has left the healed group without a leader, accepts the loss on the most recent log. */
export function acceptAnyLoss(world: RaftWorld): void {
  world.pass(500)
  world.passUntilServing(ELECTIONS_MS)
  // A crash before the first commit can leave members that look as if they had lost their disks.
  const mayWait = world.counts.has('damages') || world.truth.end === 0
  if (world.serving !== null || !mayWait) return
  const termOf = (node: (typeof world.nodes)[number]): number => node.core!.terms.at(-1)?.term ?? 0
  const [best] = world.nodes
    .filter(({ core, id, isWitness }) => !isWitness && core!.members.voters.includes(id))
    .sort((a, b) => termOf(b) - termOf(a) || b.end - a.end)
  world.truth.keepOnly(best!, world.nodes)
  // A running node never gives up committed entries.
  for (const node of world.nodes.filter(({ core }) => core!.commit > world.truth.end)) {
    node.replaceDisk()
    node.boot()
  }
  best!.core!.setWitnessRules(true, true)
  world.passUntilServing(ELECTIONS_MS)
  best!.core!.setWitnessRules(true, false)
  world.count('accepted losses')
}

/** A healthy group must fail over even if its leader dies with an entry that only it and the witness could know of. */
export function failOver(world: RaftWorld): void {
  world.pass(500)
  const leader = world.serving
  if (leader === null || leader.core!.members.voters.length < 3) return
  for (const { id, isWitness } of world.nodes) if (!isWitness) world.cut(leader.id, id)
  world.propose()
  world.pass(60)
  leader.crash()
  world.passUntilServing(ELECTIONS_MS)
  demand(world.serving !== null, 'a healthy group does not fail over', leader.id)
  world.count('failovers')
}

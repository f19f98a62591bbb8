// Follows the procedures of docs/operating/recovery.md and witness.md, and those that they link to, while a Java producer
// and consumer on their default settings keep running. Each test chains procedures on one cluster. The tests mostly wait
// for the clients' timers, so they run concurrently, the longest first, and share a JVM.
import { after, before, describe, test } from 'node:test'
import type { ClientProgram } from '../harness/client-program.ts'
import { startJvm } from './procedures/application.ts'
import { asynchronousPair, synchronousPair, twoPairs } from './procedures/master-slave.ts'
import { changingTopology, raftGroup } from './procedures/raft.ts'
import { singleMaster } from './procedures/single-master.ts'
import { securedWitness, witnessFromPair, witnessLosses } from './procedures/witness.ts'

describe('procedures under Java traffic', { concurrency: 4 }, () => {
  let jvm: ClientProgram
  before(async () => {
    jvm = await startJvm()
  })
  after(() => jvm.kill())

  test('a Raft group changes its members and loses its quorum [full]', (t) => raftGroup(t, jvm))
  test('a group with a witness accepts losses [full]', (t) => witnessLosses(t, jvm))
  test('two pairs are misconfigured, and one is retired [full]', (t) => twoPairs(t, jvm))
  test('a slave is promoted, and divergences are resolved [full]', (t) => asynchronousPair(t, jvm))
  test('a pair becomes a Raft group, also without its founder [full]', (t) =>
    changingTopology(t, jvm))
  test('a single master is repaired and restored [full]', (t) => singleMaster(t, jvm))
  test('a pair gets a witness, and members are replaced [full]', (t) => witnessFromPair(t, jvm))
  test('a member of a secured group becomes a witness [full]', (t) => securedWitness(t, jvm))
  test('a synchronous pair loses each of its stores [full]', (t) => synchronousPair(t, jvm))
})

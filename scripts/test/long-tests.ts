// Tests that scripts/test.ts treats differently from the others.

/** Random tests that take long, and that have nothing to do with the time of the machine: it may be busy meanwhile. */
export const SIMULATED: ReadonlySet<string> = new Set([
  'packages/raft/src/simulator/raft-seeds.test.ts',
  'e2e/seeds/planted-bugs.test.ts',
  'sim/groups/groups.test.ts',
  'sim/sim.test.ts',
])

/** Tests that need their own process: they count the resources of the process, or keep it busy for long. */
export const ALONE: ReadonlySet<string> = new Set([
  'packages/ha/src/master-slave/simulator/hostile.test.ts',
  'packages/store/src/consume-queue/many-queues.test.ts',
])

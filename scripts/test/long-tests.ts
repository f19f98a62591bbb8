// Tests that `npm test` runs only in part or not at all, with the suite that runs them completely.

/**
 * Random and long tests. The variables set their number of runs for `npm run test:seeds`; without them the tests are
 * quick.
 */
export const SEEDED: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  'e2e/seeds/leaks.test.ts': { APOGEE_CLUSTERS: '50' },
  'packages/apogee/src/embedded/replication.test.ts': { APOGEE_DELAY_LEVEL: '18' },
  'packages/broker/src/delivery-histories.test.ts': { APOGEE_DELIVERY_SEEDS: '40' },
  'packages/broker/src/fuzz.test.ts': { APOGEE_FUZZ_RUNS: '4' },
  'packages/broker/src/pop/pop-histories.test.ts': { APOGEE_POP_SEEDS: '20' },
  'packages/broker/src/replication/raft/raft-histories.test.ts': { APOGEE_GROUP_SEEDS: '15' },
  'packages/broker/src/replication/raft/store-pasts.test.ts': { APOGEE_PAST_SEEDS: '40' },
  'packages/broker/src/replication/acknowledged.test.ts': { APOGEE_REPLICA_SEEDS: '30' },
  'packages/broker/src/replication/slave/slave-histories.test.ts': { APOGEE_SLAVE_SEEDS: '12' },
  'packages/broker/src/retention-histories.test.ts': { APOGEE_RETENTION_SEEDS: '15' },
  'packages/broker/src/timer/timer-failover.test.ts': { APOGEE_TIMER_GROUP_SEEDS: '12' },
  'packages/broker/src/timer/timer-histories.test.ts': { APOGEE_TIMER_SEEDS: '50' },
  'packages/broker/src/transaction/transaction-crashes.test.ts': {
    APOGEE_TRANSACTION_SEEDS: '100',
  },
  'packages/client/src/consumer/failover-random.test.ts': {
    APOGEE_FAILOVER_ROUNDS: '12',
    APOGEE_FAILOVER_SEEDS: '2',
  },
  'packages/client/src/consumer/pop/pop-random.test.ts': {
    APOGEE_POP_CLIENT_ROUNDS: '8',
    APOGEE_POP_CLIENT_SEEDS: '8',
  },
  'e2e/seeds/soak.test.ts': { SOAK_HOURS: '1' },
  'packages/ha/src/master-slave/simulator/hostile.test.ts': { APOGEE_HA_HOSTILE_SEEDS: '30' },
  'packages/ha/src/master-slave/simulator/replication-seeds.test.ts': { APOGEE_HA_SEEDS: '4000' },
  'packages/ha/src/master-slave/simulator/replication-stores.test.ts': {
    APOGEE_HA_STORE_SECONDS: '15',
    APOGEE_HA_STORE_SEEDS: '2000',
  },
  'packages/proxy/src/transport/fuzz.test.ts': { APOGEE_HTTP2_SEEDS: '400' },
  'packages/raft/src/simulator/raft-seeds.test.ts': { APOGEE_RAFT_SEEDS: '100000' },
  'e2e/seeds/planted-bugs.test.ts': {},
  'sim/groups/groups.test.ts': { APOGEE_MODEL_SEEDS: '100' },
  'sim/sim.test.ts': { APOGEE_SIM_SEEDS: '1000' },
  'packages/store/src/lifecycle/cut-closed-log.test.ts': { APOGEE_CUT_CRASH_EVERY: '1' },
  'packages/store/src/replication/replica-appender.test.ts': { APOGEE_APPENDER_SEEDS: '16' },
  'packages/store/src/testing/crash-enumeration.test.ts': { APOGEE_CRASH_IMAGES: '4000' },
  'packages/store/src/testing/fault-loop.test.ts': {
    APOGEE_FAULT_EVERY: '1',
    APOGEE_FAULT_SEEDS: '100',
  },
  'packages/store/src/testing/replica-crash.test.ts': { APOGEE_REPLICA_CRASHES: '45' },
}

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

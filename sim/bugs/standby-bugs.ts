import type { PlantedBug } from './planted-bug.ts'

const STANDBY = 'packages/broker/src/replication/standby'

export const STANDBY_BUGS: readonly PlantedBug[] = [
  {
    name: 'switch-without-write-stop',
    simulator: 'standby',
    seed: 1,
    what: 'the primary continues to accept writes during a planned switch',
    file: `${STANDBY}/write-stop.ts`,
    find: 'this.isFenced || pending !== null',
    replace: 'this.isFenced',
  },
  {
    name: 'promotion-without-log-break',
    simulator: 'standby',
    seed: 5,
    what: 'a promoted Raft founder does not rewind consumers that were ahead of it',
    file: 'packages/broker/src/start/plan-start.ts',
    find: 'markLoss: isFounder || mayHaveLoss',
    replace: 'markLoss: mayHaveLoss',
  },
  {
    name: 'switch-without-the-log',
    test: {
      file: 'sim/standby/standby.test.ts',
      name: 'a planned switch waits until the standby has stored the log (master)',
    },
    what: 'a planned switch promotes the standby before it has stored the last messages',
    file: `${STANDBY}/standby.ts`,
    find: 'hasTables && store.commitLog.confirmed >= end',
    replace: 'hasTables',
  },
]

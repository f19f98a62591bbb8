import type { PlantedBug } from './planted-bug.ts'

const BROKER = 'packages/broker/src'

/** Mistakes that only the events of daily operation show. */
export const OPERATION_BUGS: readonly PlantedBug[] = [
  {
    name: 'take-back-after-power-cuts-only',
    simulator: 'cluster:sync-replica',
    seed: 12,
    what: 'a master with an empty or restored store serves without asking its slave',
    file: `${BROKER}/replication/tail-recovery.ts`,
    find: 'if (this.waitMs === 0) return',
    replace: 'if (!deps.endMissing) return',
  },
  {
    name: 'references-ignored',
    simulator: 'cluster:multi-master',
    seed: 7,
    what: 'retention deletes delayed messages, transactions and messages in flight',
    file: `${BROKER}/broker-retention.ts`,
    find: 'store.releaseBy(logUsers.find)',
    replace: 'store.releaseBy(() => null)',
  },
]

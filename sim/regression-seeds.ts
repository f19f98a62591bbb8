// Seeds that have found a bug in the product or in a checker. The CI gate runs all of them, and `git log --grep=SEED`
// usually finds the fix. A change to the product can change the history of a seed, so a fix also needs a test of its own.
import type { SimulatorName } from './simulators.ts'

export const REGRESSION_SEEDS: Readonly<Record<SimulatorName, readonly number[]>> = {
  cluster: [
    66, 598, 942, 1099, 1318, 1575, 1625, 1648, 101291, 810961, 246737730, 248616999, 249263969,
    535170608, 596240949, 700002209, 987592141,
  ],
  'cluster:dledger': [],
  'cluster:sync-replica': [],
  'cluster:async-replica': [],
  'cluster:multi-master': [],
  'cluster:witness': [41, 47, 5000194, 5000279, 5002394, 6001675, 7000120, 7000566],
  groups: [
    170084, 170445, 220511, 220597, 310619, 320049, 330078, 330694, 380532, 514813527, 514814584,
    514820921, 526231980, 621615800, 931418968,
  ],
  failover: [14, 150, 175, 529, 1278, 2459, 2563, 4450],
  history: [],
  standby: [30, 35],
  'failover:timed': [],
  'failover:proxy': [],
  'failover:proxy-timed': [171048849],
  dedup: [11, 931419145],
  combinations: [849511279],
  'combinations:pairs': [],
  'combinations:retries': [931418941],
  aged: [32, 171],
  damage: [30, 37, 59, 69, 113, 849511293, 852243141, 857371813, 974664581, 171048921],
  'damage:rebuild': [10, 89],
  raft: [46298, 63628],
  'raft:witness': [807, 5638, 20909, 171060103],
  replication: [186093, 186656, 194021, 204564, 237147],
  'replication:stores': [774612494, 862449224, 931418965, 974665757, 171050538],
}

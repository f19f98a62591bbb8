import type { PlantedBug } from './planted-bug.ts'

const STORE = 'packages/store/src'

export const DAMAGE_BUGS: readonly PlantedBug[] = [
  {
    name: 'only-bodies-are-checked',
    simulator: 'damage',
    seed: 19,
    rule: /^changed:/,
    what: "a record's checksum covers only its body, so changed properties are delivered",
    file: `${STORE}/commit-log/checked-ranges.ts`,
    find: 'if (!this.set.has(view.physicalOffset)) return recordCrcHolds(view, buffer)',
    replace: 'return recordCrcHolds(view, buffer)',
  },
  {
    name: 'missing-log-file-is-ignored',
    simulator: 'damage',
    seed: 30,
    rule: /^missing:/,
    what: 'a missing or truncated commit log file is not requested from the replicas',
    file: `${STORE}/recovery/plan-open.ts`,
    find: 'const repaired = isRefused ? [] : damaged',
    replace: 'const repaired = []',
  },
  {
    name: 'crashed-store-starts-without-log',
    test: {
      file: 'packages/store/src/recovery/returned-files.test.ts',
      name: 'a crashed store waits for commitlog, and reuses no queue offset',
      error: /Missing expected exception/,
    },
    what: 'a crashed single master starts without its log, and reuses queue offsets',
    file: `${STORE}/recovery/plan-open.ts`,
    find: 'if (refusal !== null) return { refusal }',
    replace: '',
  },
  {
    name: 'queue-entries-are-trusted',
    simulator: 'damage',
    seed: 5,
    what: 'a block of a consume queue is not compared with its checksum',
    file: `${STORE}/consume-queue/block-check.ts`,
    find: 'return sumOfBlock(expected, bytes) === expected.sum',
    replace: 'return true',
  },
  {
    name: 'tables-are-trusted',
    simulator: 'damage',
    seed: 6,
    what: 'a table is not compared with its checksum, so any text that parses is used',
    file: `${STORE}/config-file/file-state.ts`,
    find: "if (record === undefined) return 'unrecorded'",
    replace: "return 'unrecorded'",
  },
]

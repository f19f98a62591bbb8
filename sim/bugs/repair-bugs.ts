import type { PlantedBug } from './planted-bug.ts'

const STORE = 'packages/store/src'
const BACKGROUND_REPAIR = `${STORE}/repair/background-repair.test.ts`

/** Bugs in the repair and the recovery of a log that the simulators have missed. */
export const REPAIR_BUGS: readonly PlantedBug[] = [
  {
    name: 'uncommitted-bytes-copied',
    test: {
      file: BACKGROUND_REPAIR,
      name: 'a range is not requested until sameBelow has reached its end',
    },
    what: 'a member repairs its log with bytes that may not be committed',
    file: `${STORE}/repair/repair-queue.ts`,
    find: 'Math.min(source.sameBelow(), this.deps.end())',
    replace: 'this.deps.end()',
  },
  {
    name: 'repair-outlasts-truncation',
    test: { file: BACKGROUND_REPAIR, name: 'a truncation cancels a running repair' },
    what: 'a repair writes into a part of the log that was truncated meanwhile',
    file: `${STORE}/repair/repair-queue.ts`,
    find: 'this.truncations++',
    replace: '',
  },
  {
    name: 'misplaced-record-accepted',
    test: {
      file: `${STORE}/commit-log/judge-record.test.ts`,
      name: 'a record is intact only at the offset that it states',
    },
    what: 'a record that was written to the wrong offset counts as intact',
    file: `${STORE}/commit-log/judge-record.ts`,
    find: "if (view.physicalOffset !== offset) return 'no_record'",
    replace: '',
  },
  {
    name: 'queues-ahead-of-the-log-trusted',
    test: {
      file: `${STORE}/recovery/plan-recovery.test.ts`,
      name: 'queues that are ahead of the synced log are not trusted',
    },
    what: 'recovery skips the part of the log that is dispatched but not synced',
    file: `${STORE}/recovery/plan-recovery.ts`,
    find: 'Math.min(sidecar.dispatchedThrough, durableThrough)',
    replace: 'sidecar.dispatchedThrough',
  },
]

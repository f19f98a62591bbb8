export interface Target {
  /** The files to mutate, relative to the root of the repository. */
  readonly sources: readonly string[]
  /** Quick, deterministic test files. They may use only the part of node:test that collected-tests.ts provides. */
  readonly tests: readonly string[]
}

const STORE = 'packages/store/src'

export const TARGETS: Readonly<Record<string, Target>> = {
  'repair-queue': {
    sources: [
      `${STORE}/repair/repair-queue.ts`,
      `${STORE}/repair/range-table.ts`,
      `${STORE}/commit-log/judge-record.ts`,
    ],
    tests: [
      `${STORE}/repair/background-repair.test.ts`,
      `${STORE}/repair/reader-repair.test.ts`,
      `${STORE}/repair/range-states.test.ts`,
      `${STORE}/repair/range-table.test.ts`,
      `${STORE}/commit-log/judge-record.test.ts`,
    ],
  },
}

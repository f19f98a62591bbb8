export interface Target {
  /** The files to mutate, relative to the root of the repository. */
  readonly sources: readonly string[]
  /** Quick, deterministic test files. They may use only the part of node:test that collected-tests.ts provides. */
  readonly tests: readonly string[]
}

const STORE = 'packages/store/src'
const START = 'packages/broker/src/start'
const SHORTENING = 'packages/broker/src/replication/shortening'
const STANDBY = 'packages/broker/src/replication/standby'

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
  'start-plan': {
    sources: [
      `${START}/plan-start.ts`,
      `${START}/start-roles.ts`,
      `${STORE}/recovery/plan-open.ts`,
    ],
    tests: [
      `${START}/plan-start.test.ts`,
      `${START}/start-roles.test.ts`,
      `${STORE}/recovery/plan-open.test.ts`,
    ],
  },
  shortening: {
    sources: [
      `${SHORTENING}/plan-shortening.ts`,
      `${SHORTENING}/shorten-log.ts`,
      `${STORE}/shorten-log.ts`,
    ],
    tests: [
      `${SHORTENING}/plans.test.ts`,
      `${SHORTENING}/duties.test.ts`,
      `${STORE}/log-cuts.test.ts`,
    ],
  },
  standby: {
    sources: [
      `${STANDBY}/site-note.ts`,
      `${STANDBY}/site-state.ts`,
      `${STANDBY}/write-stop.ts`,
      `${STANDBY}/role-switch.ts`,
      `${STANDBY}/readiness.ts`,
    ],
    tests: [
      `${STANDBY}/site-note.test.ts`,
      `${STANDBY}/site-file.test.ts`,
      `${STANDBY}/write-stop.test.ts`,
      `${STANDBY}/role-switch.test.ts`,
      `${STANDBY}/stages.test.ts`,
      `${STANDBY}/readiness.test.ts`,
    ],
  },
}

import type { PlantedBug } from './planted-bug.ts'

const MARKS = 'packages/raft/src/core/marks.ts'
const CHOICE = 'const next = this.isLagging ? stored : Math.min(commit, stored)'

export const WITNESS_BUGS: readonly PlantedBug[] = [
  {
    name: 'mark-before-sync',
    simulator: 'cluster:witness',
    seed: 6,
    what: 'the mark is the appended offset, which no member may reach after a crash',
    file: MARKS,
    find: CHOICE,
    replace: 'const next = this.isLagging ? this.state.end : Math.min(commit, stored)',
  },
  {
    name: 'mark-follows-leader',
    simulator: 'cluster:witness',
    seed: 2,
    what: "the mark always follows the leader's disk, so a healthy pair cannot fail over",
    file: MARKS,
    find: `if (!this.isLagging && nowMs < this.refreshAtMs) return\n    ${CHOICE}`,
    replace: 'const next = stored',
  },
  {
    name: 'witness-chases-commit',
    simulator: 'cluster:witness',
    seed: 5,
    what: 'a replaced witness waits for a mark at the current commit, which a steady writer outruns',
    rule: /^recovery:/,
    file: 'packages/raft/src/core/witness.ts',
    find: 'offset >= state.commitGoal',
    replace: 'offset >= commit',
  },
]

import type { RaftCore } from '@apogee/raft'

/** Whether a newly elected leader may lack committed records, because a majority of the voters have lost their stores. */
export function mayLackCommits({ members, terms, wasElectedInDoubt }: RaftCore): boolean {
  // In a group of one or two, a single doubtful node leaves no majority, although the other node has everything.
  return wasElectedInDoubt && terms.length > 0 && members.voters.length > 2
}

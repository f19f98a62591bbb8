import type { Logger } from '@apogee/base'
import type { RaftAction } from '@apogee/raft'

/**
 * Writes a line for each change of role. While there is no leader, a node asks for votes once a second, and changes its
 * role each time: only the first such change is worth a line.
 */
export class RoleLog {
  private readonly log: Logger
  /** The changes of role since there was a leader last. */
  private readonly leaderless = new Set<string>()

  constructor(log: Logger) {
    this.log = log
  }

  write(line: Omit<RaftAction & { kind: 'role' }, 'kind'>): void {
    const { leader, reason, role } = line
    const change = `${role} ${reason}`
    const isNews = leader !== null || !this.leaderless.has(change)
    if (leader === null) this.leaderless.add(change)
    else this.leaderless.clear()
    this.log[isNews ? 'info' : 'debug'](
      { event: 'raft_role', ...line },
      'The role, term or leader of this member has changed',
    )
  }
}

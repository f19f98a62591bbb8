import type { DamagePolicy } from '@apogee/store'

/**
 * The source from which a broker can repair its tables. `master` is a master that slaves have followed. `member` has last
 * run in its Raft group. Every other broker is `single`, also one that is about to found a Raft group.
 */
export type RepairRole = 'single' | 'master' | 'slave' | 'member'

/**
 * - `shared`: one of Apache's tables. All replicas have it, and an operator may edit it on a stopped master.
 * - `replicated`: all replicas have it.
 * - `raft`: only the members of a Raft group share it.
 * - `volatile`: like `raft`, but an earlier version does more harm than an empty table.
 * - `own`: it describes this store.
 */
export type TableScope = 'shared' | 'replicated' | 'raft' | 'volatile' | 'own'

export function damagePolicy(scope: TableScope, role: RepairRole): DamagePolicy {
  const repair = role === 'single' ? 'local' : 'replica'
  switch (scope) {
    case 'shared':
      return { edits: EDITS[role], repair }
    case 'replicated':
      return { edits: 'none', repair, keepsCopy: true }
    case 'raft':
      return { edits: 'none', repair: role === 'member' ? 'replica' : 'local', keepsCopy: true }
    case 'volatile':
      return { edits: 'none', repair: 'replica-only', keepsCopy: true }
    default:
      return { edits: 'none', repair: 'local', keepsCopy: true }
  }
}

/** A master with slaves would spread one flipped bit, so it does not take that for an edit. */
const EDITS = { single: 'all', master: 'larger', slave: 'none', member: 'none' } as const

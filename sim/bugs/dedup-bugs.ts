import type { SourceChange } from './planted-bug.ts'

/** Bugs that sim/dedup must find, each with the rules that it violates. */
export const DEDUP_BUGS: readonly (SourceChange & { rule: RegExp })[] = [
  {
    name: 'dedup-hash-alone',
    what: 'equal hashes count as a duplicate',
    rule: /^(?:lost|twice):/,
    file: 'packages/broker/src/send/dedup/duplicate-checks.ts',
    find: ' || !identityOf(stored, key).equals(identity)',
    replace: '',
  },
  {
    name: 'dedup-cold-follower',
    what: 'a follower does not fill its table',
    rule: /^(?:twice):/,
    file: 'packages/broker/src/send/dedup/recent-sends.ts',
    find: 'view, !store.options.replica)',
    replace: 'view, true)',
  },
  {
    name: 'dedup-no-load',
    what: 'a restarted broker does not load its table',
    rule: /^twice:/,
    file: 'packages/broker/src/send/dedup/recent-sends.ts',
    find: 'if (!needsLoad) return',
    replace: 'return',
  },
  {
    name: 'dedup-unconfirmed',
    what: 'an unconfirmed original is overlooked',
    rule: /^(?:twice):/,
    file: 'packages/broker/src/send/dedup/duplicate-checks.ts',
    find: 'dispatched >= Math.min(needed, appended)',
    replace: 'true',
  },
  {
    name: 'dedup-early-ack',
    what: 'a duplicate is acknowledged before its original is replicated',
    rule: /^(?:early):/,
    file: 'packages/broker/src/send/dedup/deduplicator.ts',
    find: 'gate.pushBarrier(pending, token, appended, clock.monotonicMs())',
    replace: 'pending.stored(token, 0)',
  },
  {
    name: 'dedup-deleted-topic',
    what: 'a message of a deleted topic counts as an original',
    rule: /^(?:lost|stuck):/,
    file: 'packages/broker/src/send/dedup/duplicate-checks.ts',
    find: 'deleted.voidsBelow(topic.topicName)',
    replace: '0',
  },
  {
    name: 'dedup-recalled',
    what: 'a recalled message counts as an original',
    rule: /^(?:lost):/,
    file: 'packages/broker/src/send/dedup/recent-sends.ts',
    find: 'if (recalled) return',
    replace: 'if (false) return',
  },
  {
    name: 'dedup-wall-clock',
    what: 'the window follows the wall clock',
    rule: /^(?:twice):/,
    file: 'packages/broker/src/send/dedup/duplicate-checks.ts',
    find: '    if (isHalf !==',
    replace:
      '    if (this.deps.clock.wallMs() - stored.storeTimestamp > topic.dedup.windowMs || isHalf !==',
  },
]

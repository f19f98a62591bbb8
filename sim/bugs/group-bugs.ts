import type { PlantedBug } from './planted-bug.ts'

const BROKER = 'packages/broker/src'
/** The model must notice the bug. An exception does not count. */
const ANY_RULE = /^(?!error:)/

/** Bugs that the model of consumer groups must find. */
export const GROUP_BUGS: readonly PlantedBug[] = [
  {
    name: 'owner-by-name',
    simulator: 'groups',
    seed: 2,
    rule: ANY_RULE,
    what: 'a group gets the retries of groups whose names begin with its own',
    file: `${BROKER}/pop/retry-topics.ts`,
    find: 'createForPop(group.groupName, normal)',
    replace: "createForPop(group.groupName.split('_')[0], normal)",
  },
  {
    name: 'reset-keeps-retries',
    simulator: 'groups',
    seed: 4,
    rule: ANY_RULE,
    what: 'retries outlive a reset, a clone or a deletion',
    file: `${BROKER}/subscription/fences.ts`,
    find: 'return position < this.endOf(group, topic, queueId)',
    replace: 'return false',
  },
  {
    name: 'timers-of-the-predecessor',
    simulator: 'groups',
    seed: 17,
    rule: ANY_RULE,
    what: 'a new topic delivers the waiting messages of a deleted one',
    file: `${BROKER}/topic/own-topic.ts`,
    find: 'return deleted.voidsBelow(topic) > physicalOffset',
    replace: 'return false',
  },
  {
    name: 'lag-without-in-flight',
    simulator: 'groups',
    seed: 1,
    rule: ANY_RULE,
    what: 'the lag leaves out messages that are in flight by POP',
    file: `${BROKER}/lag/consumer-lag.ts`,
    find: 'const inflight = pulled - next + held.inflight',
    replace: 'const inflight = pulled - next',
  },
  {
    name: 'whole-batch-again',
    simulator: 'groups',
    seed: 6,
    rule: ANY_RULE,
    what: 'acknowledged messages of a FIFO batch come again',
    file: `${BROKER}/pop/core/ordered-batch.ts`,
    find: 'const acknowledged = last.point.offsetsOf(last.point.done)',
    replace: 'const acknowledged = []',
  },
  {
    name: 'resend-to-all',
    simulator: 'groups',
    seed: 6,
    rule: ANY_RULE,
    what: 'a dead letter that is resent to its group reaches all groups',
    file: `${BROKER}/dead-letters/resolver.ts`,
    find: '? this.copies.forGroup(message, group!)',
    replace: '? this.copies.forTopic(message, name, 0)',
  },
]

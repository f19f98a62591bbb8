import type { Detector, PlantedBug } from './planted-bug.ts'

const BROKER = 'packages/broker/src'

function simulation(name: string, error: RegExp): Detector {
  return { file: `${BROKER}/limits/simulation.test.ts`, name: `${name} [full]`, error }
}

const SEND = simulation(
  'the send limit holds after every fault, and refused messages are not stored',
  /at a limit of/,
)
const RECEIVE = simulation(
  'the receive limit holds after every fault, and no queue starves',
  /at a limit of/,
)
const STARVES = { ...RECEIVE, error: /starves: / }
const TTL = simulation(
  'every group receives exactly the unexpired messages after every fault',
  /actual - expected/,
)

/** Bugs in rate limits and the TTL. */
export const LIMIT_BUGS: readonly PlantedBug[] = [
  {
    name: 'send-limit-counts-batches-once',
    test: SEND,
    what: 'a batch counts as one message for the send limit',
    file: `${BROKER}/send/send-limit.ts`,
    find: 'counters.sendTokens.tokens -= count',
    replace: 'counters.sendTokens.tokens -= 1',
  },
  {
    name: 'receive-limit-on-wall-clock',
    test: RECEIVE,
    what: 'the receive limit follows the wall clock',
    file: `${BROKER}/limits/receive-limits.ts`,
    find: 'this.rate / 2), this.clock.monotonicMs())',
    replace: 'this.rate / 2), this.clock.wallMs())',
  },
  {
    name: 'receive-limit-serves-newest',
    test: STARVES,
    what: 'the queue that has waited least gets the next turn',
    file: `${BROKER}/limits/receive-limits.ts`,
    find: 'wake] of this.waiting)',
    replace: 'wake] of [...this.waiting].reverse())',
  },
  {
    name: 'ttl-ignores-clock-steps',
    test: TTL,
    what: 'a step of the wall clock expires messages',
    file: `${BROKER}/limits/message-ages.ts`,
    find: 'correctedMs += byMs',
    replace: 'correctedMs += 0',
  },
  {
    name: 'ttl-forgotten-at-restart',
    test: TTL,
    what: 'a restarted broker delivers expired messages',
    file: `${BROKER}/limits/message-expiry.ts`,
    find: 'this.isUsed = [...deps.topics.all()]',
    replace: 'this.isUsed = []',
  },
  {
    name: 'expired-messages-stay-in-lag',
    test: TTL,
    what: 'expired messages count as lag',
    file: `${BROKER}/lag/consumer-lag.ts`,
    find: 'Math.max(minOffset, asked, floor)',
    replace: 'Math.max(minOffset, asked)',
  },
  {
    name: 'expired-messages-counted-twice',
    test: TTL,
    what: 'a read counts the expired messages that a scrape has counted',
    file: `${BROKER}/stats/topic-counters.ts`,
    find: 'end - Math.max(from, before.end)',
    replace: 'end - from',
  },
]

import { shellWord } from '@apogee/base'
import type { Finding } from './finding.ts'
import type { BrokerFailure, GroupSnapshot } from './snapshot.ts'

/** Clients repeat a refused request within 30 s, so an older refusal has ended. */
const ONGOING_MS = 35_000
const REFUSAL_SHOWN_MS = 10 * 60_000
const UNDECODABLE_SHOWN_MS = 24 * 3_600_000

const REQUESTS: Readonly<Record<string, readonly [name: string, effect: string]>> = {
  send_back: [
    'send-backs of failed messages',
    'Consumers keep these messages and retry them locally, which can block their other queues too.',
  ],
  offset_commit: [
    'offset commits',
    'Consumed messages are redelivered after a restart or rebalance.',
  ],
  ack: ['acknowledgments or invisible time changes', 'These messages may be redelivered.'],
  heartbeat: ['heartbeats', 'These consumers cannot join the group.'],
  lock: ['queue lock requests', 'Ordered consumers cannot take or release their queues.'],
  receive: ['pull or POP requests', 'Consumers receive nothing from these queues.'],
  rebalance: ['rebalance requests', 'Consumers cannot take their queues.'],
}

/** Finds the refusals and skipped messages that the group's clients do not report. */
export function findSilentFailures({ group, silentFailures = [] }: GroupSnapshot): Finding[] {
  return silentFailures.flatMap((failure) => {
    if (failure.kind !== 'undecodable')
      return failure.ageMs < REFUSAL_SHOWN_MS ? [refused(failure)] : []
    return failure.ageMs < UNDECODABLE_SHOWN_MS ? [undecodable(group, failure)] : []
  })
}

/** Whether a finding blames a handler or a message for the effect of an ongoing refusal. */
export function isCausedByRefusal(
  finding: Finding,
  { silentFailures = [] }: GroupSnapshot,
): boolean {
  if (finding.code !== 'QUEUE_STUCK') return false
  return silentFailures.some(({ ageMs, brokerName, kind, topic }) => {
    if (ageMs >= ONGOING_MS || (topic !== '' && topic !== finding.topic)) return false
    // The queues of a topic share the consumer's threads, whichever broker they are on.
    if (kind === 'send_back') return true
    return brokerName === finding.brokerName && (kind === 'offset_commit' || kind === 'receive')
  })
}

function refused(failure: BrokerFailure): Finding {
  const { ageMs, brokerName, count, kind, topic } = failure
  const [name, effect] = REQUESTS[kind] ?? ['requests', 'They have no effect.']
  const isOngoing = ageMs < ONGOING_MS
  return {
    code: 'REQUESTS_REFUSED',
    severity: isOngoing ? 'error' : 'info',
    message: `${brokerName} refused the group's ${name}${topic && ` for ${topic}`} (${count} so far), ${latest(failure)}`,
    hint: isOngoing
      ? `${effect} Clients do not report this to the application. Fix the cause on the broker; skipping messages does not help.`
      : `The refusals have stopped. If they recur, see request_refused in the log of ${brokerName}.`,
    ...placeOf(failure),
  }
}

function undecodable(group: string, failure: BrokerFailure): Finding {
  const { brokerName, count, topic } = failure
  return {
    code: 'MESSAGE_UNDECODABLE',
    severity: 'warning',
    message: `${brokerName} skipped messages${topic && ` in ${topic}`} that the group's consumers cannot decode (${count} so far), ${latest(failure)}`,
    hint: `Fix the compression in the producer. \`apogee dlq list ${shellWord(group)}\` shows the dead letters.`,
    ...placeOf(failure),
  }
}

function latest({ ageMs, detail, reason }: BrokerFailure): string {
  const cause = detail === '' ? reason : `${reason}: ${detail.replace(/\.$/, '')}`
  return `most recently ${Math.round(ageMs / 1000)} s ago with ${cause}.`
}

function placeOf({ brokerName, topic }: BrokerFailure): Pick<Finding, 'brokerName' | 'topic'> {
  return topic === '' ? { brokerName } : { brokerName, topic }
}

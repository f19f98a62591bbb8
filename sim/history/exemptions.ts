// The violations that the oracle allows, because no server could have known better.
import type { ConsumerKind } from './applications.ts'
import { isGroup } from './layouts.ts'
import type { Scene } from './scene.ts'

export interface Violation {
  readonly rule: 'conservation' | 'skip' | 'truth' | 'one-writer' | 'advice'
  readonly text: string
  readonly consumer?: ConsumerKind
  /** Whether the skipped messages had no copy for a while. */
  readonly wereLost?: boolean
  /** Whether the consumer has received messages of which no copy is left. */
  readonly hasReadDestroyed?: boolean
  /** Whether retention has passed the deleted messages that are served. */
  readonly haveExpired?: boolean
  /** Whether the messages that a replica lacks are consumed, and precede the start of its log. */
  readonly lookExpired?: boolean
}

interface Exemption {
  /** The text of the violation. */
  readonly allows: string
  readonly reason: string
  readonly applies: (scene: Scene, violation: Violation) => boolean
}

const EXEMPTIONS: readonly Exemption[] = [
  {
    allows: 'a loss is not reported',
    reason: 'The files that recorded the messages were lost together with them.',
    applies: ({ ledger }) => ledger.has('rollback', 'forgotten'),
  },
  {
    allows: 'a message with an intact copy is not served',
    reason:
      'A broker has run without its log and its checkpoint, and has reused the queue offsets of files that then returned. It reports the new messages as lost.',
    applies: ({ ledger }) =>
      ledger.has('unmounted') && ledger.has('no checkpoint') && ledger.has('reused offset'),
  },
  {
    allows: 'a committed offset is lost',
    reason:
      'The offset was only in a table that is lost or was not saved yet, or it counted messages that are gone.',
    applies: ({ ledger }) => ledger.has('rollback', 'failover', 'kill', 'forgotten', 'gap'),
  },
  {
    allows: 'a committed offset is lost',
    reason:
      'A replica that has since restarted hands the offset over, so the master cannot tell whether it counts the messages of a deleted topic.',
    applies: ({ ledger }) =>
      ledger.has('replica commit') &&
      [...ledger.messages.values()].some(({ deletion }) => deletion !== 'none'),
  },
  {
    allows: 'a committed offset is lost',
    reason: 'The offset was committed at a replica, which could not reach the master yet.',
    applies: ({ ledger }) => ledger.has('replica commit') && ledger.has('partitioned rewind'),
  },
  {
    allows: 'a consumer has skipped messages',
    reason:
      'The group first read while the log was missing. Its client chose where to start, and the first offset was then also the last.',
    applies: ({ ledger }, { consumer }) => consumer === 'late' && ledger.has('unmounted'),
  },
  {
    allows: 'a consumer has skipped messages',
    reason:
      'The operator has supplied an offset table from before the recreation of the topic or the store, after deleting the files that tell it from a hand-written one.',
    applies: ({ ledger }) => ledger.has('older offsets') && ledger.has('no config'),
  },
  {
    allows: 'a consumer has skipped messages',
    reason:
      'Every member of a Raft group has lost its store. The new group cannot tell a position in the old log from one that an earlier leader has served.',
    applies: ({ brokers, firstReplicaSetId, layout }, { consumer }) =>
      isGroup(layout) &&
      consumer !== 'restarted' &&
      brokers.every(({ services }) => services?.identity.replicaSetId !== firstReplicaSetId),
  },
  {
    allows: 'a consumer has skipped messages',
    reason:
      'The consumer has read at a promoted site, which has lost every trace of its promotion before the old site returned.',
    applies: ({ brokers, ledger }, { consumer, hasReadDestroyed }) =>
      ledger.has('promotion') &&
      ((consumer === 'prompt' &&
        brokers.every(({ services }) => services?.siteFile.state.epoch === 0)) ||
        // Here the old site has lost its last messages as well, so a comparison of the two sites' logs finds no divergence.
        (hasReadDestroyed === true &&
          ledger.has('gap') &&
          ledger.has('older offsets', 'no config'))),
  },
  {
    allows: 'a consumer has skipped messages',
    reason:
      'A running consumer has passed lost messages, which a restored store has again. That store has no record of the loss.',
    applies: ({ brokers, ledger }, { consumer, wereLost }) =>
      (wereLost === true ||
        ledger.has('unmounted') ||
        // The store was restored more than once. After the first restore, the master reported messages as lost, because it
        // did not know that a slave that was down had a copy.
        (ledger.has('skipped loss') && brokers.some(({ rollbacks }) => rollbacks > 1))) &&
      consumer !== 'restarted' &&
      ledger.has('rollback'),
  },
  {
    allows: 'a consumer has skipped messages',
    reason:
      'The consumer has read from a restored log, which was replaced again before any other server saw its messages.',
    applies: ({ brokers, ledger }, { consumer, hasReadDestroyed }) =>
      hasReadDestroyed === true &&
      (consumer !== 'restarted' || ledger.has('older log')) &&
      brokers.some(({ rollbacks }) => rollbacks > 1),
  },
  {
    allows: 'a consumer has skipped messages',
    reason:
      'A running consumer has not reached a broker since before a deletion of its topic, whose record has expired meanwhile.',
    applies: ({ brokers, ledger }, { consumer }) =>
      ['push', 'lite', 'broadcast'].includes(consumer!) &&
      [...ledger.messages.values()].some(
        ({ deletion, isExpired }) => deletion !== 'none' && isExpired,
      ) &&
      brokers.some(({ isMaster, services }) => isMaster && services?.deleted.size === 0),
  },
  {
    allows: 'a replica without findings lacks messages',
    reason:
      'Without its checkpoint and its file ages, a replica cannot tell deleted first files from expired ones, and no group needs their messages.',
    applies: ({ ledger }, { lookExpired }) =>
      lookExpired === true && ledger.has('no checkpoint') && ledger.has('no config', 'no lock'),
  },
  {
    allows: 'a pending repair is reported',
    reason:
      'A broker whose log was deleted cannot know that the other copies were deleted too, until it has asked.',
    applies: ({ ledger }) => ledger.has('emptied'),
  },
  {
    allows: 'a deleted message is served',
    reason:
      'The record of the deletion has expired with the messages, which the operator has then put back or resent.',
    applies: ({ brokers, ledger }, { haveExpired }) =>
      haveExpired === true &&
      ledger.has('older log', 'rollback', 'resent') &&
      brokers.some(({ services }) => services?.deleted.size === 0),
  },
]

export function isExempt(violation: Violation, scene: Scene): boolean {
  return EXEMPTIONS.some(
    ({ allows, applies }) => allows === violation.text && applies(scene, violation),
  )
}

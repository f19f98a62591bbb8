import { ResponseCode } from '@apogee/protocol'
import type { GetStatus } from '@apogee/store'

/** The result of a read, and the facts that decide where the consumer reads next. Reused. */
export class PullSituation {
  status: GetStatus = 'FOUND'
  /** The offset that the consumer asked for. */
  offset = 0
  /** The offset from which the store would read on. */
  nextBeginOffset = 0
  /** Bytes that the log holds after the messages that were read. They tell how old the messages are. */
  bytesBehind = 0
  /** accessMessageInMemoryMaxRatio of the machine's memory, bytes. Older messages are probably not in memory any more. */
  memoryBytes: number = Number.POSITIVE_INFINITY
  /** slaveReadEnable. */
  slavesAreRead = false
  /** On a master: whether some slave has the messages that were read. */
  slaveHasIt = false
  /** Whether reading the next message hangs on this broker's disk. */
  isHung = false
  /** This broker's brokerId; 0 on a master. */
  brokerId = 0
  /** On a slave: whether its master is there. */
  isMasterAlive = false
  /** On a slave: whether an operator seems to have reset the consumer's offset at the master. */
  isCalledBack = false
  /** On a slave: whether the master has, or may have, messages that this slave lacks. */
  isBehindMaster = false
  /** offsetCheckInSlave. */
  checksOffset = false
  /** The brokerId from which the consumer group reads as a rule. */
  groupBrokerId = 0
  /** The brokerId from which the group reads when it is far behind. */
  groupSlowBrokerId = 1
}

/**
 * The event that a pull waits for. `message`: until a message arrives, or the time is up. `time`: for a while, because
 * no message that arrives on this broker would help. `no`: nothing, the response is sent at once.
 */
export type PullWait = 'message' | 'time' | 'no'

/** The response to the consumer. Reused. */
export class PullAdvice {
  /** ResponseCode. */
  code = 0
  suggestWhichBrokerId = 0
  nextBeginOffset = 0
  /** The event that the pull may wait for before this response is sent. */
  wait: PullWait = 'no'
}

/**
 * Decides where a consumer reads next.
 *
 * A master answers as Apache's does (PullMessageProcessor.composeResponseHeader). It sends consumers of messages that are
 * too old to be in memory to a slave that has these messages.
 *
 * A slave may hold only a part of its master's queues, so it does not change a consumer's offset, unless offsetCheckInSlave
 * is set. When a consumer asks for messages outside that part, the slave sends it to the master. While the master is away,
 * the slave lets the consumer wait instead, so that it neither pulls in a busy loop nor skips messages. Consumers that are
 * far behind stay at the slave, and those that have caught up return to the master.
 */
export function advise(into: PullAdvice, situation: PullSituation): void {
  into.code = masterCodeOf(situation.status, situation.offset)
  into.nextBeginOffset = situation.nextBeginOffset
  into.wait = into.code === ResponseCode.PULL_NOT_FOUND ? 'message' : 'no'
  // The disk does not give the next message back at the moment. The consumer must not ask for it without a pause.
  if (isUnread(situation)) into.wait = 'time'
  if (situation.brokerId === 0) {
    into.suggestWhichBrokerId = fromMaster(situation)
    if (situation.isHung && situation.slaveHasIt) sendToSlave(into, situation)
    return
  }
  into.suggestWhichBrokerId = fromSlave(situation)
  if (situation.isCalledBack && situation.isMasterAlive) sendBack(into, situation)
  else if (!situation.checksOffset) stayInPlace(into, situation)
}

/** Applies even without slaveReadEnable, as when the master is down. The store has already delayed this pull. */
function sendToSlave(into: PullAdvice, { groupSlowBrokerId }: PullSituation): void {
  into.suggestWhichBrokerId = groupSlowBrokerId
  into.wait = 'no'
}

/** Sends the consumer to the master at once, with the same offset. */
function sendBack(into: PullAdvice, { offset }: PullSituation): void {
  into.code = ResponseCode.PULL_RETRY_IMMEDIATELY
  into.suggestWhichBrokerId = 0
  into.nextBeginOffset = offset
  into.wait = 'no'
}

function isUnread({ nextBeginOffset, offset, status }: PullSituation): boolean {
  const isLeftOut = status === 'OFFSET_FOUND_NULL' || status === 'MESSAGE_WAS_REMOVING'
  return isLeftOut && nextBeginOffset === offset
}

function isSlow({ bytesBehind, memoryBytes, status }: PullSituation): boolean {
  return status === 'FOUND' && bytesBehind > memoryBytes
}

function fromMaster(situation: PullSituation): number {
  const { groupBrokerId, groupSlowBrokerId, slaveHasIt, slavesAreRead } = situation
  if (!slavesAreRead || !slaveHasIt) return 0
  return isSlow(situation) ? groupSlowBrokerId : groupBrokerId
}

function fromSlave(situation: PullSituation): number {
  const { brokerId, isMasterAlive } = situation
  return isMasterAlive && !isSlow(situation) ? 0 : brokerId
}

function stayInPlace(into: PullAdvice, situation: PullSituation): void {
  const { isBehindMaster, isMasterAlive, offset, status } = situation
  // The read has found messages, or only messages that the filter skips. The consumer moves on as on a master.
  if (status === 'FOUND' || status === 'NO_MATCHED_MESSAGE') return
  into.nextBeginOffset = offset
  const isAtEnd = status === 'OFFSET_OVERFLOW_ONE' || (isNowhere(status) && offset === 0)
  // The master has, or may have, the messages that the consumer asks for, so pull there instead of waiting here.
  if (isMasterAlive && (!isAtEnd || isBehindMaster)) return sendBack(into, situation)
  into.code = ResponseCode.PULL_NOT_FOUND
  // When the offset is below the slave's first message, or its message cannot be read, the next message does not help.
  into.wait =
    isAtEnd || status === 'OFFSET_OVERFLOW_BADLY' || isNowhere(status) ? 'message' : 'time'
}

/** Whether this broker has no message of the queue. */
function isNowhere(status: GetStatus): boolean {
  return status === 'NO_MATCHED_LOGIC_QUEUE' || status === 'NO_MESSAGE_IN_QUEUE'
}

function masterCodeOf(status: GetStatus, offset: number): number {
  switch (status) {
    case 'FOUND':
      return ResponseCode.SUCCESS
    case 'NO_MATCHED_MESSAGE':
    case 'MESSAGE_WAS_REMOVING':
      return ResponseCode.PULL_RETRY_IMMEDIATELY
    case 'NO_MATCHED_LOGIC_QUEUE':
    case 'NO_MESSAGE_IN_QUEUE':
      return offset === 0 ? ResponseCode.PULL_NOT_FOUND : ResponseCode.PULL_OFFSET_MOVED
    case 'OFFSET_FOUND_NULL':
    case 'OFFSET_OVERFLOW_ONE':
      return ResponseCode.PULL_NOT_FOUND
    default:
      return ResponseCode.PULL_OFFSET_MOVED
  }
}

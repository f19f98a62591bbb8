import {
  type Frame,
  PullReply,
  pullReplySizeMax,
  type SerializeType,
  writePullReplyHead,
} from '@apogee/protocol'
import type { Connection } from '@apogee/remoting'
import type { GetStatus, MessageStore } from '@apogee/store'
import type { ReadResult } from '../delivery/read-result.ts'
import type { PullAdvice } from './core/pull-advice.ts'
import type { PendingPull } from './pending-pull.ts'
import type { PullChecks } from './pull-checks.ts'

type OwnRemark = 'LOG_BREAK' | 'OFFSET_RESET' | 'POLLING_FULL' | 'THROTTLED'

/** The encoded remarks of pull responses. */
export const REMARKS: Record<GetStatus | OwnRemark, Buffer> = {
  FOUND: Buffer.from('FOUND'),
  NO_MATCHED_MESSAGE: Buffer.from('NO_MATCHED_MESSAGE'),
  MESSAGE_WAS_REMOVING: Buffer.from('MESSAGE_WAS_REMOVING'),
  OFFSET_FOUND_NULL: Buffer.from('OFFSET_FOUND_NULL'),
  OFFSET_OVERFLOW_BADLY: Buffer.from('OFFSET_OVERFLOW_BADLY'),
  OFFSET_OVERFLOW_ONE: Buffer.from('OFFSET_OVERFLOW_ONE'),
  OFFSET_TOO_SMALL: Buffer.from('OFFSET_TOO_SMALL'),
  NO_MATCHED_LOGIC_QUEUE: Buffer.from('NO_MATCHED_LOGIC_QUEUE'),
  NO_MESSAGE_IN_QUEUE: Buffer.from('NO_MESSAGE_IN_QUEUE'),
  LOG_BREAK: Buffer.from('a part of the commit log was lost while the pull waited'),
  OFFSET_RESET: Buffer.from('OFFSET_RESET'),
  POLLING_FULL: Buffer.from('parkedPullsMax or parkedPullsPerConnectionMax is reached'),
  THROTTLED: Buffer.from('the group has reached max.receive.tps'),
}

/** Encodes pull responses directly into the output buffer of their connection. */
export class PullWriter {
  private readonly store: MessageStore
  private readonly reply = new PullReply()

  constructor(store: MessageStore) {
    this.store = store
  }

  writeResult(
    pull: PendingPull,
    code: number,
    remark: Buffer,
    result: ReadResult,
    advice: PullAdvice,
  ): void {
    const { reply } = this
    this.describe(pull, code, remark)
    reply.suggestWhichBrokerId = advice.suggestWhichBrokerId
    reply.nextBeginOffset = advice.nextBeginOffset
    reply.minOffset = result.minOffset
    reply.maxOffset = result.maxOffset
    this.write(pull.connection, pull.type, result)
  }

  /** Sends the consumer to `offset` without messages. */
  writeEmpty(pull: PendingPull, code: number, remark: Buffer, offset: number): void {
    const { reply, store } = this
    const { queueId, topic } = pull.query
    this.describe(pull, code, remark)
    reply.suggestWhichBrokerId = 0
    reply.nextBeginOffset = offset
    reply.minOffset = store.minOffset(topic, queueId)
    reply.maxOffset = store.maxOffset(topic, queueId)
    this.write(pull.connection, pull.type, null)
  }

  /** Answers a request that has failed its checks. `offset` is for a code that makes the consumer continue. */
  writeRefusal(
    frame: Pick<Frame, 'opaque' | 'serializeType'>,
    connection: Connection,
    checks: Pick<PullChecks, 'code' | 'forbiddenType' | 'remark'>,
    offset = 0,
  ): void {
    const { reply } = this
    reply.code = checks.code
    reply.opaque = frame.opaque
    reply.remark = Buffer.from(checks.remark)
    reply.nextBeginOffset = offset
    reply.minOffset = reply.maxOffset = reply.suggestWhichBrokerId = 0
    reply.topicSysFlag = reply.groupSysFlag = 0
    reply.forbiddenType = checks.forbiddenType
    this.write(connection, frame.serializeType, null)
  }

  private describe(pull: PendingPull, code: number, remark: Buffer): void {
    const { reply } = this
    reply.code = code
    reply.remark = remark
    reply.opaque = pull.opaque
    reply.topicSysFlag = pull.topicSysFlag
    reply.groupSysFlag = pull.groupConfig.groupSysFlag
    reply.forbiddenType = -1
  }

  private write(connection: Connection, type: SerializeType, result: ReadResult | null): void {
    const { reply } = this
    const bytes = result === null ? 0 : result.bytes
    const buffer = connection.reserve(pullReplySizeMax(reply) + bytes)
    const at = connection.outputEnd
    const head = writePullReplyHead(buffer, at, type, reply, bytes)
    if (result !== null && bytes > 0) result.copyBody(buffer, head)
    connection.commit(head + bytes - at)
  }
}

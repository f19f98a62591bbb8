// A connection that pulls some queues of a topic. Like a push consumer it keeps one request in flight for each queue.
import type { Socket } from 'node:net'
import { connectTo, type Endpoint } from './endpoint.ts'
import {
  encodeFrame,
  patchOpaque,
  type Reply,
  ReplyReader,
  RequestCode,
  ResponseCode,
  replyField,
  signFields,
} from './frames.ts'

interface PullConnectionOptions extends Endpoint {
  group: string
  topic: string
  /** The queues, with the offset at which each begins. */
  queues: readonly { queueId: number; offset: number }[]
  batchMax: number
  /** Commits the offset with each pull, as a push consumer does. */
  commits?: boolean
}

interface PullListener {
  /** Called for each record, which is at [at, at + size) in `buffer`. The buffer is valid only during the call. */
  record(buffer: Buffer, at: number, size: number): void
  /** Called after each answer. Returns whether to go on pulling this queue, from `nextOffset`. */
  wantsMore(queueId: number, nextOffset: number): boolean
}

// In the record of Java's MessageExtEncoder with IPv4 hosts, the size of the body is at 84 and the body at 88.
export const RECORD_BODY_AT = 88
const NO_BODY = Buffer.alloc(0)
const SYS_FLAG_COMMIT = 1
const SYS_FLAG_SUSPEND = 2
const SYS_FLAG_SUBSCRIPTION = 4
const READ_BYTES = 256 << 10
const SUSPEND_MS = 15_000
/**
 * Apache's slave answers at once when it has no more messages, instead of holding the request. Without a pause it would
 * be busy with these answers alone.
 */
const RETRY_PAUSE_MS = 1

export class PullConnection {
  private readonly options: PullConnectionOptions
  private readonly listener: PullListener
  private readonly reader: ReplyReader
  private socket: Socket | null = null
  private open = false

  constructor(options: PullConnectionOptions, listener: PullListener) {
    this.options = options
    this.listener = listener
    this.reader = new ReplyReader('binary', (reply) => this.replied(reply))
  }

  async start(): Promise<void> {
    const { queues } = this.options
    await new Promise<void>((resolve, reject) => {
      const buffer = Buffer.alloc(READ_BYTES)
      const callback = (size: number): boolean => {
        this.reader.push(buffer.subarray(0, size))
        return true
      }
      const socket = connectTo(this.options, resolve, { onread: { buffer, callback } })
      this.socket = socket
      socket.on('error', reject)
      socket.on('close', () => {
        if (this.open) throw new Error('the server closed a connection of the consumer')
      })
    })
    this.open = true
    for (const { queueId, offset } of queues) this.pull(queueId, offset)
  }

  close(): void {
    this.open = false
    this.socket?.destroy()
  }

  private pull(queueId: number, offset: number): void {
    const { group, topic, batchMax, commits = false, user = '' } = this.options
    const plain = {
      consumerGroup: group,
      topic,
      queueId: String(queueId),
      queueOffset: String(offset),
      maxMsgNums: String(batchMax),
      sysFlag: String(SYS_FLAG_SUSPEND | SYS_FLAG_SUBSCRIPTION | (commits ? SYS_FLAG_COMMIT : 0)),
      commitOffset: String(commits ? offset : 0),
      suspendTimeoutMillis: String(SUSPEND_MS),
      subscription: '*',
      subVersion: '0',
      expressionType: 'TAG',
    }
    const fields = user === '' ? plain : signFields(plain, NO_BODY, user)
    const { bytes, opaqueAt } = encodeFrame({ code: RequestCode.PULL_MESSAGE, fields })
    patchOpaque(bytes, opaqueAt, queueId, 'binary')
    this.socket?.write(bytes)
  }

  private replied(reply: Reply): void {
    if (!this.open) return
    const queueId = reply.opaque
    const next = replyField(reply, 'nextBeginOffset')
    const waits =
      reply.code === ResponseCode.PULL_NOT_FOUND ||
      reply.code === ResponseCode.PULL_RETRY_IMMEDIATELY
    if (next === null || (reply.code !== ResponseCode.SUCCESS && !waits)) {
      throw new Error(`pull of queue ${queueId} answered with code ${reply.code}`)
    }
    if (reply.code === ResponseCode.SUCCESS) this.records(reply)
    if (!this.listener.wantsMore(queueId, Number(next))) return
    if (reply.code === ResponseCode.PULL_RETRY_IMMEDIATELY) {
      setTimeout(() => this.pull(queueId, Number(next)), RETRY_PAUSE_MS)
    } else this.pull(queueId, Number(next))
  }

  private records({ buffer, bodyAt, end }: Reply): void {
    let at = bodyAt
    while (at < end) {
      const size = buffer.readInt32BE(at)
      this.listener.record(buffer, at, size)
      at += size
    }
  }
}

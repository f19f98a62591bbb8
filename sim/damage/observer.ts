// Reads everything from one broker as clients do, and compares it with the ledger.
import { Breach } from '@apogee/base/testing/breach'
import { messagesOf, pullRequest } from '@apogee/broker/testing'
import { type MessageExt, RequestCode, ResponseCode } from '@apogee/protocol'
import { requestOf } from '../combinations/link.ts'
import {
  contentOf,
  destinationOf,
  type Finding,
  fieldsOf,
  isDirect,
  type Ledger,
  type Sent,
  type Stream,
} from './ledger.ts'
import type { Session } from './session.ts'
import type { Member } from './site.ts'
import { changedEntries, readTables } from './tables.ts'
import { PRODUCER_GROUP, TAGS, Workload } from './workload.ts'

const INVISIBLE_MS = 3000

export interface ObserverDeps {
  readonly session: Session
  readonly ledger: Ledger
  readonly findings: Finding[]
  /** The names of the messages that POP has delivered since the damage. */
  readonly popped: Set<string>
  /** Whether there is no reason to wait for these messages any longer. */
  readonly areGivenUp: (messages: readonly Sent[]) => Promise<boolean>
}

export class Observer {
  private readonly deps: ObserverDeps
  private readonly member: Member
  private readonly workload: Workload

  constructor(deps: ObserverDeps, member: Member) {
    this.deps = deps
    this.member = member
    this.workload = new Workload(deps.session, deps.ledger, member)
  }

  /** Records all fields of the plain messages, before any damage. */
  readPlain(): Promise<void> {
    return this.eachStream(isDirect, (stream) => this.readDirect(stream, '*'))
  }

  /** Checks the tables, sends a message to each plain topic, and waits for every message. The member must be the master. */
  async checkAll(): Promise<void> {
    const { ledger, session } = this.deps
    const tables = await readTables(session, ledger, this.member)
    for (const { name, text } of changedEntries(ledger.tables, tables))
      this.add('state', ledger.streams.find(({ topic }) => topic === name)?.topic, text)
    await this.sendHeartbeat()
    await this.eachStream(Boolean, async (stream) => {
      if (stream.kind === 'pop') return await this.receive(stream)
      if (!isDirect(stream)) return await this.readDeferred(stream)
      await this.sendNext(stream)
      for (const tag of ['*', ...TAGS]) await this.readDirect(stream, tag)
    })
  }

  /** Searches for each plain message by its key and by its ID. */
  checkKeys(): Promise<void> {
    return this.eachStream(isDirect, async (stream) => {
      const all = this.required(stream)
      await this.search(stream, `key-of-${stream.topic}`, all)
      for (const message of all) await this.search(stream, message.name, [message])
    })
  }

  /** Registers this client as a producer, so that the broker sends it transaction checks. */
  private async sendHeartbeat(): Promise<void> {
    const producerDataSet = [{ groupName: PRODUCER_GROUP }]
    const heartbeat = { clientID: 'observer', producerDataSet, consumerDataSet: [] }
    const body = Buffer.from(JSON.stringify(heartbeat))
    await this.deps.session.call(this.member, { code: RequestCode.HEART_BEAT, body })
  }

  private async sendNext(stream: Stream): Promise<void> {
    const next = this.required(stream).at(-1)!.queueOffset + 1
    const { isRetried, message } = await this.workload.send(stream)
    const { name, queueOffset } = message
    const mayBeLater =
      isRetried ||
      this.deps.ledger.sent.some(
        ({ delivery, topic }) => topic === stream.topic && delivery === 'possible',
      )
    if (queueOffset < next || (queueOffset > next && !mayBeLater))
      this.add('changed', stream.topic, `${name} gets the offset ${queueOffset}, not ${next}`)
  }

  private async readDirect(stream: Stream, tag: string): Promise<void> {
    const all = this.required(stream)
    const missing = new Set(all.filter((one) => tag === '*' || one.tag === tag))
    await this.pull(stream, tag, {
      isDone: (next) => next > all.at(-1)!.queueOffset,
      onMessage(message, sent) {
        if (message.queueOffset === sent.queueOffset) missing.delete(sent)
      },
    })
    this.addMissing(missing, `is not delivered with the filter ${tag}`)
  }

  private async readDeferred(stream: Stream): Promise<void> {
    const missing = new Set(this.required(stream))
    await this.pull(stream, '*', {
      isDone: async () => {
        if (missing.size === 0) return true
        // A master that restarts after a repair forgets its producers.
        if (stream.kind === 'transaction') await this.sendHeartbeat()
        return await this.deps.areGivenUp([...missing])
      },
      onMessage: (_message, sent) => missing.delete(sent),
    })
    this.addMissing(missing, 'is not delivered')
  }

  /** Follows a queue from its start, as a consumer does, until it has reached the end and `isDone` holds. */
  private async pull(
    stream: Stream,
    subscription: string,
    reader: {
      isDone: (next: number) => Promise<boolean> | boolean
      onMessage: (message: MessageExt, sent: Sent) => void
    },
  ): Promise<void> {
    const { session } = this.deps
    const header = { consumerGroup: 'reader', topic: destinationOf(stream), subscription }
    let next = 0
    await session.comesTrue(async () => {
      for (;;) {
        const queueOffset = next
        const response = await session.ask(this.member, pullRequest({ ...header, queueOffset }))
        const { code, fields, remark } = response
        if (!fields.has('nextBeginOffset')) throw new Breach(`a pull fails: ${code} ${remark}`)
        for (const message of code === ResponseCode.SUCCESS ? messagesOf(response) : []) {
          const sent = this.identify(stream, message)
          this.compare(stream, message)
          if (sent !== null) reader.onMessage(message, sent)
        }
        next = Number(fields.get('nextBeginOffset'))
        if (next <= queueOffset || next >= Number(fields.get('maxOffset')))
          return await reader.isDone(next)
      }
    })
  }

  private async receive(stream: Stream): Promise<void> {
    const { areGivenUp, popped, session } = this.deps
    const missing = (): Sent[] => this.required(stream).filter(({ name }) => !popped.has(name))
    await session.comesTrue(async () => {
      for (const one of await this.workload.pop(stream, 32, INVISIBLE_MS)) {
        const sent = this.identify(stream, one.message)
        if (sent !== null) popped.add(sent.name)
        await this.workload.acknowledge(stream, one)
      }
      return missing().length === 0 || (await areGivenUp(missing()))
    })
    this.addMissing(missing(), 'is not delivered by POP')
  }

  private async search(stream: Stream, key: string, expected: readonly Sent[]): Promise<void> {
    const { areGivenUp, session } = this.deps
    const range = { maxNum: 64, beginTimestamp: 0, endTimestamp: Number.MAX_SAFE_INTEGER }
    const request = requestOf(RequestCode.QUERY_MESSAGE, { topic: stream.topic, key, ...range })
    const missing = new Set(expected)
    await session.comesTrue(async () => {
      const response = await session.ask(this.member, request)
      for (const message of response.code === ResponseCode.SUCCESS ? messagesOf(response) : []) {
        const content = contentOf(message)
        for (const sent of missing) if (sent.content === content) missing.delete(sent)
      }
      return missing.size === 0 || (await areGivenUp([...missing]))
    })
    this.addMissing(missing, `is not found by the key ${key}`)
  }

  /** Returns the send that a delivered message belongs to. */
  private identify({ kind, topic }: Stream, message: MessageExt): Sent | null {
    const content = contentOf(message)
    const sent = this.deps.ledger.sent.find((one) => one.topic === topic && one.content === content)
    const { reconsumeTimes } = message
    if (sent === undefined) this.add('changed', topic, `a message was never sent: ${content}`)
    else if (sent.delivery === 'never') this.add('state', topic, `${sent.name} must not arrive`)
    else if (kind !== 'pop' && reconsumeTimes !== (kind === 'retried' ? 1 : 0))
      this.add('changed', topic, `${sent.name} has the reconsume count ${reconsumeTimes}`)
    return sent ?? null
  }

  private compare({ topic }: Stream, message: MessageExt): void {
    const { seen } = this.deps.ledger
    const place = `${topic}@${message.queueOffset}`
    const fields = fieldsOf(message)
    const before = seen.get(place) ?? fields
    seen.set(place, before)
    if (fields !== before) this.add('changed', topic, `${place} was ${before}, and is ${fields}`)
  }

  private required({ topic }: Stream): Sent[] {
    return this.deps.ledger.sent.filter((one) => one.topic === topic && one.delivery === 'required')
  }

  private async eachStream(
    isSelected: (stream: Stream) => boolean,
    check: (stream: Stream) => Promise<void>,
  ): Promise<void> {
    const checkOne = (stream: Stream): Promise<void> =>
      check(stream).catch((error: Error) => {
        // Any other error is a response that cannot be decoded.
        this.add(error instanceof Breach ? 'stuck' : 'changed', stream.topic, error.message)
      })
    await Promise.all(this.deps.ledger.streams.filter(isSelected).map(checkOne))
  }

  private addMissing(messages: Iterable<Sent>, problem: string): void {
    for (const message of messages) {
      const { name, topic } = message
      const text = `${name} ${problem}`
      this.deps.findings.push({ kind: 'missing', member: this.member.name, topic, message, text })
    }
  }

  private add(kind: Finding['kind'], topic: string | undefined, text: string): void {
    this.deps.findings.push({ kind, member: this.member.name, topic, text })
  }
}

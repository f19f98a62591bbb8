import { Breach } from '@apogee/base/testing/breach'
import { MessageType, type SendResultEntry } from '@apogee/proxy/proto'
import type { Waiting } from './model/model.ts'
import type { Message } from './model/terms.ts'
import { LEVELS_MS, type Scene } from './scene.ts'

interface Sent {
  readonly waiting: Waiting
  readonly entry: SendResultEntry
}

/** Sends messages of all kinds, and tells the model. */
export class Producers {
  private readonly scene: Scene
  private readonly timers: Sent[] = []
  private transactions: (Sent & { isCommitted: boolean | null; isInDoubt?: boolean })[] = []

  constructor(scene: Scene) {
    this.scene = scene
  }

  async send(message: Message): Promise<void> {
    const { grpc, model } = this.scene
    await grpc.send(message)
    model.store(message, this.scene.nowMs)
  }

  async sendTimer(message: Message, ms: number, messageId = `ID${message.id}`): Promise<void> {
    const { grpc, model, nowMs } = this.scene
    const entry = await grpc.send(message, { deliveryTimestamp: Math.trunc(nowMs) + ms, messageId })
    this.timers.push({ entry, waiting: model.wait(message, nowMs + ms) })
  }

  async sendDelayed(message: Message, level: number): Promise<void> {
    const { brokerNames, model, nowMs, remoting } = this.scene
    await remoting.sendDelayed(brokerNames[message.id % brokerNames.length]!, message, level)
    model.wait(message, nowMs + LEVELS_MS[level - 1]!)
  }

  async recall(back: number, again: { id: number; ms: number } | null): Promise<void> {
    const { grpc, model } = this.scene
    const { entry, waiting } = this.timers.at(-back) ?? {}
    if (entry === undefined || waiting === undefined || !model.topics.has(waiting.message.topic))
      return
    const { message } = waiting
    const isRecalled = await grpc.recall(message.topic, entry.recallHandle)
    const waits = model.waiting.delete(waiting) && model.hasTopicOf(waiting)
    if (waits && !isRecalled) throw new Breach(`refused: the recall of m${message.id}`)
    if (waits && again !== null)
      await this.sendTimer({ ...message, id: again.id }, again.ms, entry.messageId)
  }

  async begin(message: Message): Promise<void> {
    const { grpc, model } = this.scene
    const entry = await grpc.send(message, { messageType: MessageType.TRANSACTION })
    const waiting = model.wait(message, Number.POSITIVE_INFINITY)
    this.transactions.push({ entry, waiting, isCommitted: null })
  }

  /** The first decision counts. A later one delivers nothing, and a commit after a rollback is refused. */
  async end(back: number, isCommit: boolean): Promise<void> {
    const { grpc, model } = this.scene
    const transaction = this.transactions.at(-back)
    if (transaction === undefined) return
    const { entry, isInDoubt, waiting } = transaction
    const { id, topic } = waiting.message
    const isAccepted = await grpc.end(topic, entry, isCommit)
    const isCommitted = isInDoubt === true && isAccepted ? null : transaction.isCommitted
    const isPossible = model.hasTopicOf(waiting) && isCommitted !== false
    if (isCommit && isAccepted && !isPossible && isCommitted !== true) {
      throw new Breach(
        `commit: the commit of m${id} succeeded, but the message cannot be delivered`,
      )
    }
    if (isCommitted !== null || !isPossible) return
    if (!isAccepted) throw new Breach(`refused: the end of the transaction of m${id}`)
    Object.assign(transaction, {
      isCommitted: isCommit,
      isInDoubt: isInDoubt === true && !isCommit,
    })
    if (isCommit) model.deliver(waiting, this.scene.nowMs)
    else model.waiting.delete(waiting)
  }

  /**
   * A kill can lose the last decisions. A second commit may then deliver a duplicate, and one
   * after a rollback may succeed.
   */
  doubtDecisions(): void {
    this.transactions = this.transactions.filter(({ isCommitted }) => isCommitted !== true)
    for (const one of this.transactions) one.isInDoubt = one.isCommitted === false
  }
}

import { Breach } from '@apogee/base/testing/breach'
import { retryTopicOf } from '@apogee/protocol'
import type { Delivery, Poll } from './delivery.ts'
import type { Figures } from './figures.ts'
import type { Receipt } from './model/copy.ts'
import type { Group } from './model/group.ts'
import { UNDONE_MS } from './model/terms.ts'
import type { Progress } from './remoting-clients.ts'
import { LEVELS_MS, type Scene } from './scene.ts'
import type { Fate, ReceiveStep } from './steps.ts'

/** A message that the model expects must come in one of so many tries. */
const TRIES = 3
const INVISIBLE_MS = { nack: 100, extend: 6000, push: 60_000 } as const

interface Held {
  readonly delivery: Delivery
  readonly receipt: Receipt
}

/** The members of all groups. They receive all that there is, check it with the model, and answer as the step says. */
export class Consumers {
  deliveries = 0
  private readonly scene: Scene
  private readonly figures: Figures
  /** The receipts that have not been used. They outlive their group and topic. */
  private held: Held[] = []
  /** The messages and offsets that each group has pulled and not committed. */
  private readonly uncommitted = new Map<string, { held: Held[]; progress: Progress[] }>()

  constructor(scene: Scene, figures: Figures) {
    this.scene = scene
    this.figures = figures
  }

  async receive(group: Group, step: ReceiveStep): Promise<void> {
    const { brokerNames, model, remoting } = this.scene
    const topics = group.topics.filter((topic) => model.topics.has(topic))
    // A push consumer answers before the step ends, because the proxy would renew its messages for ever.
    const isPush = group.settings.way === 'grpc' && step.batch > 1 && !step.fates.includes('hold')
    const polls = brokerNames.flatMap((brokerName) =>
      topics.map((topic) => ({
        ...step,
        ...group.settings,
        isPush,
        invisibleMs: isPush ? INVISIBLE_MS.push : step.invisibleMs,
        brokerName,
        topic,
      })),
    )
    if (polls.length === 0) return
    for (const brokerName of group.settings.way === 'grpc' ? [] : brokerNames) {
      await remoting.heartbeat({ ...polls[0]!, brokerName }, topics)
    }
    for (let round = 0; round < step.rounds; round++) {
      await this.scene.calm()
      if (group.settings.way === 'pull') await this.pull(group, step, polls)
      else await this.decide(group, step, await this.pop(group, step.tag, polls))
    }
  }

  /** Uses all receipts of a group's consumers. Outdated ones must change nothing. */
  async answer(name: string, answer: 'ack' | 'nack' | 'extend'): Promise<void> {
    const group = this.scene.model.groups.get(name)!
    const held = this.held.filter(({ delivery }) => delivery.group === name)
    if (answer !== 'extend') this.held = this.held.filter((one) => !held.includes(one))
    for (const one of held) await this.settle(group, one, answer)
    if (answer !== 'extend' && group.pulled !== null) await this.commit(group, () => answer)
  }

  /** Receives by POP until the servers have nothing more. */
  private async pop(group: Group, tag: string, polls: readonly Poll[]): Promise<Held[]> {
    const { scene } = this
    const held: Held[] = []
    const state = (): string =>
      `${held.length} ${group.dead.length} ${group.owed(tag)?.id} ${scene.model.nextMs}`
    for (let tries = 0; tries < (group.owed(tag) === null ? 1 : TRIES); tries++) {
      const before = state()
      for (const poll of polls) while (await this.popOnce(group, poll, held));
      group.askedFor(tag)
      if (group.owed(tag) === null && !group.copies.some((copy) => group.mayDie(copy))) break
      // The proxy dead-letters messages in the background, and the next message of a FIFO queue waits for that.
      await scene.sleep(UNDONE_MS.acknowledgement)
      await scene.calm()
      await this.figures.checkDead(group)
      if (state() !== before) tries = -1
    }
    this.checkDrained(group, tag)
    const safeMs = scene.nowMs + UNDONE_MS.progress
    for (const copy of group.passed(tag)) group.finish(copy, safeMs)
    for (const { topic } of polls) if (!group.offsets.has(topic)) group.offsets.set(topic, safeMs)
    return held
  }

  private async popOnce(group: Group, poll: Poll, held: Held[]): Promise<boolean> {
    const { scene } = this
    const deliveries = await (group.settings.way === 'grpc' ? scene.grpc : scene.remoting).receive(
      poll,
    )
    for (const delivery of deliveries)
      held.push(this.got(group, delivery, poll.tag, scene.nowMs + poll.invisibleMs))
    return deliveries.length > 0
  }

  /** A consumer that keeps the order does not begin the messages behind one of their key that it has not finished. */
  private async decide(group: Group, step: ReceiveStep, held: readonly Held[]): Promise<void> {
    const stopped = new Map<string, 'nack' | 'hold'>()
    for (const one of held) {
      const { key, topic } = one.receipt.copy.message
      const fate = stopped.get(`${topic} ${key}`) ?? fateOf(step, one)
      const isOpen = fate === 'nack' || fate === 'hold'
      if (group.settings.isFifo && key !== null && isOpen) stopped.set(`${topic} ${key}`, fate)
      if (fate === 'hold') this.held.push(one)
      else if (group.isLive(one.receipt)) await this.settle(group, one, fate)
    }
  }

  private async settle(
    group: Group,
    { delivery, receipt }: Held,
    answer: Exclude<Fate, 'hold'> | 'extend',
  ): Promise<void> {
    const { scene } = this
    const client = delivery.way === 'grpc' ? scene.grpc : scene.remoting
    const { copy } = receipt
    const isLive = group.isLive(receipt)
    const isAccepted = await (answer === 'ack'
      ? client.ack(delivery)
      : answer === 'dead'
        ? client.giveUp(delivery)
        : client.hide(delivery, INVISIBLE_MS[answer]))
    scene.note(
      `${group.name}: ${answer} of m${delivery.id}${isLive ? '' : ', outdated'}${isAccepted ? '' : ', refused'}`,
    )
    const dueMs = answer === 'ack' || answer === 'dead' ? null : scene.nowMs + INVISIBLE_MS[answer]
    if (!isLive) return isAccepted ? group.acceptLate(receipt, dueMs) : undefined
    if (!isAccepted) throw new Breach(`refused: the ${answer} of m${delivery.id} by ${group.name}`)
    if (answer === 'dead') group.giveUp(copy.message)
    if (dueMs === null) group.finish(copy, scene.nowMs + UNDONE_MS.acknowledgement)
    else copy.dueMs = dueMs
  }

  /** Pulls all queues. A consumer whose first fate is `hold` neither sends messages back nor commits. */
  private async pull(group: Group, step: ReceiveStep, polls: readonly Poll[]): Promise<void> {
    const { brokerNames, plan, remoting } = this.scene
    const retries = brokerNames.map((brokerName) => ({
      ...polls[0]!,
      brokerName,
      topic: retryTopicOf(group.name),
      tag: '*',
    }))
    const held: Held[] = []
    const progress: Progress[] = []
    group.beginPull()
    for (const poll of [...polls, ...retries]) {
      for (let queueId = 0; queueId < (retries.includes(poll) ? 1 : plan.queues); queueId++) {
        const pulled = await remoting.pull(poll, queueId)
        for (const delivery of pulled.deliveries)
          held.push(this.got(group, delivery, step.tag, null))
        progress.push(pulled.progress)
      }
    }
    this.checkDrained(group, step.tag)
    const copies = [...held.map(({ receipt }) => receipt.copy), ...group.passed(step.tag)]
    for (const copy of copies) copy.receipt = 0
    group.pulled = { copies, isCounted: true }
    this.uncommitted.set(group.name, { held, progress })
    if (step.fates[0] !== 'hold') await this.commit(group, (one) => fateOf(step, one))
  }

  private async sendBack(
    group: Group,
    { delivery, receipt: { copy } }: Held,
    fate: Fate,
  ): Promise<void> {
    if (fate === 'ack') return
    const { scene } = this
    const level = fate === 'nack' ? 1 : 2
    scene.note(`${group.name}: ${fate === 'dead' ? 'gives up' : 'sends back'} m${delivery.id}`)
    const isAccepted = await scene.remoting.sendBack(delivery, fate === 'dead' ? undefined : level)
    if (!group.copies.includes(copy)) return
    if (!isAccepted) throw new Breach(`refused: ${group.name} cannot send back m${delivery.id}`)
    if (fate === 'dead') group.giveUp(copy.message)
    else group.sendBack(copy, scene.nowMs + LEVELS_MS[level - 1]!)
  }

  /** Sends back the pulled messages that fail, and commits. In a Raft group a commit is durable when it is answered. */
  private async commit(group: Group, fateOf: (one: Held) => Fate): Promise<void> {
    const { model, plan, remoting } = this.scene
    const { held, progress: all } = this.uncommitted.get(group.name)!
    for (const one of held) await this.sendBack(group, one, fateOf(one))
    for (const progress of all) await remoting.commit(progress)
    const safeMs = plan.shape === 'raft' ? 0 : this.scene.nowMs + UNDONE_MS.progress
    for (const copy of group.pulled!.copies) group.finish(copy, safeMs)
    for (const { topic } of all)
      if (model.topics.has(topic) && !group.offsets.has(topic)) group.offsets.set(topic, safeMs)
    group.pulled = null
  }

  /** The consumers that pull a topic end when it is deleted. Their offsets would be wrong for a new topic of its name. */
  topicDeleted(topic: string): void {
    for (const one of this.uncommitted.values())
      one.progress = one.progress.filter((progress) => progress.topic !== topic)
  }

  private got(group: Group, delivery: Delivery, tag: string, dueMs: number | null): Held {
    const { failures, id, topic } = delivery
    this.deliveries++
    this.scene.note(`${group.name}: got m${id} of ${topic}, failures ${failures ?? 'unknown'}`)
    return { delivery, receipt: group.receive(delivery, tag, dueMs) }
  }

  private checkDrained(group: Group, tag: string): void {
    const owed = group.owed(tag)
    if (owed !== null)
      throw new Breach(`missing: ${group.name} did not get m${owed.id} of ${owed.topic}`)
  }
}

function fateOf({ fates }: ReceiveStep, { delivery }: Held): Fate {
  return fates[delivery.id % fates.length]!
}

import type { Admin } from '@apogee/admin'
import { Breach } from '@apogee/base/testing/breach'
import { nameOf } from './delivery.ts'
import { all, type Figures, whole } from './figures.ts'
import type { Group } from './model/group.ts'
import type { GroupSettings } from './model/terms.ts'
import type { Scene } from './scene.ts'

/** Administers the cluster with the operations of `@apogee/admin`, and tells the model. */
export class Operator {
  private readonly scene: Scene
  private readonly admin: Admin
  private readonly figures: Figures

  constructor(scene: Scene, figures: Figures) {
    this.figures = figures
    this.scene = scene
    this.admin = scene.cluster.admin
  }

  async createTopic(topic: string): Promise<void> {
    const { model, plan } = this.scene
    await whole(this.admin.topics.create(topic, { queues: plan.queues, type: 'mixed' }))
    model.topics.set(topic, { stored: [] })
    // The lag leaves out a topic to which the members that are online do not subscribe.
    this.scene.restartClients()
  }

  async deleteTopic(topic: string): Promise<void> {
    await whole(this.admin.topics.delete(topic))
    this.scene.model.deleteTopic(topic)
  }

  /** Creates or changes a group, and starts its consumers anew. */
  async setGroup(group: Group, changes: Partial<GroupSettings>): Promise<void> {
    const { scene } = this
    // A pull knows nothing of the lock of an ordered POP, so the operator lets the old consumers finish first.
    const locks = group.copies.filter(
      ({ poppedAs }) => poppedAs === 'ordered' && changes.way === 'pull',
    )
    await scene.sleep(Math.max(0, ...locks.map(({ dueMs }) => (dueMs ?? 0) - scene.nowMs)))
    await scene.calm()
    const { isFifo, retryMaxTimes } = { ...group.settings, ...changes }
    await whole(
      this.admin.groups.create(group.name, { consumeMessageOrderly: isFifo, retryMaxTimes }),
    )
    if (!group.exists) scene.model.createGroup(group)
    group.change(changes)
    scene.restartClients()
  }

  /** The consumers end first, because a heartbeat would create the group again. */
  async deleteGroup(group: Group, removeOffset: boolean): Promise<void> {
    this.scene.restartClients()
    await whole(this.admin.groups.delete(group.name, {}, { removeOffset }))
    this.scene.model.deleteGroup(group, removeOffset)
  }

  async reset(group: Group, topic: string, to: 'earliest' | 'latest' | number): Promise<void> {
    const target = typeof to === 'number' ? { timestampMs: Math.trunc(to) } : to
    await whole(this.admin.groups.resetOffset(group.name, topic, target))
    const fromMs = typeof to === 'number' ? to : to === 'earliest' ? 0 : Number.POSITIVE_INFINITY
    this.scene.model.reset(group, topic, fromMs)
  }

  async clone(from: Group, group: Group, topic: string): Promise<void> {
    if (!from.offsets.has(topic) || !group.topics.includes(topic)) return
    await whole(this.admin.offsets.clone(from.name, group.name, topic, true))
    this.scene.model.clone(from, group, topic)
  }

  async renameRetries(enableRetryTopicV2: boolean): Promise<void> {
    const { cluster, model } = this.scene
    const values = new Map([['enableRetryTopicV2', String(enableRetryTopicV2)]])
    for (const { node } of cluster.brokers) {
      await whole(this.admin.brokers.setConfig({ brokerAddr: node.address }, values))
      // Simulated brokers have no configuration file that keeps the change.
      node.values = { ...node.values, enableRetryTopicV2 }
    }
    model.renameRetries(enableRetryTopicV2)
  }

  /** Sends dead letters to their group or their topic, or to `nobody`. Those of a deleted topic cannot be sent. */
  async resolve(group: Group, to: 'group' | 'topic' | 'nobody', max: number): Promise<void> {
    const { deadLetters } = this.admin
    const { model } = this.scene
    await this.figures.checkDead(group)
    const selection = await whole(deadLetters.select(group.name, { max }))
    const letters = await all(deadLetters.read(selection))
    const pages = await all(deadLetters.resolve(selection, { to }))
    const outcomes = pages.flatMap((page) => page.outcomes)
    const count = Math.min(max, group.dead.length)
    if (outcomes.length !== count)
      throw new Breach(`resolve: ${outcomes.length} outcomes for ${count} dead letters`)
    for (const [index, { problem, result }] of outcomes.entries()) {
      const at = group.dead.findIndex(({ message }) => nameOf(message) === letters[index]!.keys[0])
      const { message } = group.dead[at]!
      const isPossible = to === 'nobody' || model.topics.has(message.topic)
      if (isPossible !== (problem === undefined))
        throw new Breach(`resolve: m${message.id} of ${group.name}: ${result}`)
      if (!isPossible) continue
      group.dead.splice(at, 1)
      if (to === 'group') model.resend(group, message)
      if (to === 'topic') model.store(message, this.scene.nowMs)
    }
  }
}

import { Breach } from '@apogee/base/testing/breach'
import { topicsOfGroups } from '../aging.ts'
import { breachOf, countKinds, type Outcome } from '../outcome.ts'
import { Consumers } from './consumers.ts'
import { Figures } from './figures.ts'
import type { Group } from './model/group.ts'
import { Operator } from './operator.ts'
import { Producers } from './producers.ts'
import { Scene } from './scene.ts'
import { describeStep, type GroupPlan, type Step, TOPICS } from './steps.ts'

/** Time in which retries reach a group whose type has changed, and the pause between two receives meanwhile. */
const LATE_MS = 60_000
const PAUSE_MS = 5500

/** Plays a plan and judges each step. */
export async function runPlan(plan: GroupPlan, onLine?: (line: string) => void): Promise<Outcome> {
  const run = new Run(plan)
  const { cluster } = run.scene
  cluster.trace.onLine = onLine ?? null
  return {
    breach: await breachOf(cluster, run.play()),
    hash: cluster.trace.digest(),
    counts: { ...countKinds(run.done), deliveries: run.consumers.deliveries },
  }
}

class Run {
  readonly scene: Scene
  readonly consumers: Consumers
  readonly done: Step['kind'][] = []
  private readonly figures: Figures
  private readonly operator: Operator
  private readonly producers: Producers
  /** The time at which each step began. No message was stored within a millisecond of it. */
  private readonly marksMs: number[] = []

  constructor(plan: GroupPlan) {
    this.scene = new Scene(plan)
    this.figures = new Figures(this.scene)
    this.operator = new Operator(this.scene, this.figures)
    this.producers = new Producers(this.scene)
    this.consumers = new Consumers(this.scene, this.figures)
  }

  async play(): Promise<void> {
    const { operator, scene } = this
    const { cluster, model, plan } = scene
    const groups = plan.groups.map(({ name }) => name)
    // TOPICS stay new, because the model starts each group at the first message, which holds only in a new queue.
    cluster.start(topicsOfGroups(groups, TOPICS))
    await scene.serving()
    for (const topic of TOPICS) await operator.createTopic(topic)
    for (const { name, settings, topics } of plan.groups) {
      await operator.setGroup(model.addGroup(name, topics, settings), {})
    }
    model.renameRetries(plan.isRetryV2)
    for (const { place: _, ...step } of plan.steps) await this.step(step)
    await this.finish()
  }

  /** Lets all messages come due and consumes them. Nothing may come after that, not even after a restart. */
  private async finish(): Promise<void> {
    const { scene } = this
    const { model } = scene
    for (const topic of TOPICS) await this.step({ kind: 'create-topic', topic })
    while (model.nextMs !== Number.POSITIVE_INFINITY)
      await this.step({ kind: 'wait', ms: model.nextMs - scene.nowMs })
    await this.step({ kind: 'check' })
    const groups = [...model.groups.values()]
    for (const { exists, name } of groups)
      if (!exists) await this.step({ kind: 'set-group', group: name, settings: {} })
    const endMs = scene.nowMs + LATE_MS
    for (;;) {
      await this.consumeAll(groups)
      const open = groups.find(({ copies }) => copies.some(({ isOptional }) => !isOptional))
      if (open === undefined) break
      const { id, topic } = open.copies.find(({ isOptional }) => !isOptional)!.message
      if (scene.nowMs > endMs)
        throw new Breach(`missing: ${open.name} never got m${id} of ${topic}`)
      await this.step({ kind: 'wait', ms: PAUSE_MS })
      await this.step({ kind: 'check' })
    }
    await this.step({ kind: 'wait', ms: PAUSE_MS })
    await this.step({ kind: 'stop', master: 0 })
    await this.consumeAll(groups)
    await this.step({ kind: 'check' })
  }

  private async consumeAll(groups: readonly Group[]): Promise<void> {
    const receive = {
      kind: 'receive',
      tag: '*',
      batch: 32,
      invisibleMs: 8000,
      fates: ['ack'],
      rounds: 1,
    } as const
    for (const { name } of groups) {
      for (let before = -1; before < this.consumers.deliveries; ) {
        before = this.consumers.deliveries
        await this.step({ ...receive, group: name })
      }
    }
  }

  private async step(step: Step): Promise<void> {
    const { scene } = this
    await scene.calm()
    await scene.sleep(2)
    this.marksMs.push(scene.nowMs)
    await scene.sleep(2)
    const hasTopic = !('topic' in step) || scene.model.topics.has(step.topic)
    const needsGroup = 'group' in step && step.kind !== 'set-group' && step.kind !== 'answer'
    if (
      hasTopic === (step.kind === 'create-topic') ||
      (needsGroup && scene.group(step.group) === null)
    )
      return
    scene.note(`STEP ${describeStep(step)}`)
    this.done.push(step.kind)
    await ('group' in step
      ? this.actOnGroup(step, scene.model.groups.get(step.group)!)
      : this.act(step))
  }

  private async act(step: Exclude<Step, { group: string }>): Promise<void> {
    const { operator, producers, scene } = this
    switch (step.kind) {
      case 'send':
        for (const message of step.messages) await producers.send({ ...message, topic: step.topic })
        return
      case 'timer':
        return producers.sendTimer({ ...step.message, topic: step.topic }, step.ms)
      case 'delay':
        return producers.sendDelayed({ ...step.message, topic: step.topic }, step.level)
      case 'recall':
        return producers.recall(step.back, step.again)
      case 'begin':
        return producers.begin({ ...step.message, topic: step.topic })
      case 'end':
        return producers.end(step.back, step.isCommit)
      case 'wait':
        return scene.sleep(Math.max(0, step.ms))
      case 'check':
        return this.figures.check()
      case 'rename-retries':
        return operator.renameRetries(step.isV2)
      case 'create-topic':
        return operator.createTopic(step.topic)
      case 'delete-topic':
        this.consumers.topicDeleted(step.topic)
        return operator.deleteTopic(step.topic)
      default:
        if (step.kind === 'kill') producers.doubtDecisions()
        return scene.restart(step.kind, step.master)
    }
  }

  private async actOnGroup(step: Extract<Step, { group: string }>, group: Group): Promise<void> {
    const { consumers, operator, scene } = this
    switch (step.kind) {
      case 'receive':
        return consumers.receive(group, step)
      case 'answer':
        return consumers.answer(step.group, step.with)
      case 'set-group':
        return operator.setGroup(group, step.settings)
      case 'delete-group':
        return operator.deleteGroup(group, step.removeOffset)
      case 'reset':
        return operator.reset(
          group,
          step.topic,
          typeof step.to === 'string' ? step.to : (this.marksMs.at(-1 - step.to.back) ?? 1),
        )
      case 'clone': {
        const from = scene.group(step.from)
        return from === null ? undefined : operator.clone(from, group, step.topic)
      }

      default:
        return operator.resolve(group, step.to, step.max)
    }
  }
}

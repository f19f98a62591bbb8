// Runs one case with real clients, in the order that sim/combinations/model.ts describes, and records its history.
import { setTimeout as sleep } from 'node:timers/promises'
import {
  type Case,
  type Client,
  DELAY_LEVEL,
  isDelivered,
  QUEUES,
  type Rows,
  rowsOf,
  SHORT_TTL_MS,
} from '../../sim/combinations/dimensions.ts'
import {
  actionOf,
  type Content,
  expectedOf,
  type Group,
  groupsOf,
  isComplete,
  type Message,
  messagesOf,
} from '../../sim/combinations/model.ts'
import { until } from '../harness/until.ts'
import type { Application, Outgoing, PublishOptions, Received } from './application.ts'
import { digestOf } from './bodies.ts'
import { pad } from './padding.ts'
import { Recording } from './recording.ts'
import type { Servers } from './servers.ts'
import { Turns } from './turns.ts'

/** Exceeds a route refresh (30 s) plus the invisible time of a POP delivery that an interruption has lost (60 s). */
const WAIT_MS = 150_000
/**
 * Java closes its connection when a request times out, which on a busy machine loses further POP deliveries. Each costs
 * 60 s, and raises the client's delay for the next failure (10, 30, 60, 120 s). This allows for three.
 */
const JAVA_POP_WAIT_MS = WAIT_MS + 2 * 60_000 + 120_000
/** A retry that the client sends itself ages anew, and must not expire before a busy machine has delivered it. */
const FALLBACK_TTL_MS = 15_000
const MARKER_INTERVAL_MS = 3000
/** The Go client repeats a send after this time, which no option changes. */
const GO_SEND_TIMEOUT_MS = 3000

/** These limits keep the broker responsive while all cases begin. */
const starts = new Turns(4)
const largeSends = new Turns(2)

export interface Setting {
  readonly servers: Servers
  readonly applications: ReadonlyMap<Client, Application>
  /** The starting position of the groups that start from a timestamp. */
  readonly timestampMs: number
}

export class CaseRun {
  readonly names: Case
  /** The topics to which applications send. The first is that of the first group. */
  readonly ownTopics: readonly string[]
  readonly recording: Recording
  private readonly rows: Rows
  private readonly groups: readonly Group[]
  private readonly id: string
  private readonly topics: readonly string[]
  private readonly shortTtl = Promise.withResolvers<void>()
  private readonly markersSeen = new Set<string>()
  private markersSent = 0
  private sentMs = 0
  private setting!: Setting
  private subjects: readonly Outgoing[] = []

  constructor(names: Case, index: number) {
    this.names = names
    this.rows = rowsOf(names)
    this.groups = groupsOf(names)
    this.id = String(index).padStart(3, '0')
    this.topics = this.groups.map((_, stage) =>
      this.readsDeadLetters(stage) ? `%DLQ%${this.groupName(stage - 1)}` : `T${this.id}_${stage}`,
    )
    const written = this.topics.filter((_, stage) => !this.readsDeadLetters(stage))
    this.ownTopics = this.rows.size.padded === undefined ? written : [...written, this.probeTopic]
    this.recording = new Recording(names, this.topics)
  }

  async create(servers: Servers): Promise<void> {
    const { client, producer } = this.names
    const type = client === 'grpc' || producer === 'grpc' ? { 'message.type': 'MIXED' } : {}
    for (const topic of this.ownTopics) {
      const attributes = topic === this.probeTopic ? {} : this.rows.topic.attributes
      await servers.setTopic(topic, QUEUES, { ...type, ...attributes })
    }
    for (const [stage, group] of this.groups.entries()) {
      const [name, topic] = [this.groupName(stage), this.topics[stage]!]
      if (this.readsDeadLetters(stage)) await servers.setTopic(topic, 1)
      if (group.consumer === 'pop') await servers.setPopMode(name, topic)
      if (client === 'grpc') await servers.createGrpcGroup(name, group)
      // A client takes up to 50 s to find a retry topic that its first heartbeat creates.
      else await servers.setTopic(`%RETRY%${name}`, 1)
    }
  }

  async sendOldMessages(servers: Servers): Promise<void> {
    for (const message of this.messages('old')) {
      const send = this.recording.beginSend(0, contentOf(message))
      await servers.send(this.topics[0]!, message.queueId, message)
      send.end()
    }
  }

  /** Starts the groups, and waits until each receives. */
  async start(setting: Setting): Promise<void> {
    this.setting = setting
    const isLate = this.rows.topic.shortTtlAfter === 'first-group'
    const stages = isLate ? [0] : [...this.groups.keys()]
    await starts.run(async () => {
      const outcome = this.rows.kind.transaction?.at(-1) === 'rollback' ? 'rollback' : 'commit'
      const subjects = this.messages('subject').map((message) => ({
        ...message,
        properties: { ...message.properties, outcome },
      }))
      this.subjects = await pad(this.names, subjects, this.producer, this.probeTopic)
      for (const message of this.messages('recent')) await this.publish(0, [message], {})
      for (const stage of stages) await this.subscribe(stage)
    })
    await this.untilReady(stages)
  }

  async send(): Promise<void> {
    const { kind } = this.rows
    this.sentMs = Date.now()
    for (const message of this.messages('decoy')) await this.publish(0, [message], {})
    if (kind.isBatch === true) await this.publish(0, this.subjects, kind)
    else for (const subject of this.subjects) await this.publish(0, [subject], kind)
  }

  /** Waits for all deliveries. The caller has ended the interruption. */
  async finish(): Promise<void> {
    const { client, interruption, topic } = this.rows
    if (topic.shortTtlAfter === 'first-delivery') {
      await this.until('the first deliveries', () => this.hasFirstDeliveries())
      await this.setShortTtl()
    } else if (topic.shortTtlAfter === 'first-group') {
      await this.untilFirstGroupEnds()
      await this.setShortTtl()
      const stages = [...this.groups.keys()].slice(1)
      for (const stage of stages) await starts.run(() => this.subscribe(stage))
      await this.untilReady(stages)
    }
    await this.until('all deliveries', () => isComplete(this.names, this.recording.progress()))
    // A running Java or Go consumer has its position in memory. Only a new one shows what the broker has kept.
    if (interruption.event !== undefined && client !== 'grpc') {
      await this.consumers.unsubscribe(this.groupName(0))
      await this.subscribe(0)
    }
    // These markers are delayed by more than a retry or a check-back, so they follow any surplus delivery.
    const markers = this.groups.flatMap((_, stage) =>
      Array.from({ length: this.readsDeadLetters(stage) ? 1 : QUEUES }, (_, queueId) =>
        this.untilMarker(`marker-end-${queueId}`, stage, queueId, DELAY_LEVEL),
      ),
    )
    await Promise.all(markers)
    // A retry that was allowed to expire may have arrived after all, and then continues through the later stages.
    await this.until('all deliveries', () => isComplete(this.names, this.recording.progress()))
    if (this.setting.servers.stalledMs >= this.sentMs) this.recording.allowsDuplicates = true
  }

  /** Describes each group's progress on the broker, which distinguishes a skipped message from a stalled client. */
  positions(): Promise<string[]> {
    const lines = this.topics.flatMap((own, stage) => {
      const group = this.groupName(stage)
      const topics = [own, `%RETRY%${group}`, `%RETRY%${group}+${own}`, `%DLQ%${group}`]
      return topics.map(async (topic) => {
        const positions = await this.setting.servers.positions(group, topic).catch(String)
        return `  ${group} in ${topic}: ${positions}`
      })
    })
    return Promise.all(lines)
  }

  private get producer(): Application {
    return this.setting.applications.get(this.names.producer)!
  }

  private get consumers(): Application {
    return this.setting.applications.get(this.names.client)!
  }

  private get probeTopic(): string {
    return `T${this.id}_p`
  }

  private groupName(stage: number): string {
    return `G${this.id}_${stage}`
  }

  private readsDeadLetters(stage: number): boolean {
    return this.groups[stage - 1]?.end === 'dead-letter'
  }

  private messages(role: Message['role']): Message[] {
    return messagesOf(this.names).filter((message) => message.role === role)
  }

  private async subscribe(stage: number): Promise<void> {
    await this.consumers.subscribe({
      name: this.groupName(stage),
      topic: this.topics[stage]!,
      group: this.groups[stage]!,
      timestampMs: this.setting.timestampMs,
      handler: (received) => {
        this.handle(stage, received).catch((error: unknown) => this.recording.errors.push(error))
      },
    })
  }

  private async handle(stage: number, received: Received): Promise<void> {
    if (received.name.startsWith('marker')) {
      this.markersSeen.add(`${stage} ${received.name}`)
      await this.consumers.settle(received, 'acknowledge')
      return
    }
    const group = this.groups[stage]!
    const earlier = this.recording.deliver({ ...received, stage }, group.resends === true)
    const action = actionOf(group, received.name, earlier)
    if (action === 'forward') await this.publish(stage + 1, received, group.forward ?? {})
    if (action === 'resend') await this.publish(stage, received, {})
    if (action !== 'fail') {
      await this.consumers.settle(received, 'acknowledge')
      return
    }
    // The retry must not race with the TTL. An ordered consumer retries in memory, and must go on to its other messages.
    const isHeld = this.rows.topic.shortTtlAfter === 'first-delivery' && stage === 0
    if (isHeld && group.consumer !== 'ordered') await this.shortTtl.promise
    await this.consumers.settle(
      received,
      group.usesFallback === true ? 'fail-with-fallback' : 'fail',
    )
  }

  /** Sends to the topic of a stage. During an interruption, the application repeats a send that fails. */
  private async publish(
    stage: number,
    what: readonly Outgoing[] | Received,
    options: PublishOptions,
  ): Promise<void> {
    const { client, interruption, producer, size } = this.rows
    const [sender, application] =
      'id' in what ? [client, this.consumers] : [producer, this.producer]
    const publish = async (): Promise<void> => {
      const contents = 'id' in what ? [what.content] : what.map(contentOf)
      const sends = contents.map((content) => this.recording.beginSend(stage, content))
      const startMs = Date.now()
      const attempt = async (): Promise<boolean> => {
        const refusal = await application.publish(this.topics[stage]!, what, options)
        for (const send of sends) send.end(refusal)
        return true
      }
      await until('a send', WAIT_MS, attempt, { failFast: interruption.event === undefined })
      if (sender === 'go' && Date.now() - startMs >= GO_SEND_TIMEOUT_MS)
        this.recording.allowsDuplicates = true
    }
    await (size.padded === 'body' ? largeSends.run(publish) : publish())
  }

  private hasFirstDeliveries(): boolean {
    const history = this.recording.progress()
    const seen = history.deliveries.filter(({ stage }) => stage === 0).map(({ name }) => name)
    return expectedOf(this.names, history).every(
      ({ isOptional, name, stage }) => stage > 0 || isOptional === true || seen.includes(name),
    )
  }

  private async untilFirstGroupEnds(): Promise<void> {
    const { servers } = this.setting
    await this.until('the first group', () => isComplete(this.names, this.recording.progress(), 0))
    if (!this.readsDeadLetters(1) || !isDelivered(this.rows.kind)) return
    const isStored = async (): Promise<boolean> =>
      (await servers.maxOffset(this.topics[1]!, 0)) >= this.subjects.length
    await this.until('the dead letters', isStored)
  }

  /** Returns when the TTL of the messages that are in the first topic has passed. */
  private async setShortTtl(): Promise<void> {
    const isFallbackHeld =
      this.rows.topic.shortTtlAfter === 'first-delivery' && this.groups[0]!.usesFallback === true
    const ttlMs = isFallbackHeld ? FALLBACK_TTL_MS : SHORT_TTL_MS
    const attributes = { 'message.ttl': String(ttlMs / 1000) }
    await this.setting.servers.setTopic(this.topics[0]!, QUEUES, attributes)
    this.recording.shortTtlMs = Date.now()
    await sleep(ttlMs)
    this.shortTtl.resolve()
  }

  /** Uses only the first queue, so that a group commits nothing in a queue that the case leaves quiet. */
  private async untilReady(stages: readonly number[]): Promise<void> {
    await Promise.all(stages.map((stage) => this.untilMarker('marker-ready', stage, 0, 0)))
  }

  /** Sends markers until the group receives one, because a marker can precede the group's start, or expire. */
  private async untilMarker(
    name: string,
    stage: number,
    queueId: number,
    delayLevel: number,
  ): Promise<void> {
    const { word } = this.rows.text
    const properties = { name, word, DELAY: String(delayLevel) }
    let dueMs = 0
    await this.until(`${name} at stage ${stage}`, async () => {
      if (this.markersSeen.has(`${stage} ${name}`)) return true
      if (performance.now() < dueMs) return false
      dueMs = performance.now() + MARKER_INTERVAL_MS
      const marker = { body: name, tag: word, keys: [`marker-${++this.markersSent}`], properties }
      await this.setting.servers.send(this.topics[stage]!, queueId, marker)
      return false
    })
  }

  private async until(what: string, condition: () => Promise<boolean> | boolean): Promise<void> {
    const isDone = (): Promise<boolean> | boolean => {
      if (this.recording.errors.length > 0) throw new Error(`a handler failed before ${what}`)
      return condition()
    }
    const waitMs = this.names.consumer === 'pop' ? JAVA_POP_WAIT_MS : WAIT_MS
    await until(what, waitMs, isDone, { pollMs: 200, failFast: true })
  }
}

function contentOf({ body, keys, properties, tag }: Outgoing): Content {
  return { body: digestOf(body), tag, keys, properties }
}

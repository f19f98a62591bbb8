import { Prng } from '@apogee/base'
import { describeError } from '../outcome.ts'
import {
  ClientProcess,
  type Consumer,
  INVISIBLE_MS,
  type MessageObject,
  type Owner,
  type Producer,
  type ProducerSettings,
} from './client-process.ts'
import { type Case, type Client, type Kind, type Rows, rowsOf, SHORT_TTL_MS } from './dimensions.ts'
import { GrpcConsumer, GrpcProducer } from './grpc-clients.ts'
import * as model from './model.ts'
import { contentOf, largestAccepted, objectOf, PROPERTIES_MAX, pad } from './padding.ts'
import { ORDERED_RETRY_MS, PopConsumer, PullingConsumer } from './remoting-consumers.ts'
import { RemotingProducer } from './remoting-producer.ts'
import { CHECK_BACK_MS, RETRY_MS, SCRATCH_TOPIC, type Scene } from './scene.ts'

/** The original expires before its retry is due, but a retry that the client has published outlasts an election. */
const FALLBACK_TTL_MS = RETRY_MS - 1000
/** A case sends this long before the interruption, which so meets its messages at different steps. */
export const LEADS_MS = [200, 3000, 8000, 13_000] as const
/** The time within which a wrong redelivery would arrive. */
const QUIET_MS: number = INVISIBLE_MS + RETRY_MS + 1000
/** Compression and the other entries of a batch add less than this to a body. */
const BODY_OVERHEAD_MAX = 2048
const WAIT_MAX_MS = 120_000
/** Less than the delay of a scheduled message, so that a delay that applies wrongly is noticed. */
const SLACK_MS = 2000
/** A message whose response was lost stays invisible, longest for a gRPC push consumer. */
const LOST_RESPONSE_MS = 60_000
/** After an interruption, the proxy needs these times to find the master, and to register its producers there. */
const PROXY_ROUTE_MS = 3000
const PROXY_HEARTBEAT_MS = 30_000

/** Runs one case with its own topics, groups and clients, in the order that model.ts describes. */
export class Trial implements Owner {
  readonly id: number
  readonly names: Case
  readonly rows: Rows
  readonly topics: string[]
  readonly deliveries: model.Delivery[] = []
  private readonly scene: Scene
  private readonly prng: Prng
  private readonly groups: model.Group[]
  private readonly sends: model.Send[] = []
  private readonly readyMs: number[] = []
  private readonly errors: string[] = []
  private readonly processes: ClientProcess[] = []
  private readonly consumers: Consumer[] = []
  private readonly producer: Producer
  private readonly forwarders: Producer[] = []
  private readonly waiters = new Set<() => void>()
  private subjects: MessageObject[] = []
  private timestampMs = 0
  private shortTtlMs: number | undefined
  private isInDoubt = false

  constructor(scene: Scene, id: number, names: Case) {
    this.scene = scene
    this.id = id
    this.names = names
    this.rows = rowsOf(names)
    this.prng = new Prng(scene.plan.seed * 1000 + id)
    this.groups = model.groupsOf(names)
    this.topics = this.groups.map((_, stage) =>
      this.groups[stage - 1]?.end === 'dead-letter'
        ? `%DLQ%${this.nameOf('g', stage - 1)}`
        : this.nameOf('t', stage),
    )
    this.producer = this.newProducer(names.producer, this.settingsOf(0, this.rows.kind))
  }

  draw(bound: number): number {
    return this.prng.below(bound)
  }

  doubt(): void {
    this.isInDoubt = true
  }

  fail(error: unknown): void {
    this.errors.push(describeError(error))
  }

  async create(): Promise<void> {
    const { scene } = this
    for (const [stage, group] of this.groups.entries()) {
      const topic = this.topics[stage]!
      await scene.setTopic(topic, this.rows.topic.attributes)
      if (this.names.client === 'grpc') await scene.createGroup(this.nameOf('g', stage), group)
      if (group.consumer === 'pop') await scene.usePop(this.nameOf('g', stage), topic)
    }
  }

  /** Does everything that precedes the subjects. */
  async prepare(): Promise<void> {
    const { scene } = this
    this.subjects = await this.makeSubjects()
    await this.sendPlain('old')
    this.timestampMs = Math.floor(scene.nowMs / 1000 + 1) * 1000
    await scene.sleep(this.timestampMs - scene.nowMs + 10)
    await this.sendPlain('recent')
    const startsAll = this.rows.topic.shortTtlAfter !== 'first-group'
    for (const stage of startsAll ? this.groups.keys() : [0]) await this.startConsumer(stage)
    await scene.sleep(1000)
  }

  /** Sends the subjects and waits for their deliveries. `recovered` resolves after the interruption at `interruptMs`. */
  async run(interruptMs: number, recovered: Promise<void>): Promise<void> {
    const { names, scene } = this
    const isInterrupted = this.rows.interruption.event !== undefined
    await scene.sleep(interruptMs - LEADS_MS[this.draw(LEADS_MS.length)]! - scene.nowMs)
    // The consumers stop before the sends, stop just before the interruption, or keep running.
    const stop = isInterrupted ? (['early', 'late', 'never'] as const)[this.draw(3)]! : 'never'
    const stopped = stop === 'early' ? await this.stopConsumers() : []
    await this.sendPlain('decoy')
    await this.send(this.producer, 0, this.subjects, this.rows.kind)
    const expiring = this.applyShortTtl(recovered).catch((error: unknown) => this.fail(error))
    if (stop === 'late') {
      await scene.sleep(interruptMs - 200 - scene.nowMs)
      stopped.push(...(await this.stopConsumers()))
    }
    await recovered
    if (isInterrupted)
      this.readyMs.fill(scene.nowMs + (names.client === 'grpc' ? PROXY_ROUTE_MS : 0))
    for (const stage of stopped) await this.startConsumer(stage)
    await expiring
    // A delivery that the model only allows can make further ones necessary.
    const isComplete = (): boolean => model.isComplete(names, this.history)
    for (let round = 0; round < 2 && (round === 0 || !isComplete()); round++) {
      await this.until(isComplete)
      await scene.sleep(QUIET_MS)
    }
    for (const process of this.processes) process.kill()
  }

  violations(): string[] {
    return [...this.errors, ...model.violationsOf(this.names, this.history)]
  }

  private get history(): model.History {
    const { deliveries, readyMs, sends, shortTtlMs, topics } = this
    const { event } = this.rows.interruption
    const isOverloaded = this.scene.plan.overload !== undefined
    const allowsDuplicates =
      isOverloaded || event === 'failover' || (event === 'restart' && this.isInDoubt)
    const { client, producer } = this.names
    const slackMs = isOverloaded ? Infinity : SLACK_MS + (allowsDuplicates ? LOST_RESPONSE_MS : 0)
    const waitsForProxy = event !== undefined && (producer === 'grpc' || client === 'grpc')
    const checkBackMs = CHECK_BACK_MS + (waitsForProxy ? PROXY_HEARTBEAT_MS : 0)
    const limits = { allowsDuplicates, slackMs, checkBackMs, backoffMs: ORDERED_RETRY_MS }
    return { topics, sends, deliveries, readyMs, shortTtlMs, ...limits }
  }

  /** Only the last subject is padded. The search sends to a topic that nobody reads, and commits nothing. */
  private async makeSubjects(): Promise<MessageObject[]> {
    const { kind, size } = this.rows
    const make = (topic: string, bytes: number): MessageObject[] => {
      const all = this.objectsOf('subject', topic)
      return size.padded === undefined ? all : all.with(-1, pad(all.at(-1)!, size.padded, bytes))
    }
    if (size.padded === undefined) return make(this.topics[0]!, 0)
    const { messageMax, overload } = this.scene.plan
    // The search would take most of such a run.
    if (overload !== undefined) return make(this.topics[0]!, messageMax - BODY_OVERHEAD_MAX)
    const settings = { group: this.nameOf('s', 0), topic: SCRATCH_TOPIC }
    const prober = this.newProducer(this.names.producer, { ...settings, checkBack: 'rollback' })
    const probe = { ...kind, transaction: kind.transaction?.map(() => 'rollback' as const) }
    const max = size.padded === 'body' ? messageMax : PROPERTIES_MAX
    const largest = await largestAccepted(max, async (bytes) => {
      return (
        (await sendAs(prober, make(SCRATCH_TOPIC, bytes).slice(kind.isBatch ? 0 : -1), probe)) ===
        undefined
      )
    })
    this.note(`the largest accepted padding is ${largest} bytes`)
    return make(this.topics[0]!, largest)
  }

  private objectsOf(role: model.Message['role'], topic: string): MessageObject[] {
    const messages = model.messagesOf(this.names).filter((one) => one.role === role)
    const objects = messages.map((one) => objectOf(one, topic))
    // The constructor of Java's Message sets this.
    if (this.names.producer === 'java')
      for (const one of objects) one.properties.set('WAIT', 'true')
    return objects
  }

  private sendPlain(role: model.Message['role']): Promise<void> {
    return this.send(this.producer, 0, this.objectsOf(role, this.topics[0]!), {})
  }

  private async send(
    producer: Producer,
    stage: number,
    messages: readonly MessageObject[],
    kind: Kind,
  ): Promise<void> {
    for (const part of kind.isBatch === true ? [messages] : messages.map((one) => [one])) {
      const contents = part.map(contentOf)
      const startMs = this.scene.nowMs
      const refusal = await sendAs(producer, part, kind)
      for (const {
        properties: { WAIT: _, ...properties },
        ...rest
      } of contents) {
        const name = properties['name']!
        const content = { ...rest, properties }
        this.sends.push({ name, stage, startMs, endMs: this.scene.nowMs, content, refusal })
        this.note(`sent ${name} to stage ${stage}: ${refusal ?? 'accepted'}`)
      }
    }
  }

  private async handle(
    stage: number,
    message: MessageObject,
    reconsumeTimes: number,
  ): Promise<boolean> {
    const group = this.groups[stage]!
    const content = contentOf(message)
    const name = content.properties['name'] ?? content.body
    const { topic } = message
    const earlier = this.deliveries.filter((one) => one.name === name && one.stage === stage)
    this.deliveries.push({ name, stage, topic, reconsumeTimes, atMs: this.scene.nowMs, content })
    const action = model.actionOf(group, name, earlier.length)
    const shown = [...message.properties].map(([key, value]) => `${key}=${value.slice(0, 60)}`)
    this.note(
      `stage ${stage} will ${action} ${name} of ${topic}, count ${reconsumeTimes}: ${shown.join(' ')}`,
    )
    if (action === 'forward' || action === 'resend') {
      const to = action === 'resend' ? stage : stage + 1
      const options = group.forward ?? {}
      this.forwarders[stage] ??= this.newProducer(this.names.client, this.settingsOf(to, options))
      message.topic = this.topics[to]!
      await this.send(this.forwarders[stage], to, [message], options)
    }
    for (const wake of this.waiters) wake()
    return action !== 'fail'
  }

  private async applyShortTtl(recovered: Promise<void>): Promise<void> {
    const { deliveries, names, scene } = this
    const { attributes, shortTtlAfter } = this.rows.topic
    if (shortTtlAfter === undefined) return
    if (shortTtlAfter === 'first-delivery') {
      const due = model.expectedOf(names, this.history).filter((one) => one.isOptional !== true)
      await this.until(() => due.every(({ name }) => deliveries.some((one) => one.name === name)))
    } else {
      await this.until(() => model.isComplete(names, this.history, 0))
      await recovered
      // The proxy creates a dead letter only when the last retry is due.
      await scene.sleep(QUIET_MS)
    }
    const agesAnew = shortTtlAfter === 'first-delivery' && this.groups[0]!.usesFallback === true
    const ttl = { 'message.ttl': String((agesAnew ? FALLBACK_TTL_MS : SHORT_TTL_MS) / 1000) }
    await scene.setTopic(this.topics[0]!, { ...attributes, ...ttl })
    this.shortTtlMs = scene.nowMs
    this.note('the TTL is set')
    if (shortTtlAfter === 'first-delivery') return
    await scene.sleep(SHORT_TTL_MS)
    for (let stage = 1; stage < this.groups.length; stage++) await this.startConsumer(stage)
  }

  private async startConsumer(stage: number): Promise<void> {
    const { client } = this.names
    const process = this.newProcess()
    const settings = {
      ...this.groups[stage]!,
      group: this.nameOf('g', stage),
      topic: this.topics[stage]!,
      timestampMs: this.timestampMs,
      handle: (message: MessageObject, count: number) => this.handle(stage, message, count),
    }
    if (client === 'grpc') this.consumers[stage] = new GrpcConsumer(process, settings)
    else if (settings.consumer === 'pop') this.consumers[stage] = new PopConsumer(process, settings)
    else this.consumers[stage] = new PullingConsumer(process, client, settings)
    await this.consumers[stage].start()
    this.readyMs[stage] = this.scene.nowMs
    this.note(`stage ${stage} has started`)
  }

  /** Returns the stages whose consumers have stopped. */
  private async stopConsumers(): Promise<number[]> {
    const stages = [...this.consumers.keys()].filter((at) => 'shutDown' in this.consumers[at]!)
    // A consumer that never finishes its message must not hold up the run.
    const stopping = Promise.all(stages.map(async (stage) => this.consumers[stage]!.shutDown!()))
    await Promise.race([stopping, this.scene.sleep(QUIET_MS)])
    this.note(`the stages [${stages.join()}] have stopped`)
    return stages
  }

  /** A forwarder may belong to the producer group of the original, unless either uses transactions in its own way. */
  private settingsOf(stage: number, { transaction }: Kind): ProducerSettings {
    const sharesGroup = transaction === undefined && this.draw(2) === 0
    const last = transaction?.at(-1)
    return {
      group: this.nameOf('p', sharesGroup ? 0 : stage),
      topic: this.topics[stage]!,
      checkBack: last === 'unknown' ? 'commit' : last,
    }
  }

  private newProducer(client: Client, settings: ProducerSettings): Producer {
    const process = this.newProcess()
    return client === 'grpc'
      ? new GrpcProducer(process, settings)
      : new RemotingProducer(process, client, settings)
  }

  private newProcess(): ClientProcess {
    const address = `10.1.${this.id}.${this.processes.length + 1}`
    this.processes.push(new ClientProcess(this.scene, address, this))
    return this.processes.at(-1)!
  }

  /** Waits until a delivery makes the condition true. After WAIT_MAX_MS, the model reports what is missing. */
  private until(isSo: () => boolean): Promise<void> {
    return new Promise((resolve) => {
      const timer = this.scene.cluster.world.clock.after(WAIT_MAX_MS, resolve)
      const wake = (): void => {
        if (!isSo()) return
        this.waiters.delete(wake)
        timer.cancel()
        resolve()
      }
      this.waiters.add(wake)
      wake()
    })
  }

  private nameOf(prefix: string, stage: number): string {
    return `${prefix}${String(this.id).padStart(3, '0')}-${stage}`
  }

  private note(text: string): void {
    this.scene.cluster.trace.add(`case-${this.id}`, text)
  }
}

/** Sends one message or batch as often as the kind says. Resolves to the first error. */
async function sendAs(
  producer: Producer,
  messages: readonly MessageObject[],
  { delay, isOrdered, isRepeated, transaction }: Kind,
): Promise<string | undefined> {
  for (const decision of transaction ??
    Array.from({ length: isRepeated === true ? 2 : 1 }, () => undefined)) {
    const refusal = await producer.send(messages, { decision, delay, isOrdered })
    if (refusal !== undefined) return refusal
  }
  return undefined
}

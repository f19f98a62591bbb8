// Applications on default settings that send and consume every kind of message. Each has its own user, topics and groups.
import { deepEqual, ok } from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Admin } from 'apogee'
import { keysOf } from '../../../access/operator.ts'
import { startSdkProcess } from '../../../grpc/sdks.ts'
import { rocketmqVersions } from '../../../harness/builds.ts'
import {
  ClientProgram,
  type CommandArguments,
  requestTimeout,
} from '../../../harness/client-program.ts'
import { startJavaClient } from '../../../harness/java-client.ts'
import type { BrokerConf } from '../../../harness/target.ts'
import { until } from '../../../harness/until.ts'
import type { ClientAddresses } from './client-addresses.ts'
import { WAIT_MS } from './data-center.ts'

export const QUEUES = 2
const SEND_INTERVAL_MS = 700
const DELAY_MS = 8000

export const APPLICATION_CONF: BrokerConf = {
  autoCreateTopicEnable: false,
  enableMixedMessageType: true,
  messageDelayLevel: `${DELAY_MS / 1000}s `.repeat(18).trim(),
  transactionCheckInterval: 3000,
  // Checks are ten times as frequent as usual, and also count while the producer has not moved yet.
  transactionCheckMax: 300,
}

/** Each stream sends one message at a time, with the ID `APPLICATION:STREAM:SEQUENCE` as its key and body. */
const STREAMS: Readonly<Record<string, () => CommandArguments>> = {
  plain: () => ({}),
  'ordered-a': () => ({ shardingKey: 'a' }),
  'ordered-b': () => ({ shardingKey: 'b' }),
  'ordered-c': () => ({ shardingKey: 'c' }),
  level: () => ({ delayLevel: 1 }),
  timer: () => ({ deliverAtMs: Date.now() + DELAY_MS }),
  retried: () => ({}),
  commit: () => ({ decisions: 'commit', '0.property.outcome': 'commit' }),
  checked: () => ({ decisions: 'unknown', '0.property.outcome': 'commit' }),
  rollback: () => ({ decisions: 'rollback', '0.property.outcome': 'rollback' }),
}
const WAITING_STREAMS = new Set(['level', 'timer', 'retried', 'checked'])

const streamOf = (id: string): string => id.split(':')[1]!
const isOrdered = (name: string): boolean => name.includes('ordered')

export class Application {
  readonly name: string
  /** Each has a consumer group of the same name. */
  readonly topics: readonly [plain: string, ordered: string]
  /** The wall time of each acknowledgment, without the rolled-back messages. */
  readonly acknowledged: Map<string, number> = new Map()
  /** The wall times of each message's successful deliveries, in the order of the first ones. */
  readonly consumed: Map<string, number[]> = new Map()
  private readonly driver: ClientProgram
  private readonly address: CommandArguments
  private readonly streams: readonly string[]
  private senders: Promise<void>[] = []
  private isStopped = false
  private lastError = 'none'

  constructor(name: string, driver: ClientProgram, address: CommandArguments) {
    this.name = name
    this.topics = [name, `${name}-ordered`]
    this.driver = driver
    this.address = address
    this.streams = Object.keys(STREAMS).filter((stream) => !this.isGrpc || stream !== 'level')
    driver.onLine((line) => this.onDelivery(line))
  }

  async createResources(admin: Admin): Promise<void> {
    const password = keysOf(this.name).secretKey
    const rules = [
      { resource: `Topic:${this.name}*`, actions: ['Pub', 'Sub'] },
      { resource: `Group:${this.name}*`, actions: ['Sub'] },
    ] as const
    await admin.access.grant(this.name, { rules }, { password })
    for (const topic of this.topics) {
      await admin.topics.create(topic, {
        queues: QUEUES,
        type: isOrdered(topic) ? 'fifo' : 'mixed',
      })
      await admin.groups.create(topic, {
        consumeMessageOrderly: isOrdered(topic),
        groupRetryPolicy: {
          type: 'CUSTOMIZED',
          customizedRetryPolicy: { next: [DELAY_MS] },
          exponentialRetryPolicy: null,
        },
      })
    }
    // Otherwise a Java consumer would find it only with its second route refresh.
    if (!this.isGrpc) await admin.topics.create(`%RETRY%${this.name}`, { queues: 1 })
  }

  async start(): Promise<void> {
    for (const topic of this.topics) {
      const consumer = isOrdered(topic) ? 'ordered' : 'push'
      const filter = { type: 'TAG', expression: '*' }
      await this.run('subscribe', {
        topic,
        group: topic,
        instance: topic,
        consumer,
        from: 'first',
        ...filter,
      })
    }
    if (this.isGrpc) await this.run('start-publisher', { topics: this.topics.join() })
    this.senders = this.streams.map((stream) => this.keepSending(stream))
  }

  /** Waits until every stream has a message that was sent from now on, and consumed. */
  async roundTrip(): Promise<void> {
    const from = this.acknowledged.size
    await this.untilNone('every kind of message arrives', () => {
      const arrived = [...this.acknowledged.keys()]
        .slice(from)
        .filter((id) => this.consumed.has(id))
      const streams = new Set(arrived.map(streamOf))
      return this.streams.filter((stream) => stream !== 'rollback' && !streams.has(stream))
    })
  }

  /** Waits until the messages that are acknowledged by now have been consumed. */
  async drained(exempt: ReadonlySet<string> = new Set()): Promise<void> {
    const ids = [...this.acknowledged.keys()].filter((id) => !exempt.has(id))
    await this.untilNone('every acknowledged message is consumed', () =>
      ids.filter((id) => !this.consumed.has(id)),
    )
  }

  async stopSending(): Promise<void> {
    this.isStopped = true
    await Promise.all(this.senders)
  }

  /** Checks that each key's messages first arrived in order, and that no rolled-back message arrived. */
  assertDeliveries(): void {
    const streams = Map.groupBy(this.consumed.keys(), streamOf)
    deepEqual(streams.get('rollback') ?? [], [])
    for (const stream of this.streams.filter(isOrdered)) {
      const numbers = streams.get(stream)!.map((id) => Number(id.split(':')[2]))
      deepEqual(
        numbers,
        numbers.toSorted((x, y) => x - y),
        `${this.name}:${stream} is reordered: ${numbers.join()}`,
      )
    }
  }

  /** Checks that each kind of message that can wait had one acknowledged before this time, and consumed after it. */
  assertWaitedAt(atMs: number): void {
    const waited = [...this.acknowledged].filter(
      ([id, ms]) => ms < atMs && this.consumed.get(id)![0]! > atMs,
    )
    for (const stream of this.streams.filter((one) => WAITING_STREAMS.has(one)))
      ok(
        waited.some(([id]) => streamOf(id) === stream),
        `no message of ${this.name}:${stream} was waiting`,
      )
  }

  private get isGrpc(): boolean {
    return 'endpoints' in this.address
  }

  private async untilNone(what: string, missing: () => string[]): Promise<void> {
    const state = (): string =>
      `missing: ${missing().join(' ')}; last client error: ${this.lastError}`
    await until(`${this.name}: ${what}`, WAIT_MS, () => missing().length === 0, { state })
  }

  private async run(command: string, args: CommandArguments): Promise<void> {
    const { address, name } = this
    await this.driver.run(command, {
      ...address,
      ...keysOf(name),
      publisher: name,
      instance: `${name}-producer`,
      ...args,
    })
  }

  /** Repeats a failed send, as an application must to keep the order. */
  private async keepSending(stream: string): Promise<void> {
    const topic = this.topics[isOrdered(stream) ? 1 : 0]
    for (let sequence = 0; !this.isStopped; await sleep(SEND_INTERVAL_MS)) {
      const id = `${this.name}:${stream}:${sequence}`
      try {
        await this.run('publish', {
          topic,
          '0.tag': 't',
          '0.keys': id,
          '0.body': id,
          ...STREAMS[stream]!(),
        })
        if (stream !== 'rollback') this.acknowledged.set(id, Date.now())
        sequence++
      } catch (error) {
        this.lastError = (error as Error).message
      }
    }
  }

  private onDelivery(line: string): void {
    if (!line.startsWith('{"delivery"')) return
    const {
      delivery,
      keys: id,
      reconsumeTimes,
    } = JSON.parse(line) as { delivery: number; keys: string; reconsumeTimes: number }
    if (!id.startsWith(`${this.name}:`)) return
    const fails = streamOf(id) === 'retried' && reconsumeTimes === 0
    if (!fails) this.consumed.set(id, [...(this.consumed.get(id) ?? []), Date.now()])
    this.run('settle', { delivery, outcome: fails ? 'fail' : 'acknowledge' }).catch(
      (error: Error) => {
        this.lastError = error.message
      },
    )
  }
}

/** Returns a Java application for each of the two addresses, and one with the gRPC SDK. They have not started yet. */
export async function placeApplications(
  dir: string,
  addresses: ClientAddresses,
  stack: AsyncDisposableStack,
): Promise<Application[]> {
  const { requestTimeoutMs } = requestTimeout
  const timeout = requestTimeoutMs === undefined ? {} : { sendTimeoutMs: requestTimeoutMs }
  const java = await startJavaClient({
    version: rocketmqVersions.current,
    namesrvAddr: '',
    dir,
    inside: ['env', `JAVA_TOOL_OPTIONS=-Djdk.net.hosts.file=${addresses.hostsFile}`],
    args: { defaults: true, tls: true, ...timeout },
  })
  stack.defer(() => java.kill())
  const grpc = new ClientProgram(await startSdkProcess('java', dir), requestTimeout)
  stack.defer(() => grpc.kill())
  const applications = [
    new Application('direct', java, { namesrv: addresses.namesrv }),
    new Application('proxied', java, { namesrv: addresses.proxy }),
    new Application('grpc', grpc, { endpoints: addresses.proxy }),
  ]
  for (const application of applications) stack.defer(() => application.stopSending())
  return applications
}

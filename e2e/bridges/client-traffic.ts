// Runs producers and consumers of all clients while servers come and go, and counts their messages.
import { setTimeout as sleep } from 'node:timers/promises'
import { judgeDeliveries, unsureBodies, type Verdict } from '../client/group-judge.ts'
import type { Delivery } from '../client/group-members.ts'
import { rocketmqVersions } from '../harness/builds.ts'
import type { ClientProgram, SentMessage } from '../harness/client-program.ts'
import { startJavaClient } from '../harness/java-client.ts'
import { startApogeeClient, startGoClient } from '../harness/other-clients.ts'
import { requireSendOk, Traffic } from '../harness/traffic.ts'
import { until } from '../harness/until.ts'

export const clientKinds = ['apogee', 'java', 'java4', 'go'] as const
export type ClientKind = (typeof clientKinds)[number]

interface Place {
  namesrvAddr: string
  /** The address of a broker. Only the Go client needs one, and only to create topics, which these tests do not do. */
  brokerAddr: string
  dir: string
}

async function startClient(kind: ClientKind, place: Place): Promise<ClientProgram> {
  const { namesrvAddr, brokerAddr, dir } = place
  switch (kind) {
    case 'apogee':
      return await startApogeeClient(namesrvAddr, dir)
    case 'java':
      return await startJavaClient({ version: rocketmqVersions.current, namesrvAddr, dir })
    case 'java4':
      return await startJavaClient({ version: rocketmqVersions.last4, namesrvAddr, dir })
    case 'go':
      return await startGoClient(namesrvAddr, brokerAddr, dir)
  }
}

const PAUSE_MS = 20
const JUDGE_EVERY_MS = 300
const DRAIN_MS = 40_000
const WRITES_MS = 40_000

/** A client in its own process: a producer, and a consumer for each group. */
class Client {
  readonly kind: ClientKind
  readonly program: ClientProgram
  readonly traffic: Traffic<SentMessage> = new Traffic()
  readonly sent: readonly SentMessage[] = this.traffic.acknowledged
  /**
   * The messages that each group has received. The Go client is asked for them at the end; the others report each
   * message at once.
   */
  readonly deliveries: Map<string, Delivery[]> = new Map()

  constructor(kind: ClientKind, program: ClientProgram) {
    this.kind = kind
    this.program = program
    program.onLine((line) => {
      if (!line.startsWith('{"got"')) return
      const got = JSON.parse(line) as Omit<Delivery, 'member' | 'queue'> & GotLine
      const { queueOffset, body, at } = got
      const queue = `${got.broker}:${got.queueId}`
      this.deliveries.get(got.got)?.push({ member: got.got, queue, queueOffset, body, at })
    })
  }

  startSending(topic: string): void {
    const send = async (id: number): Promise<SentMessage> => {
      const prefix = `${this.kind}-${id}`
      return requireSendOk((await this.program.run('send', { topic, count: 1, prefix })).sent[0])
    }
    this.traffic.start(send, { pauseMs: PAUSE_MS })
  }

  async end(): Promise<void> {
    await Promise.all([this.traffic.stop(), this.program.kill()])
  }

  async consume(topic: string, group: string): Promise<void> {
    const name = `${this.kind}-${group}`
    this.deliveries.set(name, [])
    const own = { name, instance: name, group: name, stream: true, from: 'FIRST' }
    await this.program.run('start-consumer', { ...own, topic })
  }

  async refresh(): Promise<void> {
    if (this.kind !== 'go') return
    for (const name of this.deliveries.keys()) {
      const { received } = await this.program.run('await-consumer', { name, settleMs: 0 })
      const all = received.map(({ queueId, queueOffset, body, receivedAt: at }) => {
        return { member: name, queue: String(queueId), queueOffset, body, at }
      })
      this.deliveries.set(name, all)
    }
  }
}

interface GotLine {
  got: string
  broker: string
  queueId: number
}

/** All clients of a test, with the messages that brokers have acknowledged to them. */
export class ClientTraffic {
  readonly clients: readonly Client[]
  private readonly topic: string

  private constructor(topic: string, clients: readonly Client[]) {
    this.topic = topic
    this.clients = clients
  }

  static async start(
    kinds: readonly ClientKind[],
    topic: string,
    place: Place,
  ): Promise<ClientTraffic> {
    const start = async (kind: ClientKind): Promise<Client> =>
      new Client(kind, await startClient(kind, place))
    return new ClientTraffic(topic, await Promise.all(kinds.map(start)))
  }

  startSending(): void {
    for (const client of this.clients) client.startSending(this.topic)
  }

  async stopSending(): Promise<void> {
    await Promise.all(this.clients.map((client) => client.traffic.stop()))
  }

  /** Starts a consumer for each client, in a group of its own, so that each client receives all messages. */
  async consume(group: string): Promise<void> {
    await Promise.all(this.clients.map((client) => client.consume(this.topic, group)))
  }

  get sent(): SentMessage[] {
    return this.clients.flatMap(({ sent }) => sent)
  }

  get failed(): string[] {
    return this.clients.flatMap(({ kind, traffic }) =>
      traffic.failures.map(({ id, reason }) => `${kind}-${id}-0: ${reason}`),
    )
  }

  /** Returns how many messages a broker has acknowledged to each of these clients so far. */
  acknowledgedBy(brokerName: string, kinds: readonly ClientKind[] = clientKinds): number[] {
    return this.clients
      .filter(({ kind }) => kinds.includes(kind))
      .map(({ sent }) => sent.filter((one) => one.brokerName === brokerName).length)
  }

  /** Waits until a broker has acknowledged another message to each of these clients. */
  async waitForWrites(
    brokerName: string,
    kinds: readonly ClientKind[] = clientKinds,
  ): Promise<void> {
    const before = this.acknowledgedBy(brokerName, kinds)
    await until(`all clients send to ${brokerName}`, WRITES_MS, () =>
      this.acknowledgedBy(brokerName, kinds).every((count, at) => count > (before[at] ?? 0)),
    )
  }

  /** Compares the messages in `sent`, by default all, with those that each group has received. */
  verdicts(sent: readonly SentMessage[] = this.sent): Map<string, Verdict> {
    const unsure = unsureBodies(this.failed)
    const all = this.clients.flatMap(({ deliveries }) => [...deliveries])
    return new Map(
      all.map(([group, deliveries]) => [group, judgeDeliveries(sent, unsure, deliveries)]),
    )
  }

  /**
   * Waits until all groups have received these messages. Returns what is missing or was never sent, and the time that
   * it took.
   */
  async waitUntilDrained(
    groups: RegExp,
    sent: readonly SentMessage[] = this.sent,
    limitMs: number = DRAIN_MS,
  ): Promise<{ problems: string[]; repeated: number; tookMs: number }> {
    const startedMs = performance.now()
    for (;;) {
      await Promise.all(this.clients.map((client) => client.refresh()))
      const verdicts = [...this.verdicts(sent)].filter(([group]) => groups.test(group))
      const problems = verdicts.flatMap(([group, { lost }]) =>
        lost.map((body) => `${group} lacks ${body}`),
      )
      const tookMs = Math.round(performance.now() - startedMs)
      if (problems.length === 0 || tookMs > limitMs) {
        const repeated = verdicts.reduce((sum, [, verdict]) => sum + verdict.repeated, 0)
        return { problems: problems.slice(0, 20), repeated, tookMs }
      }
      await sleep(JUDGE_EVERY_MS)
    }
  }

  async end(): Promise<void> {
    await Promise.all(this.clients.map((client) => client.end()))
  }
}

import { type Prng, silentLogger } from '@apogee/base'
import { Breach } from '@apogee/base/testing/breach'
import {
  BROKER_PORT,
  messagesOf,
  pullRequest,
  sendResultOf,
  TopicRequests,
} from '@apogee/broker/testing'
import { sleep } from '@apogee/env'
import { ResponseCode } from '@apogee/protocol'
import { type ClientRequest, RemotingClient, type Response } from '@apogee/remoting'
import type { Cluster } from '../cluster.ts'

const WAIT_MAX_MS = 180_000
const HALF = { TRAN_MSG: 'true' }

/** Sends to its own topic until each request succeeds, and repeats sends as if their responses had been lost. */
export class RepeatingProducer {
  private readonly cluster: Cluster
  private readonly prng: Prng
  private readonly client: RemotingClient
  readonly requests: TopicRequests
  private readonly recreatesTopic: boolean
  private firstOffset: number
  private sent: { request: ClientRequest; result: string }[] = []
  /** How often each body must be stored; null: at least once, because a crash can repeat a deferred delivery. */
  private readonly expected = new Map<string, number | null>()
  private count = 0

  constructor(cluster: Cluster, place: number, prng: Prng) {
    const env = cluster.world.host(`10.0.2.${place}`).boot()
    this.cluster = cluster
    this.prng = prng
    this.client = new RemotingClient({}, { env, log: silentLogger })
    this.requests = new TopicRequests(`topic${place}`)
    this.recreatesTopic = place === 3
    this.firstOffset = cluster.aging?.queueOffset ?? 0
  }

  async createTopic(): Promise<void> {
    await this.ask(this.requests.configure('+dedup.window=3600,+dedup.key=order'))
  }

  async step(): Promise<void> {
    const { prng, requests } = this
    if (this.recreatesTopic && prng.chance(0.05)) {
      await this.ask(requests.delete())
      await this.createTopic()
      this.firstOffset = 0
      this.sent = []
      this.expected.clear()
      this.count = 0
    }
    await this.sendNew(`${requests.topic}-${this.count++}`)
    await this.repeat(prng.below(this.sent.length))
  }

  /** Repeats every send once more, and compares the topic with what was acknowledged. Returns its message count. */
  async judge(): Promise<number> {
    const { clock } = this.cluster.world
    for (const index of this.sent.keys()) await this.repeat(index)
    const bodies: string[] = []
    const countOf = (body: string): number => bodies.filter((one) => one === body).length
    for (const endMs = clock.monotonicMs() + WAIT_MAX_MS; ; ) {
      const pull = pullRequest({
        topic: this.requests.topic,
        queueOffset: this.firstOffset + bodies.length,
      })
      const messages = messagesOf(await this.ask(pull, ResponseCode.PULL_NOT_FOUND))
      bodies.push(...messages.map(({ body }) => Buffer.from(body).toString()))
      if (messages.length > 0) continue
      const twice = [...this.expected].find(([body, count]) => countOf(body) > (count ?? Infinity))
      if (twice !== undefined) throw new Breach(`twice: ${twice[0]}`)
      const lost = [...this.expected].find(([body, count]) => countOf(body) < (count ?? 1))
      if (lost === undefined) return bodies.length
      if (clock.monotonicMs() > endMs) throw new Breach(`lost: ${lost[0]}`)
      await sleep(clock, 1000)
    }
  }

  private async sendNew(id: string): Promise<unknown> {
    const { expected, prng, requests } = this
    expected.set(id, null)
    switch (this.count % 6) {
      case 0:
        expected.set(id, 1).set(`${id}b`, 1)
        return this.send(requests.batch(id, `${id}b`))
      case 1:
        expected.set(id, 3)
        await this.send(requests.send(id))
        await this.send(requests.send(id, { TAGS: 'other' }))
        return this.send(requests.send(id, {}, id, { flag: 1 }))
      case 2:
        expected.set(id, 1).set(`${id}b`, 0)
        await this.send(requests.send(id, { order: id }))
        return this.send(requests.send(`${id}b`, { order: id }))
      case 3:
        return this.send(requests.send(id, { DELAY: '1' }))
      case 4: {
        const timer = requests.send(id, { TIMER_DELAY_MS: '2000' })
        if (prng.chance(0.5))
          await this.ask(requests.recall(await this.ask(timer)), ResponseCode.ILLEGAL_OPERATION)
        return this.send(timer)
      }
      default:
        expected.set(id, 1)
        return this.sendTransaction(requests.send(id, HALF))
    }
  }

  /** A rollback is a one-way request, so it can arrive after the next attempt. */
  private async sendTransaction(half: ClientRequest): Promise<void> {
    const { prng, requests } = this
    const rollback = prng.chance(0.5) ? requests.end(await this.ask(half), 'ROLLBACK') : null
    const isLate = prng.chance(0.5)
    if (rollback !== null && !isLate) await this.ask(rollback)
    const attempts = await Promise.all([this.ask(half), this.ask(half)])
    if (rollback !== null && isLate) await this.ask(rollback)
    await Promise.all(attempts.map((one) => this.ask(requests.end(one, 'COMMIT'))))
  }

  /** Sends two attempts at once, so that the second finds its original unconfirmed. */
  private async send(request: ClientRequest): Promise<Response> {
    const attempt = async (): Promise<Response> => this.checkDurable(await this.ask(request))
    const [first, second] = await Promise.all([attempt(), attempt()])
    this.sent.push({ request, result: sendResultOf(first) })
    checkResult(second, sendResultOf(first))
    return first
  }

  private async repeat(index: number): Promise<void> {
    const { request, result } = this.sent[index]!
    checkResult(await this.ask(request), result)
  }

  private checkDurable(response: Response): Response {
    const { brokers, votersMin } = this.cluster
    const offset = Number.parseInt(response.fields.get('msgId')!.slice(-16), 16)
    const ends = brokers.map(({ broker }) => broker?.services?.store.maxPhysicalOffset ?? Infinity)
    if (ends.filter((end) => end > offset).length > votersMin / 2) return response
    throw new Breach(`early: ${offset} was acknowledged while the logs ended at ${ends.join()}`)
  }

  private async ask(request: ClientRequest, alsoAccepted = 0): Promise<Response> {
    const { cluster, prng } = this
    const { clock } = cluster.world
    let response: Response | null = null
    for (const endMs = clock.monotonicMs() + WAIT_MAX_MS; clock.monotonicMs() < endMs; ) {
      const { masters } = cluster
      const { address } = masters[prng.below(masters.length || 1)] ?? cluster.brokers[0]!
      // A long timeout keeps an abandoned request from arriving after a later rollback or deletion.
      response = await this.client
        .invoke(`${address}:${BROKER_PORT}`, request, 30_000)
        .catch(() => null)
      if (response?.code === 0 || response?.code === alsoAccepted) return response
      await sleep(clock, prng.below(60))
    }
    throw new Breach(`stuck: request ${request.code}: ${response?.code} ${response?.remark}`)
  }
}

function checkResult(response: Response, first: string): void {
  const result = sendResultOf(response)
  if (result !== first) throw new Breach(`twice: first ${first}, then ${result}`)
}

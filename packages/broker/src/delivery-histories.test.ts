import { deepEqual, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { javaHash, Prng } from '@apogee/base'
import { seeds } from '@apogee/base/testing'
import {
  DeleteTopicRequestHeader,
  encodeHeader,
  HeartbeatData,
  PullMessageRequestHeader,
  RequestCode,
  ResponseCode,
} from '@apogee/protocol'
import type { RemotingClient, Response } from '@apogee/remoting'
import { BrokerWorld } from './testing/broker-world.ts'
import { pullHeader, textsOf } from './testing/requests.ts'

// Random histories of one broker with SYNC_FLUSH and one group that always reads: the process is killed, the machine
// loses power, clocks jump on either side, the key index cannot be read, the topic is deleted and made again under
// traffic, the subscription changes while a pull waits. Every message that was acknowledged and that the group wanted
// from then on arrives.

const SEEDS = seeds({ quick: 4, long: 20 })
const STEPS = 30
const TOPIC = 'orders'
const GROUP = 'g'
const TAGS = ['a', 'b', 'c']
const SUSPEND_MS = 3000
const MINUTE_MS = 60_000
const YEAR_MS = 365 * 24 * 60 * MINUTE_MS
/** The first delay level is one second. */
const DELAYED = ['DELAY', '1'] as [string, string]

interface Sent {
  readonly body: string
  readonly tag: string
  /** The group no longer wanted it at some time since, or the topic was deleted. */
  isExcused: boolean
}

class History {
  private readonly world: BrokerWorld
  private readonly prng: Prng
  private readonly producer: RemotingClient
  private readonly consumer: RemotingClient
  private readonly acknowledged: Sent[] = []
  private readonly received = new Set<string>()
  private wanted: readonly string[] = TAGS
  private offset = 0
  private isPulling = false
  private isUp = false
  private count = 0
  /** How far the consumer's clock is off. */
  private clientSkewMs = 0

  constructor(seed: number) {
    this.prng = new Prng(seed)
    this.world = new BrokerWorld(seed, { flushDiskType: 'SYNC_FLUSH' })
    this.producer = this.world.client('10.0.0.2')
    this.consumer = this.world.client('10.0.0.3')
  }

  async run(): Promise<number> {
    await this.boot()
    for (let step = 0; step < STEPS; step++) {
      await this.send(1 + this.prng.below(6))
      await this.event()
      await this.pass(this.prng.below(400))
    }
    this.world.host.disk.faults.clear()
    await this.pass(12_000)
    const missing = this.acknowledged.filter(
      ({ body, isExcused }) => !isExcused && !this.received.has(body),
    )
    deepEqual(
      missing.map(({ body, tag }) => `${body} ${tag}`),
      [],
    )
    await this.world.stop()
    return this.acknowledged.filter(({ isExcused }) => !isExcused).length
  }

  private async boot(): Promise<void> {
    await this.world.start()
    this.isUp = true
    await this.subscribe(this.wanted)
  }

  /** Time passes, and the group reads all the while. */
  private async pass(ms: number): Promise<void> {
    const { clock } = this.world.world
    const endMs = clock.monotonicMs() + ms
    while (clock.monotonicMs() < endMs) {
      this.pull()
      await this.world.pass(20)
    }
  }

  private async subscribe(tags: readonly string[]): Promise<void> {
    this.wanted = tags
    for (const sent of this.acknowledged) {
      if (!tags.includes(sent.tag) && !this.received.has(sent.body)) sent.isExcused = true
    }
    const subscription = {
      classFilterMode: false,
      topic: TOPIC,
      subString: tags.join(' || '),
      tagsSet: [...tags],
      codeSet: tags.map((tag) => javaHash(tag)),
      subVersion: this.world.world.clock.wallMs() + this.clientSkewMs,
      expressionType: 'TAG',
    }
    const group = {
      groupName: GROUP,
      consumeType: 'CONSUME_PASSIVELY',
      messageModel: 'CLUSTERING',
      consumeFromWhere: 'CONSUME_FROM_FIRST_OFFSET',
      unitMode: false,
      subscriptionDataSet: [subscription],
    }
    await this.world.callBody(this.consumer, RequestCode.HEART_BEAT, HeartbeatData, {
      clientID: 'c',
      heartbeatFingerprint: 0,
      withoutSub: false,
      producerDataSet: [],
      consumerDataSet: [group],
    } as never)
  }

  /** One pull is always under way; it is answered when there is something, or after a while. */
  private pull(): void {
    if (this.isPulling || !this.isUp) return
    this.isPulling = true
    const header = pullHeader({
      topic: TOPIC,
      consumerGroup: GROUP,
      queueOffset: this.offset,
      sysFlag: 2,
      suspendTimeoutMillis: SUSPEND_MS,
    })
    const fields = encodeHeader(PullMessageRequestHeader, header)
    const request = { code: RequestCode.PULL_MESSAGE, fields }
    this.consumer.invoke(this.world.address, request, 2 * SUSPEND_MS).then(
      (answer) => this.pulled(answer),
      () => {
        this.isPulling = false
      },
    )
  }

  private pulled(answer: Response): void {
    this.isPulling = false
    const next = answer.fields.get('nextBeginOffset')
    if (next === undefined) return
    if (answer.code === ResponseCode.SUCCESS) {
      for (const text of textsOf(answer)) this.received.add(text)
    }
    this.offset = Number(next)
  }

  private async send(count: number): Promise<void> {
    for (let i = 0; i < count; i++) {
      const tag = TAGS[this.prng.below(TAGS.length)]!
      const body = `m${this.count++}`
      const properties: [string, string][] = [
        ['TAGS', tag],
        ['KEYS', body],
      ]
      if (this.prng.below(5) === 0) properties.push(DELAYED)
      const { code } = await this.world.send(this.producer, TOPIC, body, { properties })
      if (code !== ResponseCode.SUCCESS) continue
      this.acknowledged.push({ body, tag, isExcused: !this.wanted.includes(tag) })
    }
  }

  private async event(): Promise<void> {
    const { host } = this.world
    const { prng } = this
    const sign = prng.below(2) === 0 ? 1 : -1
    const jumpMs = sign * (prng.below(2) === 0 ? MINUTE_MS : YEAR_MS)
    switch (prng.below(9)) {
      case 0:
      case 1:
        await this.end(prng.below(2) === 0)
        break
      case 2:
        host.jumpWall(jumpMs)
        break
      case 3:
        this.clientSkewMs += jumpMs
        break
      case 4:
        host.disk.faults.clear()
        if (prng.below(2) === 0) {
          const isIndex = ({ kind, path }: { kind: string; path: string }): boolean =>
            kind === 'read' && path.includes('/index/')
          host.disk.faults.failWhen(isIndex, { code: 'EIO' })
        }
        break
      case 5:
        await this.deleteTopic()
        break
      case 6:
      case 7: {
        const tags = TAGS.filter(() => prng.below(3) > 0)
        await this.subscribe(tags.length === 0 ? TAGS : tags)
        break
      }
      default:
    }
  }

  private async end(power: boolean): Promise<void> {
    this.isUp = false
    if (power) this.world.host.cutPower({ damage: 0 })
    else this.world.host.kill()
    for (const client of [this.producer, this.consumer]) {
      client.peek(this.world.address)?.abort('the broker is gone')
    }
    await this.world.pass(50)
    await this.boot()
  }

  /** The next send makes it again. What the old one held and nobody has read is gone. */
  private async deleteTopic(): Promise<void> {
    const header = { topic: TOPIC }
    const code = RequestCode.DELETE_TOPIC_IN_BROKER
    await this.world.call(this.producer, code, DeleteTopicRequestHeader, header)
    for (const sent of this.acknowledged) sent.isExcused ||= !this.received.has(sent.body)
  }
}

test('a group gets every message that it wants, whatever happens to its broker [full]', async () => {
  let judged = 0
  await SEEDS.each(async (seed) => {
    judged += await new History(seed).run()
  })
  if (SEEDS.isReplay) return
  ok(judged > 15 * SEEDS.count, `${judged} messages judged`)
})

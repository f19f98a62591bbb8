import type { Producer } from '@apogee/client'
import { sleep } from '@apogee/env'
import type { SimHost } from '@apogee/env/sim'
import { RequestCode } from '@apogee/protocol'
import { startClient } from '../clients.ts'
import { consumerHost } from '../cluster.ts'
import { nameOf, TOPIC } from '../names.ts'
import { type EntryPoint, JavaClient } from './java-client.ts'
import { JavaConsumer } from './java-consumer.ts'
import { type Client, type Ledger, queueName } from './ledger.ts'
import type { Topology } from './topology.ts'

const PAUSE_MAX_MS = 1200
const KEYS = 5
const PRODUCER_HOSTS = { java: '10.0.2.1', apogee: '10.0.2.2' }
const BODY_BYTES = 600

/** The producers and consumers of a run, each in its own process. */
export class Applications {
  readonly java: JavaClient
  readonly consumerHosts: readonly SimHost[]
  isProducing = true
  /** The rule that a send violates if it begins now and fails; null when sends may fail. */
  sendRule: string | null = null
  /** Whether Apogee's producer uses sharding keys, which tie a message to one master. */
  usesKeys = true
  private readonly producer: Promise<Producer>
  private readonly cluster: Topology
  private readonly ledger: Ledger
  private count = 0

  constructor(cluster: Topology, ledger: Ledger) {
    const { entryPoints, world } = cluster
    this.cluster = cluster
    this.ledger = ledger
    this.consumerHosts = [0, 1].map((place) => world.host(consumerHost(place)))
    const beat = { clientID: 'java-producer', producerDataSet: [{ groupName: 'p' }] }
    const heartbeat = { code: RequestCode.HEART_BEAT, body: Buffer.from(JSON.stringify(beat)) }
    this.java = new JavaClient(
      world.host(PRODUCER_HOSTS.java).boot(),
      this.entryPoint(0),
      heartbeat,
    )
    const { mq } = startClient(cluster, PRODUCER_HOSTS.apogee, entryPoints)
    // Each message of a list needs its own frame.
    this.producer = mq.producer({ maxBatchSize: 2 * BODY_BYTES })
  }

  async startConsumers(mode: 'pull' | 'pop'): Promise<void> {
    const { cluster, ledger } = this
    void new JavaConsumer(this.consumerHosts[0]!.boot(), this.entryPoint(1), ledger).run()
    const { mq } = startClient(cluster, consumerHost(1), cluster.entryPoints)
    const consumer = await mq.consumer({ group: 'apogee', subscriptions: { [TOPIC]: '*' }, mode })
    await consumer.run(({ body, queue, queueOffset }) =>
      ledger.consumed('apogee', `${queueName(queue)}@${queueOffset}`, nameOf(body)),
    )
  }

  killAll(): void {
    for (const host of this.consumerHosts) host.kill()
    for (const address of Object.values(PRODUCER_HOSTS)) this.cluster.world.host(address).kill()
  }

  async produce(client: Client): Promise<void> {
    const { clock, random } = this.java.env
    while (this.isProducing) {
      await this.send(client)
      await sleep(clock, random.below(PAUSE_MAX_MS))
    }
  }

  /** Resolves to the error message, or to null on success. */
  async send(client: Client, topic: string = TOPIC): Promise<string | null> {
    const { ledger, sendRule } = this
    const body = `m${this.count++}`
    try {
      if (client === 'java') {
        const queue = await this.java.send(topic, body)
        if (topic === TOPIC) ledger.sent(body, queue)
      } else if (topic === TOPIC && this.usesKeys) await this.sendWithKey(body)
      else {
        const { queue } = await (await this.producer).send({ topic, body })
        if (topic === TOPIC) ledger.sent(body, queue)
      }
      return null
    } catch (error) {
      const text = `${client} cannot send ${body} to ${topic}: ${(error as Error).message}`
      if (sendRule === null) ledger.trace.add('send', text)
      else ledger.fail(`${sendRule}: ${text}`)
      return text
    }
  }

  /** Returns a predicate that tells whether a message body belongs to a send that began after this call. */
  sendsFromNow(): (body: string) => boolean {
    const first = this.count
    return (body) => Number.parseInt(body.slice(1), 10) >= first
  }

  private entryPoint(nameServer: number): EntryPoint {
    const { nameservers, proxies } = this.cluster
    return { address: proxies?.address ?? nameservers[nameServer]!, isProxy: proxies !== null }
  }

  private async sendWithKey(name: string): Promise<void> {
    const { random } = this.java.env
    const producer = await this.producer
    const options = { shardingKey: `key-${random.below(KEYS)}` }
    const names = random.below(8) === 0 ? [`${name}a`, `${name}b`, `${name}c`] : [name]
    const list = names.map((one) => ({ topic: TOPIC, body: one.padEnd(BODY_BYTES) }))
    const results =
      list.length > 1
        ? await producer.send(list, options)
        : [await producer.send(list[0]!, options)]
    for (const [index, { queue }] of results.entries()) this.ledger.sent(names[index]!, queue)
    this.ledger.sentInOrder(options.shardingKey, results)
  }
}

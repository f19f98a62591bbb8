import { equal } from 'node:assert/strict'
import {
  ConsumerSendMsgBackRequestHeader,
  formatProperties,
  type MessageExt,
  MessageSysFlag,
  RequestCode,
} from '@apogee/protocol'
import type { RemotingClient, Response } from '@apogee/remoting'
import type { BrokerConfigValues } from '../config/config-table.ts'
import { BrokerWorld } from './broker-world.ts'
import { TopicRequests } from './dedup.ts'
import { messagesOf, type SendHeader, sendRequest } from './requests.ts'

export type Properties = Record<string, string>

/** A broker, and an application that sends, pulls, fails and forwards messages as Java's client does. */
export class Application {
  readonly world: BrokerWorld
  readonly client: RemotingClient
  private readonly offsets = new Map<string, number>()

  private constructor(world: BrokerWorld) {
    this.world = world
    this.client = world.client('10.0.0.2', 1)
  }

  static async start(values: Partial<BrokerConfigValues> = {}): Promise<Application> {
    const world = new BrokerWorld(57, { messageDelayLevel: '1s 2s 3s', ...values })
    await world.start()
    return new Application(world)
  }

  async configure(topic: string, attributes: string): Promise<void> {
    const { code } = await this.world.ask(
      this.client,
      new TopicRequests(topic).configure(attributes),
    )
    equal(code, 0)
  }

  send(
    topic: string,
    properties: Properties,
    header: Partial<SendHeader> = {},
    body: string | Buffer = 'x',
  ): Promise<Response> {
    const isHalf = properties['TRAN_MSG']?.toLowerCase() === 'true'
    const sysFlag = isHalf ? MessageSysFlag.TRANSACTION_PREPARED : 0
    const text = formatProperties(Object.entries({ UNIQ_KEY: 'id', ...properties }))
    const request = sendRequest({ topic, sysFlag, properties: text, ...header }, body)
    return this.world.ask(this.client, request)
  }

  /** Sends a message, and commits it if it starts a transaction. */
  async publish(topic: string, properties: Properties): Promise<void> {
    const response = await this.send(topic, properties)
    equal(response.code, 0, response.remark ?? '')
    if (properties['TRAN_MSG'] === 'true') await this.commit(topic, response)
  }

  async commit(topic: string, half: Response): Promise<void> {
    const request = new TopicRequests(topic).end(half, 'COMMIT')
    equal((await this.world.ask(this.client, request)).code, 0)
  }

  /** Returns the messages of queue 0 that the group has not received yet. */
  async receive(topic: string, group = 'g'): Promise<MessageExt[]> {
    const key = `${group} ${topic}`
    const offset = this.offsets.get(key) ?? 0
    const response = await this.world.pull(this.client, group, topic, { offset })
    const messages = messagesOf(response)
    this.offsets.set(key, offset + messages.length)
    return messages
  }

  /** Waits for the one message that must arrive within `ms`. */
  async receiveOne(topic: string, ms = 0, group = 'g'): Promise<MessageExt> {
    await this.world.pass(ms)
    const messages = await this.receive(topic, group)
    equal(messages.length, 1, `messages in ${topic}`)
    return messages[0]!
  }

  /** `delayLevel` −1 asks for a dead letter. */
  async fail({ physicalOffset }: MessageExt, delayLevel: number, group = 'g'): Promise<void> {
    const header = { offset: physicalOffset, group, delayLevel }
    const { CONSUMER_SEND_MSG_BACK } = RequestCode
    const table = ConsumerSendMsgBackRequestHeader
    const response = await this.world.call(this.client, CONSUMER_SEND_MSG_BACK, table, header)
    equal(response.code, 0, response.remark ?? '')
  }

  /** Sends the copy of a failed message to the retry topic, as clients do when the broker's send-back fails. */
  async failByItself(message: MessageExt, topic: string, group = 'g', max = 16): Promise<void> {
    const { TRAN_MSG: _, ...received } = propertiesOf(message)
    const copy = { ...received, RETRY_TOPIC: topic, ORIGIN_MESSAGE_ID: 'origin', DELAY: '1' }
    const header = { reconsumeTimes: message.reconsumeTimes + 1, maxReconsumeTimes: max }
    const response = await this.send(`%RETRY%${group}`, copy, header)
    equal(response.code, 0, response.remark ?? '')
  }
}

/** Returns the properties that an application sees in a pulled message. */
export function propertiesOf({ properties }: MessageExt): Properties {
  const read = { MIN_OFFSET: '0', MAX_OFFSET: '1', CONSUME_START_TIME: '1700000000000' }
  return { ...Object.fromEntries(properties), ...read }
}

import { equal } from 'node:assert/strict'
import { testSeed } from '@apogee/base/testing'
import {
  CloneGroupOffsetRequestHeader,
  ConsumerSendMsgBackRequestHeader,
  DeleteSubscriptionGroupRequestHeader,
  type HeaderInput,
  type HeaderTable,
  type MessageExt,
  RequestCode,
  ResetOffsetRequestHeader,
  ResponseCode,
  retryTopicOf,
} from '@apogee/protocol'
import type { Response } from '@apogee/remoting'
import type { BrokerConfigValues } from '../../../config/config-table.ts'
import { PopConsumer, type PopHeader } from '../../../testing/pop.ts'
import { messagesOf, type PullHeader, pullRequest, textsOf } from '../../../testing/requests.ts'
import { RetentionScene, type Shape } from '../../../testing/retention-scene.ts'

export const SHAPES: readonly Shape[] = ['single', 'pair', 'group']

const SEED = testSeed(5100)
/** Offsets are saved only when an operation asks for it, so that a kill shows what the operation has left out. */
const VALUES: Partial<BrokerConfigValues> = {
  messageDelayLevel: '1s 12s 2h',
  flushConsumerOffsetInterval: 600_000,
  flushDelayOffsetInterval: 1000,
}

/** Brokers in one of the shapes, and the requests of an operator and of consumers. `orders` has two queues. */
export class GroupScene extends RetentionScene {
  static async start(shape: Shape, changes: Partial<BrokerConfigValues> = {}): Promise<GroupScene> {
    const scene = await new GroupScene(shape, SEED, { ...VALUES, ...changes }).start()
    await scene.cluster.createTopic(scene.master, 'orders', 2)
    return scene
  }

  /** Lets a slave copy the tables, so that a later failover loses only what has happened since. */
  settle(): Promise<void> {
    return this.cluster.pass(3000)
  }

  /** Sends a request to the master, which must succeed. */
  async call<T extends HeaderTable>(
    code: number,
    table: T,
    header: HeaderInput<T>,
    body?: Buffer,
  ): Promise<Response> {
    const response = await this.cluster.call(this.master.address, code, table, header, body)
    equal(response.code, ResponseCode.SUCCESS, response.remark ?? '')
    return response
  }

  async produce(texts: string, queueId = 0, topic = 'orders'): Promise<void> {
    for (const text of texts) await this.cluster.send(this.master, topic, text, queueId)
  }

  /** Resets the group `g` in `orders`, by default to the end. Returns the counts of the answer. */
  async reset(changes: Partial<ResetOffsetRequestHeader> = {}): Promise<string> {
    const header = { group: 'g', topic: 'orders', timestamp: -1, ...changes }
    const code = RequestCode.INVOKE_BROKER_TO_RESET_OFFSET
    return countsOf(await this.call(code, ResetOffsetRequestHeader, header))
  }

  /** Clones the group `g`. Returns the counts of the answer. */
  async clone(destGroup: string, topic = 'orders'): Promise<string> {
    const header = { srcGroup: 'g', destGroup, topic, offline: true }
    const code = RequestCode.CLONE_GROUP_OFFSET
    return countsOf(await this.call(code, CloneGroupOffsetRequestHeader, header))
  }

  async deleteGroup(cleanOffset: boolean): Promise<void> {
    const header = { groupName: 'g', cleanOffset }
    await this.call(
      RequestCode.DELETE_SUBSCRIPTIONGROUP,
      DeleteSubscriptionGroupRequestHeader,
      header,
    )
  }

  consumerOf(group: string): PopConsumer {
    const { cluster } = this
    const world = {
      ask: (_: unknown, request: Parameters<typeof cluster.ask>[1]) =>
        cluster.ask(this.master.address, request),
    }
    return new PopConsumer(world, cluster.client, group)
  }

  /** Receives by POP and acknowledges until nothing comes. Returns the sorted bodies as one text. */
  async drain(group = 'g', changes: Partial<PopHeader> = {}): Promise<string> {
    const consumer = this.consumerOf(group)
    const texts: string[] = []
    for (let popped = await consumer.pop(changes); popped.length > 0; ) {
      for (const one of popped) await consumer.ack(one)
      texts.push(...popped.map(({ text }) => text))
      popped = await consumer.pop(changes)
    }
    return texts.sort().join('')
  }

  pull(changes: Partial<PullHeader> = {}): Promise<Response> {
    return this.cluster.ask(this.master.address, pullRequest(changes))
  }

  async pulled(changes: Partial<PullHeader> = {}): Promise<MessageExt[]> {
    return messagesOf(await this.pull(changes))
  }

  /** Level 1 waits for one second, level 2 for twelve, level 3 for two hours. */
  async sendBack({ physicalOffset: offset }: MessageExt, delayLevel: number): Promise<void> {
    const header = { offset, group: 'g', delayLevel }
    await this.call(RequestCode.CONSUMER_SEND_MSG_BACK, ConsumerSendMsgBackRequestHeader, header)
  }

  /** Returns the sorted bodies that a group finds in the retry topic that it pulls, from the first record on. */
  async pulledRetries(consumerGroup = 'g'): Promise<string> {
    const response = await this.pull({ consumerGroup, topic: retryTopicOf(consumerGroup) })
    return response.code === ResponseCode.SUCCESS ? textsOf(response).sort().join('') : ''
  }
}

export function countsOf({ fields }: Response): string {
  const partly = fields.get('isComplete') === 'true' ? '' : ' or more'
  return `${fields.get('inFlight')} in flight, ${fields.get('retries')} retries${partly}`
}

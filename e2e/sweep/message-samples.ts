// Valid requests of producers and consumers.
import { RequestCode as Code } from '@apogee/protocol'
import type { Fields } from '../harness/raw-client.ts'
import { int, sized } from './link.ts'
import { PROPERTIES, placeOf, QUEUE_ID, type Sample, type Scene } from './scene.ts'

const BODY = Buffer.from('first-body')
const HALF = `${PROPERTIES}TRAN_MSG\x01true\x02UNIQ_KEY\x01A1\x02`
const COMMIT = 8
const LONG_NAMES = [
  'producerGroup',
  'topic',
  'defaultTopic',
  'defaultTopicQueueNums',
  'queueId',
  'sysFlag',
  'bornTimestamp',
  'flag',
  'properties',
  'reconsumeTimes',
  'unitMode',
  'maxReconsumeTimes',
  'batch',
  'bname',
]

function withLongNames(fields: Fields): Fields {
  return Object.fromEntries(Object.values(fields).map((value, at) => [LONG_NAMES[at]!, value]))
}

function batchEntry(text: string, properties: string): Buffer {
  const rest = Buffer.concat([int(0), int(0), int(0), sized(text), sized(properties, 2)])
  return Buffer.concat([int(4 + rest.length), rest])
}

const BATCH = Buffer.concat([batchEntry('first-body', PROPERTIES), batchEntry('second-body', '')])

function send(code: number, isBatch: boolean): Sample {
  const prepare: Sample['prepare'] = async (scene) => {
    await scene.createTopic()
    const short = { ...scene.sendFields(), m: isBatch }
    const fields = code === Code.SEND_MESSAGE ? withLongNames(short) : short
    return { fields, body: isBatch ? BATCH : BODY, effect: () => scene.consumed() }
  }
  return { code, isBatch, prepare }
}

function reply(code: number): Sample {
  const prepare: Sample['prepare'] = async (scene) => {
    await scene.createTopic()
    await scene.join()
    const short = scene.sendFields(`REPLY_TO_CLIENT\x01${scene.clientId}\x02`)
    const fields = code === Code.SEND_REPLY_MESSAGE ? withLongNames(short) : short
    const isPushed = (): boolean =>
      scene.broker.received.includes(Code.PUSH_REPLY_MESSAGE_TO_CLIENT)
    return { fields, body: BODY, effect: async () => `pushed ${isPushed()}` }
  }
  return { code, prepare }
}

function sendBack(name: string, delayLevel: number): Sample {
  const prepare: Sample['prepare'] = async (scene) => {
    const { msgId: originMsgId, offset } = await scene.fill()
    const { group, topic: originTopic } = scene
    await scene.createTopic(`%DLQ%${group}`, { readQueueNums: 1, writeQueueNums: 1 })
    const origin = { offset, originMsgId, originTopic }
    const fields = { group, delayLevel, ...origin, unitMode: false, maxReconsumeTimes: 16 }
    return { fields, effect: () => scene.consumed(`%DLQ%${group}`, 0) }
  }
  return { code: Code.CONSUMER_SEND_MSG_BACK, name, prepare }
}

async function sendHalf(scene: Scene) {
  await scene.createTopic()
  const response = await scene.send('first-body', {
    f: 4,
    i: `${HALF}PGROUP\x01${scene.group}\x02`,
  })
  return { ...placeOf(response), queueOffset: response.fields['queueOffset']! }
}

const PRODUCERS: readonly Sample[] = [
  send(Code.SEND_MESSAGE, false),
  send(Code.SEND_MESSAGE_V2, false),
  send(Code.SEND_BATCH_MESSAGE, true),
  { ...send(Code.SEND_MESSAGE, true), name: 'batch' },
  reply(Code.SEND_REPLY_MESSAGE),
  reply(Code.SEND_REPLY_MESSAGE_V2),
  {
    code: Code.END_TRANSACTION,
    prepare: async (scene) => {
      const { offset, queueOffset } = await sendHalf(scene)
      const half = { tranStateTableOffset: queueOffset, commitLogOffset: offset, msgId: 'A1' }
      const decision = {
        commitOrRollback: COMMIT,
        fromTransactionCheck: false,
        transactionId: 'A1',
      }
      const fields = { topic: scene.topic, producerGroup: scene.group, ...half, ...decision }
      return { fields, effect: () => scene.consumed() }
    },
  },
  {
    code: Code.RESUME_CHECK_HALF_MESSAGE,
    prepare: async (scene) => ({
      fields: { topic: scene.topic, msgId: (await sendHalf(scene)).msgId },
    }),
  },
  {
    code: Code.RECALL_MESSAGE,
    prepare: async (scene) => {
      await scene.createTopic()
      const { fields } = await scene.send('a', {
        i: 'TIMER_DELAY_SEC\x013600\x02UNIQ_KEY\x01A1\x02',
      })
      const { group: producerGroup, topic } = scene
      return { fields: { producerGroup, topic, recallHandle: fields['recallHandle']! } }
    },
  },
]

function pull(code: number): Sample {
  const prepare: Sample['prepare'] = async (scene) => {
    await scene.fill()
    const limits = { maxMsgBytes: 100_000, requestSource: 0, bname: scene.servers.brokerName }
    return { fields: { ...scene.pullFields, subscription: 'sent', ...limits } }
  }
  return { code, isQuery: true, prepare }
}

function popFields(scene: Scene): Fields {
  const times = { invisibleTime: 600_000, pollTime: 0, bornTime: Date.now() }
  const filter = { expType: 'TAG', exp: 'paid', order: false, attemptId: 'a' }
  return { ...scene.queue, maxMsgNums: 2, initMode: 0, ...times, ...filter }
}

/** Pops the first message, and returns the fields that identify its delivery. */
async function popped(scene: Scene) {
  await scene.fill()
  const { fields } = await scene.must(Code.POP_MESSAGE, popFields(scene))
  const { popTime, reviveQid } = fields
  const extraInfo = `0 ${popTime} 600000 ${reviveQid} 0 ${scene.servers.brokerName} ${QUEUE_ID} 0`
  return { popTime, reviveQid, fields: { ...scene.queue, extraInfo, offset: 0 } }
}

/** Creates a lite topic with one message, and returns a subscription to it. */
async function liteSubscription(scene: Scene): Promise<object> {
  const { clientId, group, topic } = scene
  await scene.createTopic(topic, { attributes: '+message.type=LITE' })
  await scene.createGroup({ attributes: { '+lite.bind.topic': topic } })
  await scene.send('first-body', { i: '__LITE_TOPIC\x01a\x02' })
  await scene.join()
  const subscription = { action: 'PARTIAL_ADD', clientId, group, topic, liteTopicSet: ['a'] }
  return { subscriptionSet: [{ ...subscription, version: 1 }] }
}

/** Returns a read-only sample. Its scene has messages, a committed offset and a group member. */
export function query(code: number, fields: (scene: Scene) => Fields = () => ({})): Sample {
  const prepare: Sample['prepare'] = async (scene) => {
    await scene.fill()
    await scene.join()
    await scene.commit(1)
    return { fields: fields(scene) }
  }
  return { code, isQuery: true, prepare }
}

const RECEIVERS: readonly Sample[] = [
  pull(Code.PULL_MESSAGE),
  pull(Code.LITE_PULL_MESSAGE),
  {
    code: Code.PULL_MESSAGE,
    name: 'with a commit',
    prepare: async (scene) => {
      await scene.fill()
      await scene.join()
      const range = { queueOffset: 0, maxMsgNums: 32, commitOffset: 1, suspendTimeoutMillis: 100 }
      const fields = { ...scene.queue, ...range, sysFlag: 3, subVersion: 1 }
      return { fields, effect: () => scene.committed() }
    },
  },
  sendBack('retry', 0),
  sendBack('dead letter', -1),
  {
    code: Code.POP_MESSAGE,
    prepare: async (scene) => {
      await scene.fill()
      return { fields: popFields(scene) }
    },
  },
  ...[Code.POP_MESSAGE, Code.PEEK_MESSAGE].map((code) => ({
    code,
    name: 'queue 0',
    prepare: async (scene: Scene) => {
      await scene.fill()
      await scene.send('first-body', { e: 0 })
      await scene.untilVisible({ topic: scene.topic, queueId: 0 }, 1)
      return { fields: { ...popFields(scene), queueId: 0 } }
    },
  })),
  { code: Code.ACK_MESSAGE, prepare: popped },
  {
    code: Code.CHANGE_MESSAGE_INVISIBLETIME,
    prepare: async (scene) => ({
      fields: { ...(await popped(scene)).fields, invisibleTime: 900_000, suspend: false },
    }),
  },
  {
    code: Code.BATCH_ACK_MESSAGE,
    prepare: async (scene) => {
      const { popTime, reviveQid } = await popped(scene)
      const queue = { c: scene.group, t: scene.topic, r: '0', q: QUEUE_ID }
      const ack = {
        ...queue,
        so: 0,
        rq: Number(reviveQid),
        pt: Number(popTime),
        it: 600_000,
        b: 'AQ==',
      }
      return { body: { brokerName: scene.servers.brokerName, acks: [ack] } }
    },
  },
  query(Code.PEEK_MESSAGE, (scene) => ({ ...scene.queue, maxMsgNums: 2 })),
  query(Code.NOTIFICATION, ({ queue }) => ({
    ...queue,
    pollTime: 0,
    bornTime: Date.now(),
    order: false,
  })),
  query(Code.POLLING_INFO, ({ queue }) => queue),
  query(Code.POP_ROLLBACK),
  {
    code: Code.LITE_SUBSCRIPTION_CTL,
    prepare: async (scene) => ({ body: await liteSubscription(scene) }),
  },
  {
    code: Code.POP_LITE_MESSAGE,
    prepare: async (scene) => {
      await scene.must(Code.LITE_SUBSCRIPTION_CTL, {}, await liteSubscription(scene))
      const { clientId, group: consumerGroup, topic } = scene
      const times = { invisibleTime: 600_000, pollTime: 3000, bornTime: Date.now() }
      return { fields: { clientId, consumerGroup, topic, maxMsgNum: 1, ...times, attemptId: 'a' } }
    },
  },
]

function lockBody({ clientId, group, servers, topic }: Scene, other?: string): object {
  const mqSet = [{ topic, brokerName: servers.brokerName, queueId: QUEUE_ID }]
  return { consumerGroup: group, clientId: other ?? clientId, onlyThisBroker: false, mqSet }
}

function lock(code: number): Sample {
  const prepare: Sample['prepare'] = async (scene) => {
    await scene.fill()
    if (code === Code.UNLOCK_BATCH_MQ) await scene.must(Code.LOCK_BATCH_MQ, {}, lockBody(scene))
    const effect = async (): Promise<string> => {
      const { body } = await scene.must(Code.LOCK_BATCH_MQ, {}, lockBody(scene, 'rival'))
      return body.includes(scene.topic) ? 'unlocked' : 'locked'
    }
    return { body: lockBody(scene), effect }
  }
  return { code, prepare }
}

const MEMBERS: readonly Sample[] = [
  {
    code: Code.HEART_BEAT,
    prepare: async (scene) => {
      await scene.fill()
      const effect = async (): Promise<string> => {
        const members = await scene.query(Code.GET_CONSUMER_CONNECTION_LIST, scene.queue)
        return `${members}; ${await scene.query(Code.PULL_MESSAGE, { ...scene.pullFields, sysFlag: 0 })}`
      }
      return { body: scene.heartbeat, effect }
    },
  },
  {
    code: Code.UNREGISTER_CLIENT,
    prepare: async (scene) => {
      await scene.join()
      const { clientId: clientID, group } = scene
      const fields = { clientID, producerGroup: group, consumerGroup: group }
      return { fields, effect: () => scene.query(Code.GET_CONSUMER_LIST_BY_GROUP, scene.queue) }
    },
  },
  {
    code: Code.CHECK_CLIENT_CONFIG,
    isQuery: true,
    prepare: ({ clientId, group, subscription }) => ({
      body: { clientId, group, subscriptionData: subscription },
    }),
  },
  {
    code: Code.QUERY_ASSIGNMENT,
    isQuery: true,
    prepare: async (scene) => {
      await scene.fill()
      await scene.join()
      const { clientId, group: consumerGroup } = scene
      // Apache's broker learns the routes of other topics only every few seconds.
      const topic = scene.servers.brokerName
      return {
        body: { topic, consumerGroup, clientId, strategyName: 'AVG', messageModel: 'CLUSTERING' },
      }
    },
  },
  lock(Code.LOCK_BATCH_MQ),
  lock(Code.UNLOCK_BATCH_MQ),
  query(Code.GET_CONSUMER_LIST_BY_GROUP, ({ group }) => ({ consumerGroup: group })),
  query(Code.QUERY_CONSUMER_OFFSET, ({ queue }) => ({ ...queue, setZeroIfNotFound: true })),
  {
    code: Code.UPDATE_CONSUMER_OFFSET,
    prepare: async (scene) => {
      await scene.fill()
      return { fields: { ...scene.queue, commitOffset: 1 }, effect: () => scene.committed() }
    },
  },
  query(Code.GET_MAX_OFFSET, ({ topic }) => ({ topic, queueId: QUEUE_ID, committed: true })),
  query(Code.GET_MIN_OFFSET, ({ topic }) => ({ topic, queueId: QUEUE_ID })),
  query(Code.GET_EARLIEST_MSG_STORETIME, ({ topic }) => ({ topic, queueId: QUEUE_ID })),
  query(Code.SEARCH_OFFSET_BY_TIMESTAMP, ({ topic }) => ({
    topic,
    queueId: QUEUE_ID,
    timestamp: 2 ** 45,
    boundaryType: 'LOWER',
  })),
]

export const MESSAGE_SAMPLES: readonly Sample[] = [...PRODUCERS, ...RECEIVERS, ...MEMBERS]

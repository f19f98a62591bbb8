// One request for each code whose verdict is compared with that of Apache's broker. Each names one topic and one group.
import { RequestCode as Code, MessageSysFlag } from '@apogee/protocol'
import type { Fields } from '../harness/raw-client.ts'
import { CLUSTER_NAME } from '../harness/target.ts'

/** A stored message: where it is, by the answer to its send. */
export interface Stored {
  readonly msgId: string
  readonly physicalOffset: number
  readonly queueOffset: number
}

export interface Names {
  readonly topic: string
  readonly group: string
  /** A message of the topic, and the half message of an open transaction for it. */
  readonly message: Stored
  readonly half: Stored
}

export interface JudgedRequest {
  readonly code: number
  readonly fields: Fields
  readonly body?: object
  /** The request goes only to Apogee, whose verdict must be the one that Apache's broker gives for this other code. */
  readonly like?: number
}

/** Apogee also asks for a right to the group whose offsets are cloned. Every user has it. */
export const SOURCE_GROUP = 'source'

export const REPLY_TOPIC: string = `${CLUSTER_NAME}_REPLY_TOPIC`

const CLIENT = '127.0.0.1@judged'
const NOBODY = 'nobody'

export function sendFields(topic: string, properties = '', sysFlag = 0): Fields {
  return {
    a: 'producers',
    b: topic,
    c: 'TBW102',
    d: 1,
    e: 0,
    f: sysFlag,
    g: 0,
    h: 0,
    i: `UNIQ_KEY\u0001A1\u0002${properties}`,
  }
}

function sends({ group, half, message, topic }: Names): JudgedRequest[] {
  const long = {
    producerGroup: 'producers',
    topic: REPLY_TOPIC,
    defaultTopic: 'TBW102',
    defaultTopicQueueNums: 1,
    queueId: 0,
    sysFlag: 0,
    bornTimestamp: 0,
    flag: 0,
    properties: 'KEYS\u0001k\u0002',
  }
  const ending = {
    topic,
    producerGroup: 'producers',
    tranStateTableOffset: half.queueOffset,
    commitLogOffset: half.physicalOffset,
    commitOrRollback: MessageSysFlag.TRANSACTION_ROLLBACK,
    msgId: 'A1',
  }
  const back = {
    group,
    offset: message.physicalOffset,
    delayLevel: 1,
    originTopic: topic,
    maxReconsumeTimes: 16,
  }
  return [
    { code: Code.SEND_MESSAGE_V2, fields: sendFields(topic) },
    { code: Code.SEND_MESSAGE_V2, fields: sendFields(`%RETRY%${group}`) },
    { code: Code.SEND_MESSAGE, fields: long },
    { code: Code.SEND_BATCH_MESSAGE, fields: { ...sendFields(topic), m: true } },
    {
      code: Code.RECALL_MESSAGE,
      fields: { topic, producerGroup: 'producers', recallHandle: 'none' },
    },
    { code: Code.RESUME_CHECK_HALF_MESSAGE, fields: { topic, msgId: half.msgId } },
    { code: Code.END_TRANSACTION, fields: ending },
    { code: Code.SEND_REPLY_MESSAGE, fields: long, like: Code.SEND_MESSAGE },
    { code: Code.SEND_REPLY_MESSAGE_V2, fields: sendFields(REPLY_TOPIC), like: Code.SEND_MESSAGE },
    { code: Code.CONSUMER_SEND_MSG_BACK, fields: back, like: Code.PULL_MESSAGE },
  ]
}

function reads({ group: consumerGroup, message, topic }: Names): JudgedRequest[] {
  const queue = { consumerGroup, topic, queueId: 0 }
  const pull = {
    ...queue,
    queueOffset: 0,
    maxMsgNums: 1,
    sysFlag: 4,
    commitOffset: 0,
    suspendTimeoutMillis: 0,
    subVersion: 0,
    subscription: '*',
  }
  const poll = {
    ...queue,
    maxMsgNums: 1,
    invisibleTime: 60_000,
    pollTime: 0,
    bornTime: Date.now(),
    initMode: 0,
  }
  const held = { ...queue, extraInfo: '0 1 60000 0 0 none 0 0', offset: 0, invisibleTime: 60_000 }
  const acks = {
    acks: [
      { c: consumerGroup, t: topic, r: '0', so: 0, q: 0, rq: 0, pt: 1, it: 60_000, b: 'AQ==' },
    ],
  }
  const lite = {
    clientId: CLIENT,
    group: consumerGroup,
    topic,
    action: 'PARTIAL_ADD',
    liteTopicSet: ['a'],
  }
  const like = Code.PULL_MESSAGE
  return [
    { code: Code.PULL_MESSAGE, fields: pull },
    { code: Code.PULL_MESSAGE, fields: { ...pull, topic: `%RETRY%${consumerGroup}` } },
    { code: Code.POP_MESSAGE, fields: poll },
    { code: Code.PEEK_MESSAGE, fields: poll },
    { code: Code.NOTIFICATION, fields: poll },
    { code: Code.ACK_MESSAGE, fields: held },
    { code: Code.CHANGE_MESSAGE_INVISIBLETIME, fields: held },
    {
      code: Code.CONSUME_MESSAGE_DIRECTLY,
      fields: { consumerGroup, topic, clientId: NOBODY, msgId: message.msgId },
    },
    {
      code: Code.QUERY_MESSAGE,
      fields: { topic, key: 'none', maxNum: 1, beginTimestamp: 0, endTimestamp: 1 },
    },
    { code: Code.VIEW_MESSAGE_BY_ID, fields: { topic, offset: message.physicalOffset } },
    { code: Code.LITE_PULL_MESSAGE, fields: pull, like },
    { code: Code.POP_LITE_MESSAGE, fields: { ...poll, clientId: CLIENT, maxMsgNum: 1 }, like },
    { code: Code.LITE_SUBSCRIPTION_CTL, fields: {}, body: { subscriptionSet: [lite] }, like },
    { code: Code.BATCH_ACK_MESSAGE, fields: {}, body: acks, like },
    {
      code: Code.QUERY_ASSIGNMENT,
      fields: {},
      body: {
        topic,
        consumerGroup,
        clientId: CLIENT,
        strategyName: 'AVG',
        messageModel: 'CLUSTERING',
      },
      like,
    },
  ]
}

function membership({ group: consumerGroup, topic }: Names): JudgedRequest[] {
  const subscriptionDataSet = [topic, `%RETRY%${consumerGroup}`].map((name) => ({
    topic: name,
    subString: '*',
    expressionType: 'TAG',
  }))
  const consumer = {
    groupName: consumerGroup,
    consumeType: 'CONSUME_PASSIVELY',
    messageModel: 'CLUSTERING',
    consumeFromWhere: 'CONSUME_FROM_LAST_OFFSET',
    subscriptionDataSet,
  }
  const lock = {
    consumerGroup,
    clientId: CLIENT,
    onlyThisBroker: true,
    mqSet: [{ topic, brokerName: 'none', queueId: 0 }],
  }
  const queue = { topic, queueId: 0 }
  // Consumers need these to start at the end or at a time, so Sub does as well as Get.
  const like = Code.QUERY_MESSAGE
  return [
    {
      code: Code.HEART_BEAT,
      fields: {},
      body: { clientID: CLIENT, consumerDataSet: [consumer], producerDataSet: [] },
    },
    { code: Code.UNREGISTER_CLIENT, fields: { clientID: CLIENT, consumerGroup } },
    { code: Code.LOCK_BATCH_MQ, fields: {}, body: lock },
    { code: Code.UNLOCK_BATCH_MQ, fields: {}, body: lock },
    { code: Code.GET_CONSUMER_LIST_BY_GROUP, fields: { consumerGroup } },
    { code: Code.QUERY_CONSUMER_OFFSET, fields: { ...queue, consumerGroup } },
    { code: Code.UPDATE_CONSUMER_OFFSET, fields: { ...queue, consumerGroup, commitOffset: 0 } },
    { code: Code.GET_EARLIEST_MSG_STORETIME, fields: queue },
    { code: Code.SEARCH_OFFSET_BY_TIMESTAMP, fields: { ...queue, timestamp: 0 }, like },
    { code: Code.GET_MAX_OFFSET, fields: queue, like },
    { code: Code.GET_MIN_OFFSET, fields: queue, like },
  ]
}

function inspections({ group, topic }: Names): JudgedRequest[] {
  const consumerGroup = group
  return [
    { code: Code.GET_TOPIC_STATS_INFO, fields: { topic } },
    { code: Code.QUERY_TOPIC_CONSUME_BY_WHO, fields: { topic } },
    { code: Code.GET_TOPIC_CONFIG, fields: { topic } },
    { code: Code.GET_CONSUMER_CONNECTION_LIST, fields: { consumerGroup } },
    { code: Code.GET_CONSUMER_RUNNING_INFO, fields: { consumerGroup, clientId: NOBODY } },
    { code: Code.QUERY_TOPICS_BY_CONSUMER, fields: { group } },
    { code: Code.GET_SUBSCRIPTIONGROUP_CONFIG, fields: { group } },
    { code: Code.GET_CONSUME_STATS, fields: { consumerGroup, topic } },
    {
      code: Code.INVOKE_BROKER_TO_GET_CONSUMER_STATUS,
      fields: { topic, group, clientAddr: NOBODY },
    },
    { code: Code.QUERY_CONSUME_TIME_SPAN, fields: { topic, group } },
    { code: Code.QUERY_CORRECTION_OFFSET, fields: { topic, compareGroup: group } },
    {
      code: Code.QUERY_CONSUME_QUEUE,
      fields: { topic, consumerGroup, queueId: 0, index: 0, count: 1 },
    },
    { code: Code.QUERY_SUBSCRIPTION_BY_CONSUMER, fields: { topic, group } },
    { code: Code.POLLING_INFO, fields: { topic, consumerGroup, queueId: 0 } },
    { code: Code.GET_PRODUCER_CONNECTION_LIST, fields: { producerGroup: 'producers' } },
    { code: Code.VIEW_BROKER_STATS_DATA, fields: { statsName: 'TOPIC_PUT_NUMS', statsKey: topic } },
    { code: Code.GET_BROKER_CONSUME_STATS, fields: { isOrder: false } },
    { code: Code.GET_ALL_PRODUCER_INFO, fields: {} },
  ]
}

/** They name a user that does not exist, so that they change nothing. */
function userAdministration(): JudgedRequest[] {
  const username = NOBODY
  const subject = `User:${NOBODY}`
  const acl = {
    subject,
    policies: [{ entries: [{ resource: 'Topic:none', actions: ['Get'], decision: 'Deny' }] }],
  }
  return [
    { code: Code.AUTH_GET_USER, fields: { username } },
    { code: Code.AUTH_LIST_USER, fields: { filter: username } },
    { code: Code.AUTH_GET_ACL, fields: { subject } },
    { code: Code.AUTH_LIST_ACL, fields: { subjectFilter: subject } },
    { code: Code.AUTH_CREATE_USER, fields: { username }, body: { username } },
    {
      code: Code.AUTH_UPDATE_USER,
      fields: { username },
      body: { username, userStatus: 'disable' },
    },
    { code: Code.AUTH_DELETE_USER, fields: { username } },
    { code: Code.AUTH_CREATE_ACL, fields: { subject }, body: acl },
    { code: Code.AUTH_UPDATE_ACL, fields: { subject }, body: acl },
    { code: Code.AUTH_DELETE_ACL, fields: { subject } },
  ]
}

function changes({ group, topic }: Names): JudgedRequest[] {
  const config = {
    readQueueNums: 1,
    writeQueueNums: 1,
    perm: 6,
    topicFilterType: 'SINGLE_TAG',
    topicSysFlag: 0,
    order: false,
  }
  return [
    {
      code: Code.INVOKE_BROKER_TO_RESET_OFFSET,
      fields: { topic, group, timestamp: 0, isForce: true },
    },
    {
      code: Code.CLONE_GROUP_OFFSET,
      fields: { topic, srcGroup: SOURCE_GROUP, destGroup: group, offline: true },
    },
    { code: Code.UPDATE_AND_GET_GROUP_FORBIDDEN, fields: { topic, group } },
    { code: Code.UPDATE_AND_CREATE_TOPIC, fields: { topic, defaultTopic: 'TBW102', ...config } },
    {
      code: Code.UPDATE_AND_CREATE_TOPIC_LIST,
      fields: {},
      body: { topicConfigList: [{ topicName: topic, ...config }] },
      like: Code.UPDATE_AND_CREATE_TOPIC,
    },
    { code: Code.DELETE_SUBSCRIPTIONGROUP, fields: { groupName: group, cleanOffset: false } },
    { code: Code.DELETE_TOPIC_IN_BROKER, fields: { topic } },
  ]
}

/** Those that delete come last. A `like` names the first request with that code, which comes before it. */
export function judgedRequests(names: Names): JudgedRequest[] {
  const kinds = [reads, sends, membership, inspections, userAdministration, changes]
  return kinds.flatMap((requestsOf) => requestsOf(names))
}

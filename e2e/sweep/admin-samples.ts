// Valid requests that admin tools send to a broker.
import { RequestCode as Code } from '@apogee/protocol'
import type { Fields } from '../harness/raw-client.ts'
import { query } from './message-samples.ts'
import { type Prepared, QUEUE_ID, type Sample, type Scene, TOPIC_CONFIG } from './scene.ts'

const TOPIC = /"(readQueueNums|writeQueueNums|perm|order|topicFilterType)":[\w"]+/g
const GROUP = /"(consumeEnable|retryQueueNums|retryMaxTimes)":\w+/g
const USER = /"(userType|userStatus)":"\w+"/g
const RULE = /"(decision|actions)":[\w"[\]]+/g

const ofTopic = ({ topic }: Scene): Fields => ({ topic })
const ofGroup = ({ group }: Scene): Fields => ({ group })
const ofBoth = ({ group, topic }: Scene): Fields => ({ group, topic })
const ofConsumers = ({ group }: Scene): Fields => ({ consumerGroup: group })

export const ADMIN_QUERIES: readonly Sample[] = [
  ...[
    Code.GET_BROKER_CONFIG,
    Code.GET_BROKER_RUNTIME_INFO,
    Code.GET_ALL_CONSUMER_OFFSET,
    Code.GET_ALL_DELAY_OFFSET,
    Code.GET_TIMER_CHECK_POINT,
    Code.GET_TIMER_METRICS,
    Code.GET_SYSTEM_TOPIC_LIST_FROM_BROKER,
    Code.GET_ALL_PRODUCER_INFO,
    Code.GET_ALL_MESSAGE_REQUEST_MODE,
    Code.GET_BROKER_HA_STATUS,
    Code.GET_BROKER_EPOCH_CACHE,
    Code.CLEAN_EXPIRED_CONSUMEQUEUE,
    Code.CLEAN_UNUSED_TOPIC,
    Code.DELETE_EXPIRED_COMMITLOG,
  ].map((code) => query(code)),
  query(Code.GET_ALL_TOPIC_CONFIG, () => ({ topicSeq: 0, maxTopicNum: 2000 })),
  query(Code.GET_ALL_SUBSCRIPTIONGROUP_CONFIG, () => ({ groupSeq: 0, maxGroupNum: 2000 })),
  query(Code.GET_BROKER_CONSUME_STATS, () => ({ isOrder: false })),
  query(Code.GET_TOPIC_STATS_INFO, ofTopic),
  query(Code.GET_TOPIC_CONFIG, ofTopic),
  query(Code.QUERY_TOPIC_CONSUME_BY_WHO, ofTopic),
  query(Code.GET_SUBSCRIPTIONGROUP_CONFIG, ofGroup),
  query(Code.QUERY_TOPICS_BY_CONSUMER, ofGroup),
  query(Code.QUERY_CONSUME_TIME_SPAN, ofBoth),
  query(Code.QUERY_SUBSCRIPTION_BY_CONSUMER, ofBoth),
  query(Code.GET_CONSUMER_CONNECTION_LIST, ofConsumers),
  query(Code.GET_PRODUCER_CONNECTION_LIST, ({ group }) => ({ producerGroup: group })),
  query(Code.GET_CONSUME_STATS, (scene) => ({ ...ofConsumers(scene), ...ofTopic(scene) })),
  query(Code.GET_CONSUMER_RUNNING_INFO, ({ clientId, group }) => ({
    consumerGroup: group,
    clientId,
    jstackEnable: false,
  })),
  query(Code.INVOKE_BROKER_TO_GET_CONSUMER_STATUS, (scene) => ({
    ...ofBoth(scene),
    clientAddr: scene.clientId,
  })),
  query(Code.QUERY_CORRECTION_OFFSET, ({ group, topic }) => ({
    topic,
    compareGroup: group,
    filterGroups: 'other',
  })),
  query(Code.QUERY_CONSUME_QUEUE, ({ queue }) => ({ ...queue, index: 0, count: 1 })),
  query(Code.VIEW_BROKER_STATS_DATA, ({ topic }) => ({
    statsName: 'TOPIC_PUT_NUMS',
    statsKey: topic,
  })),
  query(Code.QUERY_MESSAGE, ({ topic }) => ({
    topic,
    key: 'k1',
    maxNum: 32,
    beginTimestamp: 0,
    endTimestamp: 2 ** 45,
    _UNIQUE_KEY_QUERY: false,
  })),
  {
    code: Code.VIEW_MESSAGE_BY_ID,
    isQuery: true,
    prepare: async (scene) => ({
      fields: { topic: scene.topic, offset: (await scene.fill()).offset },
    }),
  },
  {
    code: Code.CONSUME_MESSAGE_DIRECTLY,
    isQuery: true,
    prepare: async (scene) => {
      const { msgId } = await scene.fill()
      await scene.join()
      const { clientId, group: consumerGroup, servers, topic } = scene
      return { fields: { consumerGroup, clientId, msgId, topic, brokerName: servers.brokerName } }
    },
  },
  query(Code.SWITCH_TIMER_ENGINE, () => ({ E_T: 'F' })),
  {
    code: Code.UPDATE_BROKER_CONFIG,
    isQuery: true,
    prepare: () => ({ body: Buffer.from('fileReservedTime=71') }),
  },
]

type Content = Omit<Prepared, 'code' | 'effect'>
type Effect = (scene: Scene) => Promise<string>

/** Returns a sample that changes the broker's state. Its scene has messages and a committed offset. */
function change(code: number, content: (scene: Scene) => Content, effect: Effect): Sample {
  const prepare: Sample['prepare'] = async (scene) => {
    await scene.fill()
    await scene.commit(1)
    return { ...content(scene), effect: () => effect(scene) }
  }
  return { code, prepare }
}

function creation(code: number, content: (scene: Scene) => Content, effect: Effect): Sample {
  return { code, prepare: (scene) => ({ ...content(scene), effect: () => effect(scene) }) }
}

const topicConfig: Effect = (scene) => scene.query(Code.GET_TOPIC_CONFIG, ofTopic(scene), TOPIC)
const groupConfig: Effect = (scene) =>
  scene.query(Code.GET_SUBSCRIPTIONGROUP_CONFIG, ofGroup(scene), GROUP)
const committed: Effect = (scene) => scene.committed()

function groupBody({ group }: Scene): object {
  const flags = { consumeEnable: true, consumeBroadcastEnable: true, attributes: {} }
  const groupRetryPolicy = { type: 'CUSTOMIZED' }
  return { groupName: group, ...flags, retryQueueNums: 2, retryMaxTimes: 3, groupRetryPolicy }
}

export const ADMIN_CHANGES: readonly Sample[] = [
  creation(
    Code.UPDATE_AND_CREATE_TOPIC,
    ({ topic }) => ({
      fields: { topic, defaultTopic: 'TBW102', ...TOPIC_CONFIG, attributes: '', force: false },
    }),
    topicConfig,
  ),
  creation(
    Code.UPDATE_AND_CREATE_TOPIC_LIST,
    ({ topic }) => ({
      body: { topicConfigList: [{ topicName: topic, ...TOPIC_CONFIG, attributes: {} }] },
    }),
    topicConfig,
  ),
  creation(
    Code.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP,
    (scene) => ({ body: groupBody(scene) }),
    groupConfig,
  ),
  creation(
    Code.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP_LIST,
    (scene) => ({ body: { groupConfigList: [groupBody(scene)] } }),
    groupConfig,
  ),
  change(Code.DELETE_TOPIC_IN_BROKER, (scene) => ({ fields: ofTopic(scene) }), topicConfig),
  change(
    Code.DELETE_TOPIC_IN_BROKER_LIST,
    ({ topic }) => ({ body: { topicList: [topic] } }),
    topicConfig,
  ),
  change(
    Code.DELETE_SUBSCRIPTIONGROUP,
    ({ group }) => ({ fields: { groupName: group, cleanOffset: true } }),
    committed,
  ),
  change(
    Code.DELETE_SUBSCRIPTION_GROUP_LIST,
    ({ group }) => ({ body: { groupNameList: [group], cleanOffset: true } }),
    committed,
  ),
  change(
    Code.INVOKE_BROKER_TO_RESET_OFFSET,
    (scene) => ({
      fields: { ...ofBoth(scene), queueId: QUEUE_ID, offset: 2, timestamp: 0, isForce: true },
    }),
    committed,
  ),
  change(
    Code.CLONE_GROUP_OFFSET,
    ({ group, topic }) => ({
      fields: { srcGroup: group, destGroup: `${group}-copy`, topic, offline: true },
    }),
    (scene) => scene.committed(`${scene.group}-copy`),
  ),
  change(
    Code.UPDATE_AND_GET_GROUP_FORBIDDEN,
    (scene) => ({ fields: { ...ofBoth(scene), readable: false } }),
    (scene) => scene.query(Code.PULL_MESSAGE, scene.pullFields),
  ),
  change(
    Code.SET_MESSAGE_REQUEST_MODE,
    ({ group, topic }) => ({
      body: { topic, consumerGroup: group, mode: 'POP', popShareQueueNum: 1 },
    }),
    (scene) => scene.query(Code.GET_ALL_MESSAGE_REQUEST_MODE, {}),
  ),
]

const ofUser = ({ clientId }: Scene): Fields => ({ username: clientId })
const ofSubject = ({ clientId }: Scene): Fields => ({ subject: `User:${clientId}` })
const userInfo: Effect = (scene) => scene.query(Code.AUTH_GET_USER, ofUser(scene), USER)
const rules: Effect = (scene) => scene.query(Code.AUTH_GET_ACL, ofSubject(scene), RULE)

function user(scene: Scene, userStatus = 'enable'): { fields: Fields; body: object } {
  const body = { ...ofUser(scene), password: 'password-of-a-test', userType: 'Normal', userStatus }
  return { fields: ofUser(scene), body }
}

function rule(scene: Scene, action = 'Pub'): { fields: Fields; body: object } {
  const resource = `Topic:${scene.topic}`
  const entries = [{ resource, actions: [action], sourceIps: ['127.0.0.1'], decision: 'Allow' }]
  const body = { ...ofSubject(scene), policies: [{ policyType: 'Custom', entries }] }
  return { fields: ofSubject(scene), body }
}

/** Returns a sample for a request about an existing user. Without `effect`, the sample is a query. */
function ofAccess(code: number, content: (scene: Scene) => Content, effect?: Effect): Sample {
  const prepare: Sample['prepare'] = async (scene) => {
    await scene.must(Code.AUTH_CREATE_USER, ofUser(scene), user(scene).body)
    if (code !== Code.AUTH_CREATE_ACL)
      await scene.must(Code.AUTH_CREATE_ACL, ofSubject(scene), rule(scene).body)
    return { ...content(scene), ...(effect && { effect: () => effect(scene) }) }
  }
  return { code, isQuery: effect === undefined, prepare }
}

export const ACCESS_SAMPLES: readonly Sample[] = [
  ofAccess(Code.AUTH_GET_USER, (scene) => ({ fields: ofUser(scene) })),
  ofAccess(Code.AUTH_LIST_USER, ({ clientId }) => ({ fields: { filter: clientId } })),
  ofAccess(Code.AUTH_GET_ACL, (scene) => ({ fields: ofSubject(scene) })),
  ofAccess(Code.AUTH_LIST_ACL, ({ clientId, topic }) => ({
    fields: { subjectFilter: clientId, resourceFilter: topic },
  })),
  creation(Code.AUTH_CREATE_USER, user, userInfo),
  ofAccess(Code.AUTH_UPDATE_USER, (scene) => user(scene, 'disable'), userInfo),
  ofAccess(Code.AUTH_DELETE_USER, (scene) => ({ fields: ofUser(scene) }), userInfo),
  ofAccess(Code.AUTH_CREATE_ACL, rule, rules),
  ofAccess(Code.AUTH_UPDATE_ACL, (scene) => rule(scene, 'Sub'), rules),
  ofAccess(
    Code.AUTH_DELETE_ACL,
    (scene) => ({
      fields: { ...ofSubject(scene), policyType: 'Custom', resource: `Topic:${scene.topic}` },
    }),
    rules,
  ),
]

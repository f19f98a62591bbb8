// Valid requests to a NameServer. Each scene registers a broker and cluster of its own, named like its client and group.
import { RequestCode as Code } from '@apogee/protocol'
import type { Fields } from '../harness/raw-client.ts'
import { type Prepared, type Sample, type Scene, TOPIC_CONFIG } from './scene.ts'

const QUEUES = /"(readQueueNums|perm)":\d+/g
const DATA_VERSION = { counter: 1, stateVersion: 0, timestamp: 1000 }

const ofBroker = ({ clientId }: Scene): Fields => ({ brokerName: clientId })
const ofKey = ({ group, topic }: Scene): Fields => ({ namespace: group, key: topic })

function member(scene: Scene): Fields {
  const place = { clusterName: scene.group, brokerAddr: scene.servers.absentAddr, brokerId: 0 }
  return { ...ofBroker(scene), ...place }
}

function registration(scene: Scene): { fields: Fields; body: object } {
  const options = { compressed: false, bodyCrc32: 0, enableActingMaster: false }
  const fields = { ...member(scene), haServerAddr: scene.servers.absentAddr, ...options }
  // A NameServer ignores the first registration of a broker that has only one topic.
  const names = [scene.topic, `${scene.topic}2`]
  const topics = names.map((topicName) => [topicName, { topicName, ...TOPIC_CONFIG }] as const)
  const wrapper = { dataVersion: DATA_VERSION, topicConfigTable: Object.fromEntries(topics) }
  return { fields, body: { filterServerList: [], topicConfigSerializeWrapper: wrapper } }
}

function route(scene: Scene, topic = scene.topic): Promise<string> {
  return scene.query(Code.GET_ROUTEINFO_BY_TOPIC, { topic }, QUEUES, scene.namesrv)
}

function value(scene: Scene): Promise<string> {
  return scene.query(Code.GET_KV_CONFIG, ofKey(scene), undefined, scene.namesrv)
}

function sample(
  code: number,
  content: (scene: Scene) => Omit<Prepared, 'code'> = () => ({}),
  effect?: (scene: Scene) => Promise<string>,
): Sample {
  const prepare: Sample['prepare'] = async (scene) => {
    const { body, fields } = registration(scene)
    await scene.must(Code.REGISTER_BROKER, fields, body, scene.namesrv)
    await scene.must(
      Code.PUT_KV_CONFIG,
      { ...ofKey(scene), value: 'old' },
      undefined,
      scene.namesrv,
    )
    return { ...content(scene), ...(effect && { effect: () => effect(scene) }) }
  }
  return { code, server: 'namesrv', isQuery: effect === undefined, prepare }
}

export const NAMESRV_SAMPLES: readonly Sample[] = [
  ...[
    Code.GET_BROKER_CLUSTER_INFO,
    Code.GET_ALL_TOPIC_LIST_FROM_NAMESERVER,
    Code.GET_SYSTEM_TOPIC_LIST_FROM_NS,
    Code.GET_UNIT_TOPIC_LIST,
    Code.GET_HAS_UNIT_SUB_TOPIC_LIST,
    Code.GET_HAS_UNIT_SUB_UNUNIT_TOPIC_LIST,
    Code.GET_NAMESRV_CONFIG,
  ].map((code) => sample(code)),
  sample(Code.UPDATE_NAMESRV_CONFIG, () => ({ body: Buffer.from('orderMessageEnable=false') })),
  sample(Code.GET_ROUTEINFO_BY_TOPIC, ({ topic }) => ({
    fields: { topic, acceptStandardJsonOnly: true },
  })),
  sample(Code.GET_TOPICS_BY_CLUSTER, ({ group }) => ({ fields: { cluster: group } })),
  sample(Code.GET_BROKER_MEMBER_GROUP, (scene) => ({
    fields: { ...ofBroker(scene), clusterName: scene.group },
  })),
  sample(Code.GET_KV_CONFIG, (scene) => ({ fields: ofKey(scene) })),
  sample(Code.GET_KVLIST_BY_NAMESPACE, ({ group }) => ({ fields: { namespace: group } })),
  sample(Code.QUERY_DATA_VERSION, (scene) => ({ fields: member(scene), body: DATA_VERSION })),
  sample(Code.BROKER_HEARTBEAT, (scene) => ({ fields: member(scene) })),
  sample(Code.PUT_KV_CONFIG, (scene) => ({ fields: { ...ofKey(scene), value: 'new' } }), value),
  sample(Code.DELETE_KV_CONFIG, (scene) => ({ fields: ofKey(scene) }), value),
  sample(Code.WIPE_WRITE_PERM_OF_BROKER, (scene) => ({ fields: ofBroker(scene) }), route),
  sample(Code.ADD_WRITE_PERM_OF_BROKER, (scene) => ({ fields: ofBroker(scene) }), route),
  sample(
    Code.DELETE_TOPIC_IN_NAMESRV,
    ({ group, topic }) => ({ fields: { topic, clusterName: group } }),
    route,
  ),
  sample(
    Code.REGISTER_TOPIC_IN_NAMESRV,
    (scene) => ({
      fields: { topic: `${scene.topic}3` },
      body: { queueDatas: [{ ...ofBroker(scene), readQueueNums: 3, writeQueueNums: 3, perm: 6 }] },
    }),
    (scene) => route(scene, `${scene.topic}3`),
  ),
  // Apache's NameServer unregisters in the background, so only the response is compared.
  sample(
    Code.UNREGISTER_BROKER,
    (scene) => ({ fields: member(scene) }),
    async () => '',
  ),
  {
    code: Code.REGISTER_BROKER,
    server: 'namesrv',
    prepare: (scene) => {
      const { body, fields } = registration(scene)
      // The keys of the body are topic names, which differ between scenes.
      return { fields, body: Buffer.from(JSON.stringify(body)), effect: () => route(scene) }
    },
  },
]

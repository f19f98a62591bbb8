// A user with wildcard rules sends every request and gRPC call for every stored copy of another tenant's messages.

import { Prng } from '@apogee/base'
import { heartbeatRequest } from '@apogee/broker/testing'
import { isDlqTopic, RequestCode, requestCodeName, SystemTopic } from '@apogee/protocol'
import { Draw, type Target, targetsOf } from './draw.ts'
import { GrpcPort } from './grpc-calls.ts'
import type { Peer } from './peer.ts'
import { generateRequest, headerOf } from './requests.ts'
import { Scene, type Shape } from './scene.ts'
import { FOREIGN, requestOf, Tenant } from './tenant.ts'

const USER = 'auditor'
const { SCHEDULE, TIMER, TRANS_CHECK_MAX_TIME, TRANS_HALF } = SystemTopic
const ALLOWED = [
  'Topic:*=Pub,Sub,Get,List',
  'Group:*=Sub,Get,List,Update',
  'Cluster:*=Get,List',
  ...[SCHEDULE, TIMER, TRANS_CHECK_MAX_TIME, TRANS_HALF].map((name) => `Topic:${name}=Sub,Get`),
]
const DENIED = [FOREIGN.topic, FOREIGN.liteParent].map((name) => `Topic:${name}=All=Deny`)
/** Optional fields whose generated values would keep a request from reading. */
const OMITTED = new Set(['copyEnd', 'differentSize', 'maxMsgBytes', 'liteTopic'])

/** Names the topic that stores the target. Each request has its own client id, and a group that has consumed nothing. */
class CopyDraw extends Draw {
  private readonly request: string

  constructor(scene: Scene, target: Target, request: string) {
    super(new Prng(1), target, scene.world.clock.wallMs(), 'plain', false)
    this.request = request
  }

  override topic(): string {
    const { properties, topic } = this.message
    return (this.request.includes('WAITING') && properties.get('REAL_TOPIC')) || topic
  }

  override group(): string {
    return this.request.includes('DEAD_LETTERS') ? this.topic().replace('%DLQ%', '') : this.request
  }

  override client(): string {
    return this.request
  }
}

/** Returns the names of the requests and methods that have returned or copied a message of the other tenant. */
export async function sweepCopies(
  shape: Shape,
  enableRetryTopicV2: boolean,
  isDenied: boolean,
): Promise<string[]> {
  const checks = { transactionTimeOut: 500, transactionCheckInterval: 500, transactionCheckMax: 1 }
  const scene = await new Scene(1, shape, { ...checks, enableRetryTopicV2 }).start()
  const foreign = await new Tenant(scene, FOREIGN).moveIn('Pub,Sub')
  const copies = async (): Promise<Target[]> =>
    (await targetsOf(scene, foreign)).filter(({ message }) =>
      Buffer.from(message.body).includes(FOREIGN.mark),
    )
  await scene.pass(3000)
  // Another group dead-letters one message of each topic, including the retry and dead-letter topics.
  for (const { message } of oneOfEach(await copies())) {
    const header = {
      offset: message.physicalOffset,
      group: `second${message.physicalOffset}`,
      delayLevel: -1,
    }
    if (message.topic !== TRANS_HALF)
      await scene.served(scene.admin, requestOf(RequestCode.CONSUMER_SEND_MSG_BACK, header))
  }
  scene.addUser(USER, ...ALLOWED, ...(isDenied ? DENIED : []))
  const targets = oneOfEach(await copies())
  const peers = scene.nodes.map(({ address }) => scene.peer(USER, address))
  const paths: string[] = []
  let count = (await copies()).length
  for (const handler of scene.master.broker!.registry.list()) {
    const name = requestCodeName(handler.code)
    const end = scene.master.services.store.commitLog.confirmed
    for (const peer of peers) {
      void peer.ask(heartbeatRequest({ clientId: name, group: name, topic: 'open' }))
      for (const target of targets) {
        const request = generateRequest(
          handler.code,
          headerOf(handler),
          new CopyDraw(scene, target, name),
        )
        void peer.ask({
          ...request,
          fields: [...request.fields!].filter(([key]) => !OMITTED.has(key)),
        })
      }
    }
    await scene.pass(40)
    const before = count
    if (scene.master.services.store.commitLog.confirmed > end) count = (await copies()).length
    if (takeBytes(peers).includes(FOREIGN.mark) || count > before) paths.push(name)
  }
  paths.push(...(await sweepGrpc(scene, targets)))
  if (takeBytes(peers).includes(FOREIGN.mark)) paths.push('a late response')
  return paths
}

async function sweepGrpc(scene: Scene, targets: readonly Target[]): Promise<string[]> {
  // A new gRPC group starts at the end of a queue unless it has an offset.
  const consumerGroup = 'ReceiveMessage'
  const create = RequestCode.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP
  await scene.served(scene.admin, requestOf(create, {}, { groupName: consumerGroup }))
  for (const topic of targets.map(({ message }) => message.topic).filter(isDlqTopic)) {
    const header = { consumerGroup, topic, queueId: 0, commitOffset: 0 }
    await scene.served(scene.admin, requestOf(RequestCode.UPDATE_CONSUMER_OFFSET, header))
  }
  const grpc = new GrpcPort(scene)
  const calls = [...grpc.methods.keys()].flatMap((method) =>
    targets.map((target) => ({
      method,
      call: grpc.call(method, new CopyDraw(scene, target, method), USER),
    })),
  )
  await scene.pass(2000)
  const leaks = calls.filter(({ call }) => Buffer.concat(call.answers).includes(FOREIGN.mark))
  return [...new Set(leaks.map(({ method }) => method))]
}

/** Keeps one message of each topic; in a topic with waiting messages, one for each destination. */
function oneOfEach(targets: readonly Target[]): Target[] {
  const keyOf = ({ message }: Target): string =>
    `${message.topic} ${message.properties.get('REAL_TOPIC')}`
  return [...new Map(targets.map((target) => [keyOf(target), target])).values()]
}

function takeBytes(peers: readonly Peer[]): Buffer {
  return Buffer.concat(peers.flatMap(({ received }) => received.splice(0)))
}

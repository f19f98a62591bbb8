import { deepEqual, equal, match, rejects } from 'node:assert/strict'
import { test } from 'node:test'
import { silentLogger } from '@apogee/base'
import { RequestCode, ResponseCode } from '@apogee/protocol'
import { HandlerRegistry, handler, RemotingServer, success } from '@apogee/remoting'
import { ClusterWorld } from '../replication/slave/testing/cluster-world.ts'
import { topicRequest } from '../testing/requests.ts'
import { type Addressee, address } from './addressee.ts'
import { PeerClient } from './peer-client.ts'

const SEED = 83_000
const HOST = '10.0.0.1'
const ADDRESS = `${HOST}:10911`
const WANTED: Addressee = { clusterName: 'DefaultCluster', brokerName: 'broker-a', brokerId: 0 }
const WRONG = { code: 'BROKER_IDENTITY_WRONG' }

function peersOf({ client, world }: ClusterWorld): PeerClient {
  return new PeerClient({ client, clock: world.clock, log: silentLogger })
}

/** Starts a broker that checks nothing, as Apache's. Returns the codes of the requests that it serves. */
async function unchecking(cluster: ClusterWorld, brokerName: string): Promise<number[]> {
  const served: number[] = []
  const body = Buffer.from(`brokerClusterName=DefaultCluster\nbrokerName=${brokerName}\nbrokerId=0`)
  const handlers = [RequestCode.GET_BROKER_CONFIG, RequestCode.UPDATE_AND_CREATE_TOPIC].map(
    (code) => {
      const handle = () => {
        served.push(code)
        return success(body)
      }
      return handler({ code, lane: 'admin', header: {}, handle })
    },
  )
  const deps = { env: cluster.world.host(HOST).boot(), log: silentLogger }
  const registry = new HandlerRegistry().add(...handlers)
  await cluster.settle(
    new RemotingServer({ host: HOST, port: 10911 }, { ...deps, registry }).start(),
  )
  return served
}

test('a peer that checks nothing is asked who it is, once for each connection', async () => {
  const cluster = new ClusterWorld(SEED)
  const peers = peersOf(cluster)
  const create = () => cluster.settle(peers.invoke(ADDRESS, WANTED, topicRequest('t', 1), 1000))
  const ours = await unchecking(cluster, 'broker-a')
  equal(peers.verified(ADDRESS, WANTED), null)
  await create()
  await create()
  deepEqual(ours, [26, 17, 17])
  equal(peers.verified(ADDRESS, WANTED)?.name, ADDRESS)
  await rejects(cluster.settle(peers.verify(ADDRESS, { ...WANTED, storeId: 'a' }, 1000)), WRONG)

  cluster.world.host(HOST).kill()
  await cluster.pass(100)
  const theirs = await unchecking(cluster, 'broker-b')
  await rejects(create(), WRONG)
  equal(peers.verified(ADDRESS, WANTED), null)
  deepEqual(theirs, [26])
})

test('a broker refuses requests for another one before any handler acts', async () => {
  const cluster = new ClusterWorld(SEED + 1)
  const node = cluster.node(HOST, { namesrvAddr: '' })
  await node.start()
  const { replicaSetId, storeId } = node.services.identity
  const own = { ...WANTED, replicaSetId, storeId }
  const create = (addressee: Addressee) => {
    const request = topicRequest('t', 1)
    return cluster.ask(ADDRESS, { ...request, fields: address(new Map(request.fields), addressee) })
  }
  for (const fact of Object.keys(own)) {
    const answer = await create({ ...own, [fact]: fact === 'brokerId' ? 1 : 'other' })
    equal(answer.code, ResponseCode.NO_PERMISSION)
    match(answer.remark ?? '', new RegExp(`^\\[BROKER_IDENTITY_WRONG\\].* its ${fact} is `))
  }
  const foreign = { ...WANTED, replicaSetId: 'other' }
  const asked = peersOf(cluster).invoke(ADDRESS, foreign, topicRequest('t', 1), 1000)
  await rejects(cluster.settle(asked), WRONG)
  equal(node.services.topics.select('t'), undefined)
  equal((await create(own)).code, ResponseCode.SUCCESS)
})

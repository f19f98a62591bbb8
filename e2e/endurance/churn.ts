// Creates and discards connections, client IDs and metadata, faster than real applications could on a small machine.
import { equal } from 'node:assert/strict'
import { once } from 'node:events'
import type { IncomingMessage } from 'node:http'
import { get } from 'node:https'
import { connect, type Socket } from 'node:net'
import { text } from 'node:stream/consumers'
import { connect as connectTls } from 'node:tls'
import { RequestCode } from '@apogee/protocol'
import { ADMIN } from '../access/conf.ts'
import { keysOf } from '../access/operator.ts'
import { encodeRequest, RawClient } from '../harness/raw-client.ts'
import { type Member, REQUEST_TIMEOUT_MS } from './deployment.ts'
import { createResources, deleteResources } from './resources.ts'
import type { Site } from './site.ts'

const HOST = '127.0.0.1'
const CONNECTION_INTERVAL_MS = 2000
const SCRAPE_INTERVAL_MS = 15_000
const METADATA_INTERVAL_MS = 4000
/** Brokers refuse it, but any response will do. */
const REQUEST = encodeRequest(RequestCode.GET_BROKER_CLUSTER_INFO, 1, {}, Buffer.alloc(0))

export async function runChurn(site: Site): Promise<void> {
  const { activities, members, schedule } = site
  const permanent = members.filter(({ isRestarted }) => !isRestarted)
  await Promise.all([
    schedule.repeat(METADATA_INTERVAL_MS, async (round) => {
      const name = `${site.name}-idle-${round}`
      await createResources(site, name, { consumer: 'push', topicType: 'mixed' })
      await activities.attempt('client that never unregisters', () => register(site, name))
      await deleteResources(site, name)
    }),
    schedule.repeat(CONNECTION_INTERVAL_MS, async () => {
      for (const member of permanent) await connectBriefly(site, member)
    }),
    schedule.repeat(SCRAPE_INTERVAL_MS, async () => {
      for (const member of permanent) {
        await activities.retry('HTTPS probe', () => fetchPage(site, member, '/livez'))
        await activities.retry('metrics scrape', () => fetchPage(site, member, '/metrics'))
      }
    }),
  ])
}

async function register({ addresses, cluster, name: site }: Site, name: string): Promise<void> {
  const subscriptionDataSet = [
    { topic: name, subString: '*', expressionType: 'TAG', subVersion: 1 },
  ]
  const consumer = {
    groupName: name,
    consumeType: 'CONSUME_PASSIVELY',
    messageModel: 'CLUSTERING',
    consumeFromWhere: 'CONSUME_FROM_FIRST_OFFSET',
    subscriptionDataSet,
  }
  const heartbeat = {
    clientID: name,
    producerDataSet: [{ groupName: name }],
    consumerDataSet: [consumer],
  }
  const client = await RawClient.connect(
    site === 'raft' ? addresses.namesrv : cluster.master.address,
  )
  client.keys = keysOf(name)
  try {
    const { code, remark } = await client.request(
      RequestCode.HEART_BEAT,
      {},
      Buffer.from(JSON.stringify(heartbeat)),
    )
    equal(code, 0, `code ${code}: ${remark}`)
  } finally {
    client.close()
  }
}

async function connectBriefly({ activities, installation }: Site, member: Member): Promise<void> {
  const address = { host: HOST, port: member.server.port }
  await Promise.all([
    ...[...member.ports, member.httpPort].map((port) =>
      activities.attempt('TCP probe', () => closeAfter(connect(port, HOST), 'connect')),
    ),
    activities.attempt('short connection', () => requestOnce(connect(address))),
    activities.attempt('short TLS connection', () =>
      requestOnce(connectTls({ ...address, ca: installation.ca })),
    ),
  ])
}

async function requestOnce(socket: Socket): Promise<void> {
  socket.write(REQUEST)
  await closeAfter(socket, 'data')
}

async function closeAfter(socket: Socket, event: 'connect' | 'data'): Promise<void> {
  try {
    await once(socket, event, { signal: AbortSignal.timeout(REQUEST_TIMEOUT_MS) })
  } finally {
    socket.destroy()
  }
}

async function fetchPage(
  { installation }: Site,
  { httpPort }: Member,
  path: string,
): Promise<void> {
  const options = {
    ca: installation.ca,
    auth: `${ADMIN.accessKey}:${ADMIN.secretKey}`,
    agent: false,
    signal: AbortSignal.timeout(REQUEST_TIMEOUT_MS),
  }
  const response = await new Promise<IncomingMessage>((resolve, reject) => {
    get(`https://${HOST}:${httpPort}${path}`, options, resolve).on('error', reject)
  })
  equal(response.statusCode, 200, await text(response))
}

// Simulated clusters whose `broker-1` has large tables and many clients.
import type { Broker } from '@apogee/broker'
import {
  brokerHost,
  credentialsFor,
  FakeConnection,
  largeGroup,
  largeTopic,
  SECURED,
  type TableSizes,
  writeLargeTables,
} from '@apogee/broker/testing'
import { BROKER_1, BROKER_2 } from './admin-world.ts'
import { DeadLetterWorld } from './dead-letter-world.ts'
import { MESSAGE_ID } from './outage-entries.ts'
import { RAFT_PEERS } from './scale-entries.ts'

export interface ClusterSize extends TableSizes {
  readonly clients: number
}

/** Leaves room below the limits for system topics and groups, and for those of a test. */
export function sizeOf(entries: number): ClusterSize {
  const clients = entries * 0.16
  const groups = entries - 100
  const offsets = entries === 100_000 ? 999_900 : entries * 2
  return { topics: groups - clients, retryTopics: clients, groups, offsets, clients }
}

async function emptyWorld(size: ClusterSize): Promise<DeadLetterWorld> {
  const values = {
    ...SECURED,
    // The test consumer does not sign its heartbeats, and sends only one.
    authenticationWhitelist: '34',
    authorizationWhitelist: '34',
    channelExpiredTimeout: 3_600_000,
    haAllowedPeers: '10.0.0.0/24',
    registerNameServerPeriod: 30_000,
  }
  const secured = { keys: credentialsFor('admin'), namesrv: SECURED }
  const world = new DeadLetterWorld(1, values, undefined, secured)
  world.keepsHistory = true
  await world.startNameServer()
  writeLargeTables(world.machine(brokerHost(1)).disk, size)
  return world
}

/** The second master is small. Both have `orders` with a message, and `billing` with a consumer. */
export async function largeMasters(size: ClusterSize): Promise<DeadLetterWorld> {
  const world = await emptyWorld(size)
  addClients(await world.startBroker(1), size.clients)
  await world.startBroker(2)
  await world.prepare()
  await world.send('orders', 1, { keys: 'k' })
  const { messages } = world.admin
  const properties = new Map([['UNIQ_KEY', MESSAGE_ID]])
  const message = {
    topic: 'orders',
    body: Buffer.from('m'),
    tags: 'tag',
    keys: `lost ${MESSAGE_ID}`,
  }
  const place = { address: BROKER_2, brokerName: 'broker-2', queueId: 0 }
  await world.settle(messages.send({ ...message, properties }, place))
  await world.bury(['dead'])
  const brokers = [BROKER_1, BROKER_2]
  await world.consumer({ group: 'billing', topic: 'orders', producerGroup: 'shop', brokers })
  return world
}

export async function largeRaftGroup(size: ClusterSize): Promise<DeadLetterWorld> {
  const world = await emptyWorld(size)
  const founder = world.node(brokerHost(1), { brokerName: 'broker-1' })
  await founder.start()
  await founder.stop()
  const raft = { brokerName: 'broker-1', enableDLegerCommitLog: true, dLegerPeers: RAFT_PEERS }
  for (const id of [0, 1, 2]) await world.startBroker(id + 1, { ...raft, dLegerSelfId: `n${id}` })
  await world.pass(10_000)
  return world
}

function addClients({ services }: Broker, count: number): void {
  const { consumers, locks, producers } = services!
  const mode = {
    consumeType: 'CONSUME_PASSIVELY',
    messageModel: 'CLUSTERING',
    consumeFromWhere: 'CONSUME_FROM_LAST_OFFSET',
  } as const
  const all = { subString: '*', tagsSet: [], codeSet: [], subVersion: 1, classFilterMode: false }
  for (let index = 0; index < count; index++) {
    const [group, topic, clientId] = [largeGroup(index), largeTopic(index), `client-${index}`]
    const client = { connection: new FakeConnection(), clientId, language: 0, version: 400 }
    const subscriptions = [{ ...all, topic, expressionType: 'TAG' }]
    consumers.register({ group, client, mode, subscriptions, fingerprint: 0, notify: false })
    producers.register(group, client)
    locks.tryLockBatch(group, [{ topic, brokerName: 'broker-1', queueId: 0 }], clientId)
  }
}

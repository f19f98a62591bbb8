// Starts the servers of one product for a Java application.
import { join } from 'node:path'
import { startNamesrv } from '../../e2e/harness/name-server.ts'
import { createGroup, createTopics, waitForRoute } from '../../e2e/harness/raw-client.ts'
import type { Candidate, CandidateOptions } from '../candidates/candidate.ts'
import { startGrpcServer } from '../candidates/grpc-server.ts'
import { type PairName, ReplicaSet } from '../candidates/pair.ts'
import { startCandidate, withProfile } from '../candidates/start-candidate.ts'
import type { Driver, Subscription } from './java-load.ts'
import { KAFKA_RETENTION, NATS_RETENTION, SMALL_FILES } from './retention.ts'

export type ProductName = PairName | 'kafka' | 'nats'

export interface Setup {
  /** The client of Apogee and Apache. Kafka and NATS have one each. */
  driver: Driver
  raft?: boolean
  /** Applies the settings of retention.ts. */
  shortRetention?: boolean
  /** The program of another build of Apogee. */
  bin?: string
}

export interface Deployment {
  driver: Driver
  /** The address that clients are configured with. */
  address: string
  brokers: readonly Pick<Candidate, 'address' | 'port' | 'pid'>[]
  /** Creates the topics and the group, unless the driver does. */
  create?(subscription: Subscription): Promise<void>
}

const PEERS = {
  kafka: { driver: 'KafkaDriver', retention: KAFKA_RETENTION },
  nats: { driver: 'NatsDriver', retention: NATS_RETENTION },
} as const
const MESSAGE_TYPES: Partial<Record<Driver, string>> = {
  TransactionDriver: 'TRANSACTION',
  TimerDriver: 'DELAY',
}

export async function deploy(
  name: ProductName,
  { driver, raft = false, shortRetention = false }: Setup,
  options: CandidateOptions,
  cleanup: AsyncDisposableStack,
): Promise<Deployment> {
  // Apogee writes its CPU profile only on a clean shutdown.
  const isProfiled = name === 'apogee' && options.profileFolder !== null
  const end = (server: Pick<Candidate, 'stop' | 'kill'>): Promise<void> =>
    isProfiled ? server.stop() : server.kill()
  if (name === 'kafka' || name === 'nats') {
    const conf = shortRetention ? PEERS[name].retention : {}
    const server = cleanup.adopt(await startCandidate(name, { ...options, conf }), end)
    return { driver: PEERS[name].driver, address: server.address, brokers: [server] }
  }
  if (driver === 'GrpcDriver') {
    const server = cleanup.adopt(await startGrpcServer(name, options), end)
    const create = creator(driver, server.namesrvAddr, [{ address: server.brokerAddr }])
    return { driver, address: server.address, brokers: [server], create }
  }
  const files = shortRetention ? SMALL_FILES : {}
  if (raft) {
    const topology = { masters: 3, slaves: false, raft, memberConfs: [files, files, files] }
    const group = await withProfile(options.profileFolder, () =>
      ReplicaSet.start(name, { ...options, ...topology, role: 'SYNC_MASTER' }),
    )
    cleanup.defer(() => group.end())
    const leader = cleanup.adopt(await group.leader(), end)
    // DLedger copies topics to its followers only periodically.
    const create = creator(driver, group.namesrvAddr, name === 'apache' ? group.masters : [leader])
    return { driver, address: group.namesrvAddr, brokers: group.masters, create }
  }
  const namesrv = await startNamesrv(name, join(options.folder, 'namesrv'))
  cleanup.defer(() => namesrv.kill())
  const { address } = namesrv
  const conf = { ...files, namesrvAddr: address }
  const brokers = [cleanup.adopt(await startCandidate(name, { ...options, conf }), end)]
  return { driver, address, brokers, create: creator(driver, address, brokers) }
}

function creator(driver: Driver, namesrvAddr: string, brokers: readonly { address: string }[]) {
  const attributes = `+message.type=${MESSAGE_TYPES[driver] ?? 'NORMAL'}`
  return async ({ group, topics, queues }: Subscription): Promise<void> => {
    for (const { address } of brokers) {
      await createTopics(address, topics, queues, { attributes })
      await createGroup(address, group)
    }
    for (const topic of topics) await waitForRoute(namesrvAddr, topic)
  }
}

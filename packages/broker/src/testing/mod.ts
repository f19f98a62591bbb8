// For tests in other packages: real NameServers and brokers on simulated machines, and hand-made requests to them.
export { BackupMachine, FOLDER as BACKUP_FOLDER } from '../backup/testing/backup-machine.ts'
export { isStoreFile } from '../handover/store-files.ts'
export { isLeader } from '../replication/raft/testing/raft-brokers.ts'
export { writeSteadily } from '../replication/raft/testing/steady-writer.ts'
export { Stores } from '../replication/raft/testing/stores.ts'
export { WitnessGroup } from '../replication/raft/testing/witness-group.ts'
export { ClusterWorld } from '../replication/slave/testing/cluster-world.ts'
export { DedupTable } from '../send/dedup/dedup-table.ts'
export { systemQueues, writeAgedStore } from './aged-store.ts'
export { sendResultOf, TopicRequests } from './dedup.ts'
export { FakeConnection } from './fake-connection.ts'
export { runningInfoHandler } from './java-consumer.ts'
export { largeGroup, largeTopic, type TableSizes, writeLargeTables } from './large-tables.ts'
export { ackHeader, type Popped, popFields, poppedFrom } from './pop.ts'
export { mapPort } from './port-mapping.ts'
export { REMOVALS } from './removals.ts'
export { heartbeatRequest, messagesOf, pullRequest, sendRequest, topicRequest } from './requests.ts'
export { addUser, credentialsFor, SECURED, signedClient } from './secured.ts'
export {
  BROKER_PORT,
  BrokerNode,
  brokerHost,
  NAMESRV_PORT,
  nameServerHost,
  type ServerOptions,
  ServerWorld,
} from './server-world.ts'

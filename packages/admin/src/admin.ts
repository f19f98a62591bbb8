import type { Env } from '@apogee/env'
import { GroupAdmin } from './group-admin.ts'
import { AccessOperations } from './operations/access/access-operations.ts'
import { UserOperations } from './operations/access/user-operations.ts'
import { BrokerOperations } from './operations/broker-operations.ts'
import { ClientOperations } from './operations/client-operations.ts'
import { ClusterOperations } from './operations/cluster-operations.ts'
import { DeadLetterOperations } from './operations/dead-letters/dead-letter-operations.ts'
import { DivergenceOperations } from './operations/divergence-operations.ts'
import { GroupDivergenceOperations } from './operations/group-divergence-operations.ts'
import { MessageOperations } from './operations/message/message-operations.ts'
import { NamesrvOperations } from './operations/namesrv-operations.ts'
import { OffsetOperations } from './operations/offset-operations.ts'
import { RaftOperations } from './operations/raft-operations.ts'
import { MessageSearch } from './operations/search/message-search.ts'
import { TopicOperations } from './operations/topic/topic-operations.ts'
import { AdminTransport, type AdminTransportOptions } from './transport/admin-transport.ts'

/**
 * Administers a cluster from code (Java: DefaultMQAdminExt). Operations are grouped by their subject. An operation that
 * asks several brokers returns the results of those that answer, and names the others in `problems`; when none answers, it
 * rejects. Errors are AdminErrors with a stable `code`.
 *
 *     const admin = await mq.admin()
 *     await admin.topics.create('orders', { queues: 8 })
 *     const { totalLag } = await admin.groups.lag('billing')
 */
export class Admin {
  readonly cluster: ClusterOperations
  readonly brokers: BrokerOperations
  readonly raft: RaftOperations
  readonly divergences: DivergenceOperations
  readonly groupDivergences: GroupDivergenceOperations
  readonly topics: TopicOperations
  readonly groups: GroupAdmin
  readonly offsets: OffsetOperations
  readonly messages: MessageOperations
  readonly search: MessageSearch
  readonly deadLetters: DeadLetterOperations
  readonly clients: ClientOperations
  readonly namesrv: NamesrvOperations
  readonly users: UserOperations
  readonly access: AccessOperations
  readonly transport: AdminTransport

  constructor(transport: AdminTransport) {
    this.transport = transport
    this.cluster = new ClusterOperations(transport)
    this.brokers = new BrokerOperations(transport, this.cluster)
    this.raft = new RaftOperations(transport, this.cluster, this.brokers)
    this.groupDivergences = new GroupDivergenceOperations(transport, this.brokers)
    this.divergences = new DivergenceOperations(transport, this.brokers)
    this.topics = new TopicOperations(transport, this.cluster)
    this.clients = new ClientOperations(transport, this.cluster, this.brokers, this.topics)
    this.offsets = new OffsetOperations(transport, this.topics)
    this.namesrv = new NamesrvOperations(transport)
    this.messages = new MessageOperations(transport, this.cluster, this.topics, this.offsets)
    this.search = new MessageSearch(this)
    this.groups = new GroupAdmin(transport, this)
    this.deadLetters = new DeadLetterOperations(this)
    this.users = new UserOperations(transport, this.cluster)
    this.access = new AccessOperations(transport, this)
  }

  /** Creates an Admin with its own connections, which `close` ends. */
  static connect(options: AdminTransportOptions, env: Pick<Env, 'clock' | 'net'>): Admin {
    return new Admin(new AdminTransport(options, env))
  }

  close(): Promise<void> {
    return this.transport.close()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }
}

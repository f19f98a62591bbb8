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
import { HistoryOperations } from './operations/history-operations.ts'
import { MaintenanceOperations } from './operations/maintenance/maintenance-operations.ts'
import { MessageOperations } from './operations/message/message-operations.ts'
import { NamesrvOperations } from './operations/namesrv-operations.ts'
import { OffsetOperations } from './operations/offset-operations.ts'
import { reportMissed } from './operations/partial-results.ts'
import { RaftOperations } from './operations/raft-operations.ts'
import { RetirementOperations } from './operations/retirement-operations.ts'
import { MessageSearch } from './operations/search/message-search.ts'
import { StandbyOperations } from './operations/standby/standby-operations.ts'
import { TopicOperations } from './operations/topic/topic-operations.ts'
import { AdminTransport, type AdminTransportOptions } from './transport/admin-transport.ts'

/**
 * The administration client (Java: DefaultMQAdminExt), created by `connectAdmin()`. Operations are grouped by resource,
 * and fail with an AdminError that has a stable `code`.
 *
 * An operation on several brokers returns the results of those that respond and lists the others in `problems`, so check
 * `problems` after a change. It rejects if no broker responds. A `where` argument selects the brokers.
 * `problems` also names brokers that are down and not retired. An incomplete result without that field, such as an array
 * or a finished scan, gets it as a non-enumerable property, and a "not found" error has it too.
 */
export class Admin {
  /** Broker discovery and cluster status. */
  readonly cluster: ClusterOperations
  /** Server events, and the last 24 hours of traffic and lag. */
  readonly history: HistoryOperations
  /** Broker settings, statistics and storage cleanup. */
  readonly brokers: BrokerOperations
  /** Permanent removal of brokers. */
  readonly retirement: RetirementOperations
  /** Whether a server can be stopped safely. */
  readonly maintenance: MaintenanceOperations
  /** The lag of a standby site, switches between sites, and unreplicated messages. */
  readonly standby: StandbyOperations
  /** Raft group membership and leadership. */
  readonly raft: RaftOperations
  /** Recovery from diverged master and slave logs. */
  readonly divergences: DivergenceOperations
  /** Recovery from diverged logs in a Raft group. */
  readonly groupDivergences: GroupDivergenceOperations
  /** Topic management, routes and statistics. */
  readonly topics: TopicOperations
  /** Consumer group management, lag and diagnosis. */
  readonly groups: GroupAdmin
  /** Queue offsets and consumer offsets. */
  readonly offsets: OffsetOperations
  /** Message lookup, sending and traces. */
  readonly messages: MessageOperations
  /** Message browsing, sampling and timelines. */
  readonly search: MessageSearch
  /**
   * Dead-letter inspection and resending.
   *
   * ```ts
   * const selection = await admin.deadLetters.select('billing')
   * for await (const { outcomes } of admin.deadLetters.resolve(selection, { to: 'group' })) console.log(outcomes)
   * ```
   */
  readonly deadLetters: DeadLetterOperations
  /** Connected producers and consumers. */
  readonly clients: ClientOperations
  /** NameServer settings, key-value configuration and broker write permissions. */
  readonly namesrv: NamesrvOperations
  /** Users and ACL rules. */
  readonly users: UserOperations
  /**
   * Permissions, password rotation and the audit log.
   *
   * ```ts
   * await admin.access.grant('shop', { sendsTo: ['orders'] })
   * const { allowed, rule } = await admin.access.check('shop', { resource: 'Topic:orders', actions: ['Pub'] })
   * ```
   */
  readonly access: AccessOperations
  /** The low-level transport, which sends raw remoting requests to a server address. */
  readonly transport: AdminTransport

  constructor(transport: AdminTransport) {
    this.transport = transport
    this.cluster = new ClusterOperations(transport)
    this.brokers = new BrokerOperations(transport, this.cluster)
    this.history = new HistoryOperations(transport, this.cluster)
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
    this.retirement = new RetirementOperations(this)
    this.maintenance = new MaintenanceOperations(transport, this.cluster)
    this.standby = new StandbyOperations(transport)
    this.users = new UserOperations(transport, this.cluster)
    this.access = new AccessOperations(transport, this)
    reportMissed(this, (scoped) => new Admin(scoped))
  }

  /**
   * Creates an Admin with its own connections. Applications use `connectAdmin`, because `apogee` exports only the type.
   *
   * @internal
   */
  static connect(options: AdminTransportOptions, env: Pick<Env, 'clock' | 'net'>): Admin {
    return new Admin(new AdminTransport(options, env))
  }

  /** Closes the connections. */
  close(): Promise<void> {
    return this.transport.close()
  }

  /** Calls `close` at the end of an `await using` block. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }
}

// Connects the users of a broker with their file, their handlers and the other servers.

import { accessHandlers, overriddenBy, UserService, userHandlers } from '@apogee/access'
import type { AccessFacts, PeerReport } from '@apogee/protocol'
import { type Handler, isLoopbackHost, RemotingClient } from '@apogee/remoting'
import { ConfigFile } from '@apogee/store'
import type { BrokerDeps, StartDeps } from './broker-deps.ts'
import { clientOptions } from './broker-options.ts'
import type { BaseServices } from './broker-store.ts'
import type { BrokerConfig } from './config/broker-config.ts'
import { replicationProof } from './replication/peer-trust.ts'
import type { RaftMember } from './replication/raft/raft-member.ts'
import { apacheUserFolders, userPathsOfStore } from './users/store-files.ts'
import { SyncPeers } from './users/sync-peers.ts'
import { UserSync } from './users/user-sync.ts'

/** The users of a broker whose store is open. While access control is off, it opens no file and sends nothing. */
export class BrokerUsers {
  /** Null while access control is off. */
  readonly service: UserService | null = null
  /** Set once the broker has its Raft node. */
  raft: RaftMember | null = null
  private readonly sync: UserSync | null = null
  private readonly client: RemotingClient | null = null
  private readonly config: BrokerConfig
  private readonly deps: BrokerDeps

  constructor(base: BaseServices, deps: StartDeps) {
    const { access, config, outer } = base
    const { clientTls, env, log } = deps
    const { values } = config
    this.config = config
    this.deps = deps
    if (access === null) return
    const paths = userPathsOfStore(values.storePathRootDir)
    const checksums = base.store.configChecksums
    const users = new UserService(access, paths, {
      disk: env.disk,
      openFile: (path, options) => new ConfigFile(path, { ...options, checksums }),
    })
    // This client sends no pings, because it is connected to every broker after a change.
    const { liveness: _pings, ...options } = clientOptions(values, clientTls)
    const client = new RemotingClient(options, { env, log, signer: access.signer })
    client.otherHost = (address) => base.client.otherHost(address)
    const peers = new SyncPeers(config, {
      client,
      clock: env.clock,
      isOwn: (address) => base.advertised.isOwn(address),
      replicas: () => this.raft?.node.peers.flatMap(({ address }) => address || []) ?? [],
    })
    const shortage = (members: ReadonlySet<string>): string | null => this.shortage(members)
    const sync = new UserSync({ ...env, users, peers, client, log, shortage })
    // A change that was made before this broker was registered has not been pushed to it.
    outer.onAnswer(() => sync.syncSoon())
    users.sync = sync
    this.service = users
    this.sync = sync
    this.client = client
  }

  /** Reads the file, and takes the users of the other servers. Rejects with USER_FILE_DAMAGED or a DiskError. */
  async start(): Promise<void> {
    const { service, sync } = this
    const hasFile = service?.load() ?? false
    const folders = apacheUserFolders(this.config.values.storePathRootDir, this.deps.env.disk)
    if (folders.length > 0 && !hasFile) {
      this.deps.log.warn(
        { event: 'apache_users_found', folders },
        'The store contains Apache users and rules, which are not loaded: copy them from a running broker with `apogee access import`',
      )
    }
    await sync?.start(hasFile)
    service?.watchSources()
    await service?.save()
  }

  /** Resolves to the error if the users could not be saved. */
  async stop(): Promise<Error | null> {
    this.sync?.stop()
    await this.client?.close()
    return (await this.service?.close()) ?? null
  }

  /** See UserSync.exchangeWith. */
  async exchangeWith(address: string): Promise<boolean> {
    if (this.sync === null || this.service!.control.inner === null) return true
    return await this.sync.exchangeWith(address)
  }

  handlers(): Handler[] {
    const users = this.service
    const member = (): string => this.member(this.ownId())
    return [
      ...userHandlers({ users, member, share: (name) => this.share(name) }),
      ...accessHandlers({ users, member, facts: () => this.facts() }),
    ]
  }

  private async share(name: string): Promise<{ shortage: string | null; peers: PeerReport[] }> {
    const { control } = this.service!
    const others = await this.sync!.share(name)
    const stored = new Set(others.flatMap(({ member = '', missed }) => (missed ? [] : member)))
    // A server with another secret accepts the administrator's request too, and keeps that secret.
    for (const one of name === control.innerUser ? others : [])
      one.overridden ??=
        one.missed && `this server may have a different cluster secret: ${one.missed}`
    const own = {
      address: '',
      member: this.member(this.ownId()),
      overridden: overriddenBy(control, name),
    }
    const absent = this.raftReports(({ id }) => !stored.has(this.member(id)))
    return { shortage: this.shortage(stored), peers: [own, ...others, ...absent] }
  }

  /** The members of a Raft group are known even if they have never registered. */
  private raftReports(
    isMissed: (peer: { id: string; isConnected: boolean }) => boolean,
  ): PeerReport[] {
    const missed = 'this Raft member does not respond'
    return (this.raft?.node.peers ?? [])
      .filter(isMissed)
      .map(({ address, id }) => ({ address, member: this.member(id), missed }))
  }

  private facts(): Partial<AccessFacts> {
    const { values } = this.config
    const hasPeerPort = values.enableDLegerCommitLog || values.brokerRole !== 'SLAVE'
    return {
      replicationProof: hasPeerPort
        ? replicationProof(values, this.service?.control ?? null)
        : null,
      raftId: this.raft === null ? undefined : this.ownId(),
      peers: this.sync?.reports().concat(
        { address: '', member: this.member(this.ownId()) },
        this.raftReports(({ isConnected }) => !isConnected),
        this.service!.proxies.reports(),
      ),
      listensBeyondLoopback: !isLoopbackHost(values.bindAddress),
      apacheUserFolders: apacheUserFolders(values.storePathRootDir, this.deps.env.disk),
      ...this.deps.accessFacts?.(),
    }
  }

  /** The brokerId of a member of a Raft group changes with its role. */
  private ownId(): string {
    const { brokerId, dLegerSelfId, enableDLegerCommitLog } = this.config.values
    return enableDLegerCommitLog ? dLegerSelfId : String(brokerId)
  }

  private member(id: string): string {
    const { brokerClusterName, brokerName } = this.config.values
    return `${brokerClusterName} ${brokerName} ${id}`
  }

  /** A change needs as many copies as a message of a Raft group, or a slave of a SYNC_MASTER that waits for slaves. */
  private shortage(others: ReadonlySet<string>): string | null {
    const members = new Set([...others, this.member(this.ownId())])
    if (this.raft !== null) {
      const { voters } = this.raft.node.membership
      const count = voters.filter((id) => members.has(this.member(id))).length
      const { reducedCopies } = this.raft.node.admission.witnesses
      const isEnough = count >= Math.max(reducedCopies, this.config.values.minInSyncReplicas)
      if (count > voters.length / 2 || isEnough) return null
      return `${count} of the ${voters.length} members of the Raft group have it`
    }
    const { brokerRole, inSyncReplicas } = this.config.values
    const count = [...members].filter((one) => one.startsWith(this.member(''))).length
    if (brokerRole !== 'SYNC_MASTER' || count >= Math.min(inSyncReplicas, 2)) return null
    return 'no slave of this SYNC_MASTER has it'
  }
}

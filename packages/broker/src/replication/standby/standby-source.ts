import { insertBounded, LimitedLog } from '@apogee/base'
import { asPromise, discardSocket, type Listener, type Socket } from '@apogee/env'
import { HaMaster, type HaPeerStatus, quietLogger } from '@apogee/ha'
import { PeerFilter } from '@apogee/ha/peer-filter'
import type { SiteProblem } from '@apogee/protocol'
import { hostAndPort } from '@apogee/remoting'
import { allowedNetworks } from '../../config/contradictions.ts'
import { parseRaftPeers } from '../../config/raft-group.ts'
import { replicationKeys } from '../../config/replication-keys.ts'
import { haMasterOptions, storeNoteOf } from '../ha-options.ts'
import { uncountedPart } from '../log-part.ts'
import { replicationProof } from '../peer-trust.ts'
import { ConfirmedLog } from './confirmed-log.ts'
import type { SiteDeps } from './site-deps.ts'

const HOSTS_MAX = 32
/** Added to haListenPort if Raft uses that port. */
const SPARE_PORT_DISTANCE = 2

/** Sends the log to standbys. They have an HaMaster of their own, which nothing else in the broker consults. */
export class StandbySource {
  problem: SiteProblem | null = null
  private readonly deps: SiteDeps
  private readonly limited: LimitedLog
  private readonly invited = new Map<string, true>()
  private session: { master: HaMaster; log: ConfirmedLog; term: number } | null = null
  private listener: Listener | null = null
  private port = 0
  private isStopped = false

  constructor(deps: SiteDeps) {
    this.deps = deps
    this.limited = new LimitedLog(deps.log, () => deps.env.clock.monotonicMs())
  }

  get isMaster(): boolean {
    const { ha, outer, role, siteFile } = this.deps
    if (this.isStopped || siteFile.state.role !== 'primary' || !role.isMaster) return false
    return ha.raft === null ? outer.replacedBy === null : ha.raft.node.isLeading
  }

  /** See SiteNote.source. */
  get address(): string {
    if (this.port === 0 || !this.isMaster) return ''
    return hostAndPort(this.deps.config.values.brokerIP2, this.port)
  }

  get peers(): HaPeerStatus[] {
    return this.session?.master.peers ?? []
  }

  /** A master shares the port of its slaves. */
  share(haPort: number): void {
    const { ha } = this.deps
    if (ha.raft !== null || ha.master === null) return
    this.port = haPort
    ha.master.standbys = { isInvited: (host) => this.invited.has(host), serve: this.serve }
  }

  /** Prepares for a standby. If it must prove a secret anyway, and haAllowedPeers is not set, its host needs no listing. */
  async expect(host: string): Promise<void> {
    const { access, config, ha } = this.deps
    const isUnset = config.values.haAllowedPeers === replicationKeys.haAllowedPeers.default
    const proof = replicationProof(config.values, access)
    const isProven = proof === 'secret' || (proof === 'credentials' && !access!.isDryRun)
    if (isUnset && isProven) insertBounded(this.invited, host, true, HOSTS_MAX)
    if (ha.raft !== null && this.listener === null && !this.isStopped) await this.listen()
  }

  /** Disconnects the standbys of a former master, so that they look for the new one. */
  review(): void {
    if (this.session === null || this.isMasterIn(this.session.term)) return
    this.session.master.stop()
    this.session = null
  }

  stop(): void {
    this.isStopped = true
    this.listener?.close()
    this.review()
  }

  private get term(): number {
    return this.deps.ha.raft?.node.term ?? 0
  }

  private isMasterIn(term: number): boolean {
    return this.isMaster && this.term === term
  }

  /** A Raft member has no use for haListenPort until it has a standby. */
  private async listen(): Promise<void> {
    const { config, env } = this.deps
    const { values } = config
    const allowed = new PeerFilter(allowedNetworks(values), env)
    const accept = (socket: Socket): void => {
      if (this.invited.has(socket.remoteAddress) || allowed.admits(socket))
        return this.serve(socket)
      this.limited.warn(
        'ha_peer_not_allowed',
        { code: 'HA_PEER_NOT_ALLOWED', address: socket.remoteAddress },
        'A connection to the replication port was refused, because its address is not in haAllowedPeers; if it is a slave, add its address to that setting',
      )
      discardSocket(socket)
    }
    const raftPort = parseRaftPeers(values.dLegerPeers)?.get(values.dLegerSelfId)?.port
    const port = values.haListenPort + (values.haListenPort === raftPort ? SPARE_PORT_DISTANCE : 0)
    const options = { host: values.bindAddress, port, purpose: 'replication' } as const
    try {
      this.port = await asPromise<number>((ready) => {
        this.listener = env.net.listen(options, accept, ready)
      })
      this.problem = null
    } catch (cause) {
      const message = `cannot listen for standbys on port ${port}: ${(cause as Error).message}. Free the port, or change haListenPort`
      this.problem = { code: 'STANDBY_PORT_FAILED', message }
      this.limited.warn(
        'standby_port_failed',
        { code: 'STANDBY_PORT_FAILED', port, err: cause },
        'The port for standbys could not be opened; they cannot replicate while this member leads',
      )
      this.listener = null
    }
  }

  private readonly serve = (socket: Socket, opening?: Buffer): void => {
    this.review()
    // A deposed leader could be behind the standby, which would take that for a divergence.
    if (!this.isMaster || this.deps.ha.raft?.node.hasLease === false) return discardSocket(socket)
    this.session ??= this.begin()
    this.session.log.advance()
    this.session.master.serve(socket)
    if (opening !== undefined) socket.events.data(opening)
  }

  private begin(): NonNullable<StandbySource['session']> {
    const { advertised, config, env, ha, logBreaks, store, trust } = this.deps
    const { term } = this
    const log = new ConfirmedLog(store, env.clock, () => this.isMasterIn(term))
    const options = { ...haMasterOptions(config.values), trust, inSyncReplicas: 1, isStandby: true }
    const master = new HaMaster(options, {
      env,
      // Its events are about slaves. The standby reports every refusal.
      log: quietLogger(this.deps.log),
      replication: log,
      storeNote: () => storeNoteOf(this.deps, advertised.brokerAddr, false),
      conflicts: {
        onVerdict: () => Promise.resolve(uncountedPart(log.minOffset, log.written)),
        recoversTailFrom: () => false,
      },
      // A Raft leader does not adopt the standby's forks, because a Raft group keeps its breaks in its log.
      onFollows: (_brokerId, _logEnd, standby) => {
        if (ha.raft === null) logBreaks.adoptForks(standby?.losses ?? [], store.minPhysicalOffset)
      },
    })
    return { master, log, term }
  }
}

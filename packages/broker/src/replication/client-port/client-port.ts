import { LimitedLog, type Logger, type Steps } from '@apogee/base'
import { type Env, runInSlices, sleep, type Timer, type TlsIdentity } from '@apogee/env'
import { ApogeeRequestCode } from '@apogee/protocol'
import {
  type Connection,
  type HandlerRegistry,
  Handshakes,
  Relay,
  RemotingClient,
  type RemotingClientOptions,
  type RemotingServer,
  type ServerSigner,
  unverifiedTls,
} from '@apogee/remoting'
import { bindFailure } from '../../config/bind-failure.ts'
import { address, anyReplica, isMisdirected, type OwnIdentity } from '../../peers/addressee.ts'
import { forwardFields } from '../raft/forwarded-request.ts'
import { ClientSession, type SessionHost } from './client-session.ts'
import type { PollRestarts } from './poll-restarts.ts'

const POLL_MS = 10
/** Memory for the requests of all connections that wait for a leader. */
const HELD_BYTES_MAX = 64 * 1024 * 1024
/** Connections stay with a leader that was not heard for this long, because this member may only have been slow. */
const LEADER_SILENT_MS = 1500
/** A member without a leader for this long stops listening, so that load balancers choose other members. */
const LEADERLESS_MS = 5000
const LISTEN_RETRY_MS = 1000
/** How long a stop waits for clients to close their side. */
const CLOSE_MS = 1000

export interface ClientPortDeps {
  env: Pick<Env, 'clock' | 'net'>
  log: Logger
  /** The server of dLegerClientPort, which does not listen yet. */
  server: RemotingServer
  registry: HandlerRegistry
  restarts: PollRestarts
  requests: SessionHost['requests']
  own: OwnIdentity
  /** The leader's address, and whether this broker has it. Null while no leader is known to serve. */
  leader: () => string | null
  isLeader: () => boolean
  refusePolls: (client: Connection) => void
  /** The following say how this broker connects to other members. */
  clientOptions: Partial<RemotingClientOptions>
  signer: ServerSigner | null
  otherHost: RemotingClient['otherHost']
  tls: (() => TlsIdentity | null) | undefined
}

/** dLegerClientPort: each of its connections behaves as a connection to the leader, whichever member accepts it. */
export class ClientPort implements SessionHost {
  leader: string | null = null
  isStopping = false
  private readonly deps: ClientPortDeps
  private readonly log: LimitedLog
  private readonly client: RemotingClient
  private readonly sessions = new Set<ClientSession>()
  private readonly scheduled = new Set<ClientSession>()
  private readonly handshakes: Handshakes<ClientSession>
  private heldBytes = 0
  private isLeaderSilent = false
  private isListening = false
  private timer: Timer | undefined

  constructor(deps: ClientPortDeps) {
    this.deps = deps
    this.log = new LimitedLog(deps.log, () => this.nowMs)
    this.handshakes = new Handshakes(deps.env.clock, (session) => this.schedule(session))
    // Pings would take opaques that belong to the client. Raft finds a dead leader, and the leader an idle client.
    const { liveness: _, ...options } = deps.clientOptions
    const { env, log, signer } = deps
    const idleMs = Number.POSITIVE_INFINITY
    this.client = new RemotingClient({ ...options, idleMs }, { env, log, signer })
    this.client.otherHost = deps.otherHost
    deps.server.onAccepted = (connection) => {
      const session = new ClientSession(connection, this)
      this.sessions.add(session)
      connection.onClose(() => this.sessions.delete(session))
    }
  }

  /** Rejects with REMOTING_BIND_FAILED. */
  async start(): Promise<void> {
    await this.deps.server.start().catch(bindFailure('dLegerClientPort'))
    this.isListening = true
    this.deps.restarts.start()
    this.awaitLeader()
  }

  /** Called on every commit, so it must be cheap when the leader is the same. */
  followLeader(): void {
    const leader = this.deps.leader()
    if (leader === this.leader || this.isStopping) return
    this.leader = leader
    this.isLeaderSilent = false
    this.handshakes.clear()
    this.timer?.cancel()
    if (leader === null) this.awaitLeader()
    else if (!this.isListening) this.listenAgain()
    this.scheduleAll()
  }

  /** Stops listening, and closes each connection once its requests are answered, within `graceMs`. */
  async stop(graceMs: number): Promise<void> {
    this.isStopping = true
    this.handshakes.clear()
    this.timer?.cancel()
    this.deps.restarts.stop()
    this.deps.server.closeListener()
    this.scheduleAll()
    const untilMs = this.nowMs + Math.min(graceMs, CLOSE_MS)
    while (this.sessions.size > 0 && this.nowMs < untilMs) await sleep(this.deps.env.clock, POLL_MS)
    await Promise.all([this.deps.server.stop(0), this.client.close()])
  }

  get requests(): SessionHost['requests'] {
    return this.deps.requests
  }

  get nowMs(): number {
    return this.deps.env.clock.monotonicMs()
  }

  isReplaced(leader: string): boolean {
    return this.isStopping || (this.leader === null ? this.isLeaderSilent : this.leader !== leader)
  }

  isPoll(code: number): boolean {
    return this.deps.registry.get(code)?.lane === 'pull'
  }

  mayConnect(code: number): boolean {
    return this.handshakes.hasRoom || this.deps.registry.get(code)?.lane === 'send'
  }

  waitToConnect(session: ClientSession, timeoutMs: number): void {
    this.handshakes.wait(session, timeoutMs)
  }

  relay(client: Connection, changed: () => void): Relay | null {
    const { clientOptions, isLeader, own } = this.deps
    if (isLeader()) return null
    const tls =
      clientOptions.tls ?? (client.socket.encrypted ? unverifiedTls(this.deps.tls?.()) : undefined)
    const fields = address(forwardFields(client.remoteAddress), anyReplica(own))
    const leader = this.client.dial(this.leader!, tls)
    this.handshakes.begin(leader)
    return new Relay(client, leader, {
      handshake: { code: ApogeeRequestCode.RELAY_CONNECTION, fields },
      changed: () => {
        changed()
        this.handshakes.end(leader)
      },
      isWrongPeer: (refusal) => isMisdirected(refusal.fields),
    })
  }

  reserve(bytes: number): boolean {
    if (this.heldBytes + bytes > HELD_BYTES_MAX) return false
    this.heldBytes += bytes
    return true
  }

  refusePolls(client: Connection): void {
    this.deps.refusePolls(client)
  }

  schedule(session: ClientSession): void {
    if (this.scheduled.size === 0) this.deps.env.clock.after(POLL_MS, () => this.advance())
    this.scheduled.add(session)
  }

  unreachable(reason: string): void {
    this.log.warn(
      'raft_client_not_served',
      { leader: this.leader, reason },
      'A connection to dLegerClientPort was closed, because no leader accepted it in time',
    )
  }

  private scheduleAll(): void {
    for (const session of this.sessions) this.schedule(session)
  }

  private advance(): void {
    const due = [...this.scheduled]
    this.scheduled.clear()
    runInSlices(this.deps.env.clock, advanceAll(due), () => {})
  }

  private awaitLeader(): void {
    const { env, server } = this.deps
    this.timer = env.clock.after(LEADER_SILENT_MS, () => {
      this.isLeaderSilent = true
      this.scheduleAll()
      this.timer = env.clock.after(LEADERLESS_MS - LEADER_SILENT_MS, () => {
        this.isListening = false
        server.closeListener()
      })
    })
  }

  private listenAgain(): void {
    this.isListening = true
    this.deps.server.start().catch(({ message: reason }: Error) => {
      this.isListening = false
      if (this.isStopping || this.leader === null) return
      this.log.warn(
        'raft_client_port_failed',
        { reason },
        'dLegerClientPort could not be reopened; the broker retries every second',
      )
      this.timer = this.deps.env.clock.after(LISTEN_RETRY_MS, () => this.listenAgain())
    })
  }
}

function* advanceAll(sessions: readonly ClientSession[]): Steps {
  for (const session of sessions) {
    session.advance()
    yield
  }
}

import {
  MISSING_SERVER_MS,
  SYNC_TIMEOUT_MS,
  SYNC_UNSUPPORTED,
  type SyncState,
  UserExchange,
  type UserService,
} from '@apogee/access'
import type { ApogeeError, Logger } from '@apogee/base'
import { type Clock, type Random, sleep, type Timer, within } from '@apogee/env'
import type { PeerReport, UnsyncedPeer } from '@apogee/protocol'
import { type Connection, type RemotingClient, RemotingError } from '@apogee/remoting'
import { SyncPeer, type SyncPeers } from './sync-peers.ts'

/** How often exchanges that are due begin. A NameServer that was not reached is tried this often. */
const TICK_MS = 1000
/** In each round a broker compares its digest with each NameServer and with one other broker. */
const ROUND_MS = 5000
/** The list of brokers is read again in one of this many rounds, and for each change. */
const ROUNDS_PER_LIST = 6
/** A server that does not exchange users is asked again after this time. */
const UNSUPPORTED_MS = 60_000
/** Longest wait for the first exchanges. */
const FIRST_SYNC_MS = 10_000
/** For this long, a broker without a file of users tries again when no NameServer answers. */
const FIRST_ATTEMPTS_MS = 3000
const FIRST_ATTEMPT_PAUSE_MS = 200
/** A broker that has reached no server at its start serves no client until it does, for this long at most. */
const CATCH_UP_MS = 60_000
/** A change waits this long for a server that has timed out before. */
const SILENT_WAIT_MS = 300
/** The brokers of other names that a starting broker asks. */
const FIRST_BROKERS = 3

export interface UserSyncDeps {
  users: UserService
  peers: SyncPeers
  client: RemotingClient
  clock: Clock
  random: Random
  log: Logger
  /** Given the other members that have a change, returns why they are too few; null when they are enough. */
  shortage: (members: ReadonlySet<string>) => string | null
}

/**
 * Keeps the users of this broker equal to those of all other servers. A change is pushed to all of them at once. A server
 * that has missed it gets it through the comparisons of digests, whose number grows only linearly with the cluster.
 */
export class UserSync implements SyncState {
  failures = 0
  private readonly deps: UserSyncDeps
  private readonly watched = new WeakSet<Connection>()
  private timer: Timer | null = null
  private otherSite: SyncPeer | null = null
  private ticks = 0
  private isStopped = false

  constructor(deps: UserSyncDeps) {
    this.deps = deps
    deps.users.control.table.onChange(() => this.syncSoon())
  }

  unsynced(): UnsyncedPeer[] {
    return this.deps.peers
      .all()
      .flatMap(({ address, failure, isListed }) =>
        failure && isListed ? [{ address, ...failure }] : [],
      )
  }

  /** Returns the servers with which the last exchange has failed, registered or not. */
  reports(): PeerReport[] {
    return this.deps.peers
      .all()
      .filter(({ failure, isUnsupported }) => failure !== null && !isUnsupported)
      .map(missedReport)
  }

  /** Takes the users of the other servers, as far as they answer in time, and begins the rounds. */
  async start(hasFile: boolean): Promise<void> {
    const { clock, users } = this.deps
    if (users.control.inner === null) return
    if (users.control.innerUser !== null && this.deps.peers.hasNameServers)
      users.awaitUsers(CATCH_UP_MS)
    await within(clock, FIRST_SYNC_MS, this.firstSync(hasFile ? 0 : FIRST_ATTEMPTS_MS), undefined)
    this.tickLater()
  }

  stop(): void {
    this.isStopped = true
    this.timer?.cancel()
  }

  /** Compares the digest with those of the NameServers within a second. */
  syncSoon(): void {
    for (const peer of this.deps.peers.nameServers()) {
      if (!peer.isUnsupported) peer.dueMs = 0
      if (this.deps.users.control.awaitsUsers && peer.inFlight === 0) void this.exchange(peer)
    }
  }

  /** Exchanges users with a broker of another site, for which no change waits. Resolves to whether that succeeded. */
  async exchangeWith(address: string): Promise<boolean> {
    if (this.otherSite?.address !== address) this.otherSite = new SyncPeer(address, false)
    const peer = this.otherSite
    return (await this.exchange(peer)) !== null || peer.isUnsupported
  }

  /** Sends a user to all servers. Resolves when each server that can be reached has the user on its disk. */
  async share(name: string): Promise<PeerReport[]> {
    const { clock, peers, shortage, users } = this.deps
    const stored = new Map<SyncPeer, PeerReport>()
    const members = new Set<string>()
    if (users.control.inner === null) return []
    const pushes = new Map<SyncPeer, Promise<unknown>>()
    const awaited: Promise<unknown>[] = []
    const pushToAll = (): void => {
      for (const peer of peers.all().filter((one) => !pushes.has(one))) {
        const push = this.push(peer, name, stored).then(
          (member) => member !== null && members.add(member),
        )
        pushes.set(peer, push)
        awaited.push(peer.isSilent ? within<unknown>(clock, SILENT_WAIT_MS, push, null) : push)
      }
    }
    pushToAll()
    await peers.findBrokers()
    pushToAll()
    await Promise.all(awaited)
    if (shortage(members) !== null) await Promise.all(pushes.values())
    const asked = peers.all().filter((peer) => pushes.has(peer) && !peer.isUnsupported)
    return asked.map((peer) => stored.get(peer) ?? missedReport(peer))
  }

  private async firstSync(attemptsMs: number): Promise<void> {
    const { clock, peers } = this.deps
    const endMs = clock.monotonicMs() + attemptsMs
    while (!this.isStopped) {
      await peers.findNameServers()
      const isAnswered = await peers.findBrokers()
      if (isAnswered || !peers.hasNameServers || clock.monotonicMs() >= endMs) break
      await sleep(clock, FIRST_ATTEMPT_PAUSE_MS)
    }
    const replicas = peers.brokers().filter(({ isReplica }) => isReplica)
    const brokers = new Set([...replicas, ...this.someBrokers(FIRST_BROKERS)])
    await Promise.all([...peers.nameServers(), ...brokers].map((peer) => this.exchange(peer)))
  }

  private tickLater(): void {
    if (!this.isStopped) this.timer = this.deps.clock.after(TICK_MS, () => this.tick())
  }

  private tick(): void {
    const { clock, peers } = this.deps
    peers.findReplicas()
    const round = (this.ticks++ * TICK_MS) / ROUND_MS
    if (Number.isInteger(round)) void this.beginRound(round % ROUNDS_PER_LIST === 0)
    for (const peer of peers.all()) {
      if (peer.inFlight === 0 && peer.dueMs <= clock.monotonicMs()) void this.exchange(peer)
    }
    this.tickLater()
  }

  private async beginRound(readsList: boolean): Promise<void> {
    const { peers } = this.deps
    await peers.findNameServers()
    // A broker that fails may have left the cluster.
    const hasFailure = peers.brokers().some(({ failure, isListed }) => failure !== null && isListed)
    if (readsList || hasFailure || peers.brokers().length === 0) await peers.findBrokers()
    const unlisted = peers.brokers().filter(({ isListed }) => !isListed)
    for (const peer of [...this.someBrokers(1), ...unlisted]) peer.dueMs = 0
  }

  private someBrokers(count: number): SyncPeer[] {
    const left = this.deps.peers.brokers().filter((one) => one.isListed && !one.isUnsupported)
    const length = Math.min(count, left.length)
    return Array.from({ length }, () => left.splice(this.deps.random.below(left.length), 1)[0]!)
  }

  /** Sends one user. Resolves to the member that has stored it; null when the peer has not. */
  private push(
    peer: SyncPeer,
    name: string,
    stored: Map<SyncPeer, PeerReport>,
  ): Promise<string | null> {
    const { records } = this.deps.users
    const record = records.recordOf(name)
    return this.attempt(peer, async (exchange) => {
      const { digest, member, overridden } = await exchange.ask(
        { changed: name },
        record === null ? [] : [record],
      )
      stored.set(peer, { address: peer.address, member, overridden })
      return { member, isEqual: digest === records.digest }
    })
  }

  /** Makes the table of a peer and the own one equal. */
  private exchange(peer: SyncPeer): Promise<string | null> {
    const { control, records } = this.deps.users
    return this.attempt(peer, async (exchange) => {
      let reply = await exchange.ask({ digest: records.digest })
      if (reply.bucketDigests.length > 0) {
        await exchange.reconcile(control.table, records, reply.bucketDigests)
        reply = await exchange.ask({ digest: records.digest })
      }
      if (control.awaitsUsers) this.deps.users.stopAwaitingUsers()
      return { member: reply.member, isEqual: reply.digest === records.digest }
    })
  }

  private async attempt(
    peer: SyncPeer,
    run: (exchange: UserExchange) => Promise<{ member: string; isEqual: boolean }>,
  ): Promise<string | null> {
    const { client, clock, users } = this.deps
    if (this.isStopped) return null
    const startedMs = clock.monotonicMs()
    const deps = { client, clock, password: users.control.inner!.secretKey }
    peer.dueMs = peer.isNameServer ? startedMs + ROUND_MS : Number.POSITIVE_INFINITY
    peer.inFlight++
    try {
      const { isEqual, member } = await run(new UserExchange(peer.address, peer.fields, deps))
      if (!isEqual) peer.dueMs = 0
      peer.member = member
      this.answered(peer, false)
      return member
    } catch (error) {
      if ((error as ApogeeError).code === SYNC_UNSUPPORTED) this.answered(peer, true)
      else if (!this.isStopped) this.failed(peer, error as ApogeeError, startedMs)
      return null
    } finally {
      peer.inFlight--
    }
  }

  private answered(peer: SyncPeer, isUnsupported: boolean): void {
    const { client, clock, log, peers } = this.deps
    if (peer.failure !== null) {
      log.info(
        { event: 'user_sync_resumed', peer: peer.address },
        'A server that could not be synced is reachable again',
      )
    }
    Object.assign(peer, { failure: null, isSilent: false, isUnsupported })
    if (isUnsupported) peer.dueMs = clock.monotonicMs() + UNSUPPORTED_MS
    // A NameServer without users has none to wait for.
    if (isUnsupported && peer.isNameServer) this.deps.users.stopAwaitingUsers()
    if (isUnsupported && !peer.isListed) peers.forget(peer)
    const connection = client.peek(peer.address)
    if (!peer.isNameServer || connection === null || this.watched.has(connection)) return
    // A NameServer that starts again may have lost its users.
    this.watched.add(connection)
    connection.onClose(() => {
      peer.dueMs = 0
    })
  }

  private failed(peer: SyncPeer, { code, message: reason }: ApogeeError, startedMs: number): void {
    const { client, clock, log, peers } = this.deps
    // The connection may be half open.
    if (code === RemotingError.TIMEOUT) client.peek(peer.address)?.abort('user_sync_timeout')
    if (!peer.isListed) {
      peer.failure ??= { reason, sinceMs: clock.wallMs() }
      peer.isSilent = true
      const hasMoved = peers
        .brokers()
        .some((one) => one.isListed && one.member && one.member === peer.member)
      if (hasMoved || clock.wallMs() - peer.failure.sinceMs >= MISSING_SERVER_MS) peers.forget(peer)
      return
    }
    const isRefused = String(code).startsWith('USER_SYNC_')
    peer.isSilent = !isRefused && clock.monotonicMs() - startedMs >= SYNC_TIMEOUT_MS / 2
    peer.dueMs = peer.isNameServer && !isRefused ? 0 : clock.monotonicMs() + ROUND_MS
    this.failures++
    if (peer.failure === null) {
      log.warn(
        { event: 'user_sync_failed', peer: peer.address, code, reason },
        'Users and rules could not be exchanged with another server; the broker retries',
      )
    }
    peer.failure = { reason, sinceMs: peer.failure?.sinceMs ?? clock.wallMs() }
  }
}

function missedReport({ address, failure, member }: SyncPeer): PeerReport {
  return { address, member, missed: failure?.reason ?? 'no response' }
}

import { type Timer, within } from '@apogee/env'
import type { SiteProblem, SiteStatus, StandbyReport } from '@apogee/protocol'
import { LagMeter } from './lag-meter.ts'
import { RoleSwitch, SWITCH_PENDING } from './role-switch.ts'
import type { SiteDeps } from './site-deps.ts'
import type { SiteNote } from './site-note.ts'
import { type SitePeer, SitePeers } from './site-peers.ts'
import { NO_SITE } from './site-state.ts'
import { Standby } from './standby.ts'
import { StandbySource } from './standby-source.ts'
import { markIn, setMark, WriteStop } from './write-stop.ts'

const TICK_MS = 1000
/** A starting broker waits at most this long to hear of a switch. */
const START_MS = 2000
const SEARCH_MS = 3000
/** A response waits at most this long for the disk. */
const MEASURE_MS = 200

/** This broker's part in a cluster with two sites (ADR 26). It does nothing until it knows another site. */
export class Site {
  readonly writes: WriteStop
  readonly source: StandbySource
  readonly roles: RoleSwitch
  private readonly deps: SiteDeps
  private readonly peers: SitePeers
  private readonly standby: Standby | null
  private readonly meters = new WeakMap<SitePeer, LagMeter>()
  private readonly startup = Promise.withResolvers<void>()
  private timer: Timer | null = null
  private searchTimer: Timer | null = null
  private isStopped = false

  constructor(given: SiteDeps) {
    // A broker cannot be stopped while it starts.
    const restart: typeof given.restart = (shortening) =>
      void this.startup.promise.then(() => given.restart(shortening))
    const deps = { ...given, restart }
    this.deps = deps
    this.writes = new WriteStop(deps)
    this.source = new StandbySource(deps)
    this.peers = new SitePeers({
      ...deps,
      clock: deps.env.clock,
      note: () => this.note(),
      heard: (note, isSameSite, askedMs) => this.heard(note, isSameSite, askedMs),
    })
    this.standby = deps.siteFile.isStandby ? new Standby(deps, this.peers) : null
    this.roles = new RoleSwitch(deps, {
      peers: this.peers,
      standby: this.standby,
      writes: this.writes,
    })
  }

  get exists(): boolean {
    return this.deps.siteFile.state !== NO_SITE
  }

  /** Must be awaited before the broker serves, because the other site may have taken over. */
  async start(): Promise<void> {
    const { env, siteFile, store } = this.deps
    const { otherSites, promotion } = siteFile.state
    // This also syncs a promotion that a killed process has left in the page cache.
    await siteFile
      .change(store.configChecksums, () => ({ promotion: '' }))
      .catch((error: unknown) => {
        // The file has logged it. A full disk must not prevent an ordinary start.
        if (promotion !== '') throw error
      })
    if (otherSites.length === 0) return
    const exchanged = this.peers.exchangeAll(otherSites)
    if (promotion === '' && this.standby === null)
      await within(env.clock, START_MS, exchanged, undefined)
    this.tickLater()
  }

  started(): void {
    this.startup.resolve()
    this.roles.overruleWitness()
    if (this.deps.ha.raft !== null) this.askOwnSiteLater()
  }

  stop(): void {
    this.isStopped = true
    this.timer?.cancel()
    this.searchTimer?.cancel()
    this.roles.stop()
  }

  /** Returns null if the broker knows no other site. */
  status(): SiteStatus | null {
    const { siteFile, store } = this.deps
    const { epoch, otherSites, reseededAtMs } = siteFile.state
    const { standby } = this
    if (!this.hasOtherSite) return null
    const standbys = this.standbys.flatMap((peer) => this.reportOf(peer) ?? [])
    return {
      role: standby === null ? 'primary' : 'standby',
      switchedAtMs: epoch,
      otherSites,
      isMaster: this.source.isMaster,
      isSwitching: this.roles.isSwitching || this.writes.isStopped,
      canBePromoted: this.roles.obstacle === null,
      logEnd: store.commitLog.confirmed,
      lastMessageMs: Math.max(0, store.lastStoreTimestamp),
      source: standby?.source?.address ?? null,
      lag: standby?.lag ?? standbys.map(({ lag }) => lag).sort((a, b) => a.ms - b.ms)[0] ?? null,
      standbys,
      reseededAtMs,
      problem: standby === null ? this.primaryProblem : standby.problem,
    }
  }

  /** Takes another broker's note, and returns the response. */
  async answer(note: SiteNote, isSameSite: boolean, host: string): Promise<SiteNote> {
    await this.peers.received(note, isSameSite)
    if (!isSameSite && note.role === 'standby') await this.source.expect(host)
    const peer = this.standbys.find(({ address }) => address === note.address)
    if (peer === undefined) return this.note()
    const measured = this.measure(peer).then(() => this.meters.get(peer)?.lag ?? undefined)
    const lag = await within(this.deps.env.clock, MEASURE_MS, measured, undefined)
    return { ...this.note(), lag }
  }

  /** Rejects with a DiskError. */
  async forget(): Promise<void> {
    const { siteFile, store } = this.deps
    if (this.exists) await siteFile.change(store.configChecksums, () => ({ otherSites: [] }))
    this.peers.clear()
  }

  private get hasOtherSite(): boolean {
    return this.deps.siteFile.state.otherSites.length > 0 || this.writes.pending !== null
  }

  private get standbys(): SitePeer[] {
    return this.source.isMaster
      ? this.peers.remote.filter(({ note }) => note?.role === 'standby')
      : []
  }

  private get primaryProblem(): SiteProblem | null {
    if (!this.source.isMaster) return null
    if (this.writes.pending !== null) return SWITCH_PENDING
    const isRival = (peer: SitePeer): boolean =>
      this.peers.isReachable(peer) && peer.note!.source !== ''
    const rival = this.peers.remote.find(isRival)
    if (rival !== undefined) {
      const message = `${rival.address} at the other site also accepts writes. Add standbyOf to the settings of the wrong broker, restart it, and run \`apogee doctor\` at its site`
      return { code: 'STANDBY_TWO_PRIMARIES', message }
    }
    return (
      this.source.problem ?? (this.standbys.some((peer) => this.isConnected(peer)) ? null : ABSENT)
    )
  }

  private isConnected(peer: SitePeer): boolean {
    const { isFollowing, storeId } = peer.note!
    return (
      isFollowing &&
      this.peers.isReachable(peer) &&
      this.source.peers.some((one) => one.storeId === storeId)
    )
  }

  private reportOf(peer: SitePeer): StandbyReport | null {
    const lag = this.meters.get(peer)?.lag
    return lag ? { address: peer.address, isConnected: this.isConnected(peer), lag } : null
  }

  private measure(peer: SitePeer): Promise<void> {
    const { env, store } = this.deps
    const meter = this.meters.get(peer) ?? new LagMeter(store, env.clock)
    this.meters.set(peer, meter)
    return meter.measure(peer.note!.logEnd)
  }

  private note(): SiteNote {
    const { advertised, config, ha, identity, siteFile, store, topics } = this.deps
    const { before, epoch, forkAt, otherSites, previousEpoch, role } = siteFile.state
    return {
      epoch,
      previousEpoch,
      before,
      forkAt,
      role,
      otherSites,
      address: advertised.brokerAddr,
      site: config.nameServers.toSorted().join(';'),
      storeId: identity.storeId,
      replicaSetId: identity.replicaSetId ?? '',
      logEnd: this.standby?.copiedEnd ?? store.commitLog.confirmed,
      fileSize: store.replication.fileSize,
      isRaft: ha.raft !== null,
      isFollowing: Boolean(this.standby?.source),
      isSwitching: this.roles.isSwitching,
      source: this.source.address,
      sourceFailure: this.source.isMaster ? (this.source.problem?.message ?? '') : '',
      stateVersion: topics.dataVersion.stateVersion,
    }
  }

  private async heard(note: SiteNote, isSameSite: boolean, askedMs: number | null): Promise<void> {
    await this.roles.learn(note, isSameSite)
    if (this.isStopped) return
    if (askedMs !== null && this.source.isMaster) this.writes.resumeIfAbandoned(note, askedMs)
    if (!isSameSite) this.standby?.heard(note, askedMs)
    this.tickLater()
  }

  /** A member with a new or restored store finds no leader if the other members have become standbys. */
  private askOwnSiteLater(): void {
    const { env, ha } = this.deps
    if (this.isStopped || this.hasOtherSite || ha.raft!.node.leader !== null) return
    this.searchTimer = env.clock.after(SEARCH_MS, () => {
      if (ha.raft!.node.leader === null) void this.peers.exchangeAll([])
      this.askOwnSiteLater()
    })
  }

  private tickLater(): void {
    if (!this.isStopped) this.timer ??= this.deps.env.clock.after(TICK_MS, () => this.tick())
  }

  private tick(): void {
    const { siteFile, topics } = this.deps
    this.timer = null
    this.source.review()
    this.roles.overruleWitness()
    // A new member or a restored backup has no epoch, so an overruled mark would stop its writes.
    if (this.source.isMaster && !this.writes.isStopped && markIn(topics) !== null)
      setMark(topics, null)
    if (!this.hasOtherSite) return
    for (const peer of this.standbys) if (!this.peers.isReachable(peer)) void this.measure(peer)
    this.standby?.tick()
    void this.peers.exchangeAll(siteFile.state.otherSites)
    this.tickLater()
  }
}

const ABSENT: SiteProblem = {
  code: 'STANDBY_ABSENT',
  message:
    'no standby is replicating. Run `apogee doctor` at the standby site, or `apogee standby forget` if it was removed',
}

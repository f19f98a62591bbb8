import { shellWord } from '@apogee/base'
import { type Timer, within } from '@apogee/env'
import type { SiteProblem, SiteStatus, StandbyReport } from '@apogee/protocol'
import { AbsentStandby } from './absent-standby.ts'
import { LagMeter } from './lag-meter.ts'
import { RoleSwitch, SWITCH_PENDING } from './role-switch.ts'
import type { SiteDeps } from './site-deps.ts'
import { isStranger, type SiteNote } from './site-note.ts'
import { type SitePeer, SitePeers } from './site-peers.ts'
import { isSameList, NO_SITE } from './site-state.ts'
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
  private readonly absent: AbsentStandby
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
    this.absent = new AbsentStandby(deps)
    this.source = new StandbySource(deps)
    this.peers = new SitePeers({
      ...deps,
      clock: deps.env.clock,
      note: (isSameSite, isListed) => this.note(isSameSite, isListed),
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
    const exchanged = this.peers.exchangeAll(this.askedSites)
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
    if (!this.hasOtherSite && this.rival === undefined) return null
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
      lag:
        standby?.lag ??
        standbys.map(({ lag }) => lag).sort((a, b) => a.ms - b.ms)[0] ??
        this.absent.lag,
      standbys,
      reseededAtMs,
      problem: standby === null ? this.primaryProblem : standby.problem,
      notReady: standby === null ? this.standbysNotReady : standby.notReady,
      lacksStandbyOf: this.lacksStandbyOf,
    }
  }

  /** The addresses of this site's Raft members that a switch would not stop. */
  get oldMembers(): string[] {
    const members = this.peers.old.filter(({ isSameSite }) => isSameSite && this.deps.ha.raft)
    return members.map(({ address }) => address)
  }

  isStranger(caller: SiteNote): boolean {
    return !this.peers.isListed(caller.address) && isStranger(this.deps.siteFile.state, caller)
  }

  /** Takes another broker's note, and returns the response. */
  async answer(note: SiteNote, isSameSite: boolean, host: string): Promise<SiteNote> {
    if (!isSameSite && this.standby !== null) {
      // A standby trusts only the responses to its own requests.
      if (this.needsIntroduction(note)) this.peers.introduce(note.address)
      return this.note(false)
    }
    await this.peers.received(note, isSameSite)
    if (!isSameSite && note.role === 'standby') await this.source.expect(host)
    const peer = this.standbys.find(({ address }) => address === note.address)
    if (peer === undefined) return this.note(isSameSite)
    const measured = this.measure(peer).then(() => this.meters.get(peer)?.lag ?? undefined)
    const lag = await within(this.deps.env.clock, MEASURE_MS, measured, undefined)
    return { ...this.note(isSameSite), lag }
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

  private get lacksStandbyOf(): boolean {
    return this.standby !== null && this.deps.config.values.standbyOf === ''
  }

  /** A standby follows only the first of the other sites. */
  private get askedSites(): readonly string[] {
    const { otherSites } = this.deps.siteFile.state
    return this.standby === null ? otherSites : otherSites.slice(0, 1)
  }

  /** A former primary without standbyOf has only addresses of the other site's NameServers that may not work here. */
  private needsIntroduction({ epoch, site }: SiteNote): boolean {
    const { config, siteFile } = this.deps
    const { state } = siteFile
    if (config.values.standbyOf !== '' || this.peers.hasRemoteList) return false
    return epoch >= state.epoch && isSameList(site, state.otherSites[0] ?? '')
  }

  private get standbysNotReady(): readonly SiteProblem[] | undefined {
    if (!this.source.isMaster) return undefined
    const connected = this.standbys.filter((peer) => this.isConnected(peer))
    if (connected.length === 0) return [this.absence]
    const masters = connected.filter(({ note }) => note!.place !== 'slave')
    const verdicts = (masters.length > 0 ? masters : connected).flatMap(({ note }) =>
      note!.notReady ? [note!.notReady] : [],
    )
    return verdicts.sort((a, b) => a.length - b.length)[0]
  }

  /** A master at the other site. One that does not support standby sites cannot report that itself. */
  private get rival(): SitePeer | undefined {
    const { peers } = this
    if (!this.source.isMaster) return undefined
    return peers.remote.find((peer) =>
      peer.isOld
        ? peers.isListedMaster(peer.address)
        : peers.isReachable(peer) && peer.note!.source !== '',
    )
  }

  private get absence(): SiteProblem {
    const [site = ''] = this.deps.siteFile.state.otherSites
    const refusal = this.peers.remote.find(({ failure }) =>
      failure.includes('[STANDBY_OTHER_CLUSTER]'),
    )
    const message =
      refusal === undefined
        ? `no standby is replicating. Run \`apogee doctor -n ${shellWord(site)}\`, or \`apogee standby forget\` if that site was removed`
        : `${refusal.address} is not a standby of this cluster. Correct its standbyOf, or run \`apogee standby forget\``
    return { code: 'STANDBY_ABSENT', message }
  }

  private get standbys(): SitePeer[] {
    return this.source.isMaster
      ? this.peers.remote.filter(({ note }) => note?.role === 'standby')
      : []
  }

  private get primaryProblem(): SiteProblem | null {
    if (!this.source.isMaster) return null
    if (this.writes.pending !== null) return SWITCH_PENDING
    const { rival } = this
    if (rival !== undefined) {
      const advice = rival.isOld
        ? 'Stop that site, upgrade it, and start it with standbyOf'
        : 'Add standbyOf to the settings of the wrong broker, restart it, and run `apogee doctor` again'
      const message = `${rival.address} at the other site also accepts writes. ${advice}`
      return { code: 'STANDBY_TWO_PRIMARIES', message }
    }
    return (
      this.source.problem ??
      (this.standbys.some((peer) => this.isConnected(peer)) ? null : this.absence)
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
    const lacksStandbyOf = peer.note!.lacksStandbyOf === true
    return lag
      ? { address: peer.address, isConnected: this.isConnected(peer), lag, lacksStandbyOf }
      : null
  }

  private measure(peer: SitePeer): Promise<void> {
    const { env, store } = this.deps
    const meter = this.meters.get(peer) ?? new LagMeter(store, env.clock)
    this.meters.set(peer, meter)
    return meter.measure(peer.note!.logEnd)
  }

  private note(isSameSite: boolean, isListed = false): SiteNote {
    const { advertised, config, ha, identity, siteFile, store, topics } = this.deps
    const { before, epoch, followed, forkAt, otherSites, previousEpoch, role } = siteFile.state
    const { standby } = this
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
      dropsRaftState: siteFile.state.dropsRaftState,
      stateVersion: topics.dataVersion.stateVersion,
      followed: isSameSite && standby === null ? followed : undefined,
      expectedSite: isListed && !isSameSite ? followed?.site : undefined,
      place: standby?.place,
      promotableEnd: standby?.promotableEnd,
      lacksStandbyOf: this.lacksStandbyOf,
      defects: isSameSite ? standby?.defects : undefined,
      notReady: standby?.notReady,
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
    const { topics } = this.deps
    this.timer = null
    this.source.review()
    this.roles.overruleWitness()
    // A new member or a restored backup has no epoch, so an overruled mark would stop its writes.
    if (this.source.isMaster && !this.writes.isStopped && markIn(topics) !== null)
      setMark(topics, null)
    if (!this.hasOtherSite) return
    for (const peer of this.standbys) if (!this.peers.isReachable(peer)) void this.measure(peer)
    if (this.standby === null) {
      const ends = this.peers.remote.flatMap(({ note }) =>
        note?.role === 'standby' ? note.logEnd : [],
      )
      this.absent.tick(ends, this.source.isMaster)
    } else this.standby.tick()
    void this.peers.exchangeAll(this.askedSites)
    this.tickLater()
  }
}

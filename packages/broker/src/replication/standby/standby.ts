import { LimitedLog } from '@apogee/base'
import { sleep } from '@apogee/env'
import type { SiteProblem } from '@apogee/protocol'
import {
  ApogeeRequestCode,
  NotReady,
  ResponseCode,
  type StandbyLag,
  withoutSettings,
} from '@apogee/protocol'
import { nameServers } from '../../config/name-server-addresses.ts'
import { parseRaftPeers } from '../../config/raft-group.ts'
import { agedLag } from './lag-meter.ts'
import { connectionLost, diverged, unreachable, withoutPrimary } from './link-problems.ts'
import { copyOrderConfig } from './order-config.ts'
import { PrimarySurvey } from './primary-survey.ts'
import { defectsOf, notReadyOf } from './readiness.ts'
import type { SiteDeps } from './site-deps.ts'
import type { SiteNote } from './site-note.ts'
import type { SitePeer, SitePeers } from './site-peers.ts'
import { sharedEndOf } from './site-state.ts'
import { markIn, type SwitchMark } from './write-stop.ts'

/** Interval for the users, settings and order configurations, which are not in the log. */
const OUTSIDE_LOG_MS = 5000
/** The tables count as current for this long after a copy was due. Large tables are copied less often. */
const TABLES_LATE_MS = 60_000
const CATCH_UP_MS = 10_000
const POLL_MS = 5

/** Makes a standby follow the master at the other site. The slave's services copy the log and the tables. */
export class Standby {
  private readonly deps: SiteDeps
  private readonly peers: SitePeers
  private readonly limited: LimitedLog
  /** The master's latest measurement, and the monotonic time of the request for it. */
  private measured: { lag: StandbyLag; atMs: number } | null = null
  private readonly survey: PrimarySurvey
  private outsideLogDueMs = 0
  /** Why the users or settings are not current; empty if they are. */
  private outsideLogFailure = "it has not copied the primary's users and settings yet"
  private isSaving = false

  constructor(deps: SiteDeps, peers: SitePeers) {
    this.deps = deps
    this.peers = peers
    this.survey = new PrimarySurvey(deps, peers)
    this.limited = new LimitedLog(deps.log, () => deps.env.clock.monotonicMs())
  }

  /** The reachable master of the latest election. */
  get master(): SiteNote | null {
    const reachable = this.peers.remote.filter((peer) => this.peers.isReachable(peer))
    const masters = reachable
      .filter(({ note }) => note!.source !== '')
      .map(({ address, note }) => ({ ...note!, address }))
    return masters.sort((a, b) => b.epoch - a.epoch || b.stateVersion - a.stateVersion)[0] ?? null
  }

  /** The master, if the log comes from it right now. */
  get source(): SiteNote | null {
    const { master } = this
    return master?.storeId === this.deps.ha.slave!.status.masterStoreId ? master : null
  }

  /** The end of the log, without a former primary's own messages. */
  get commonEnd(): number {
    const { siteFile, store } = this.deps
    const { appended } = store.replication
    return this.hasFollowed ? appended : sharedEndOf(siteFile.state, appended)
  }

  /** The offset below which a disaster would lose nothing. */
  get copiedEnd(): number {
    return this.deps.ha.slave!.status.problem?.code === 'HA_DIVERGED_TOO_FAR' ? 0 : this.commonEnd
  }

  private get hasFollowed(): boolean {
    return this.source !== null || this.deps.slave!.tables.hasFetched
  }

  get lag(): StandbyLag | null {
    const { env, store } = this.deps
    const { measured } = this
    if (measured !== null) return agedLag(measured.lag, env.clock.monotonicMs() - measured.atMs)
    if (store.lastStoreTimestamp <= 0) return null
    const ms = env.clock.wallMs() - store.lastStoreTimestamp
    return { ms: Math.max(0, Math.round(ms)), messages: null, isEstimate: false }
  }

  get problem(): SiteProblem | null {
    const { config, ha, siteFile, slave } = this.deps
    if (this.master === null) {
      const blocked = this.peers.remote.find(
        (peer) => this.peers.isReachable(peer) && peer.note!.sourceFailure !== '',
      )
      if (blocked !== undefined)
        return {
          code: 'STANDBY_PORT_FAILED',
          message: `${blocked.address} ${blocked.note!.sourceFailure}`,
        }
      const { headless } = this
      if (headless !== null) return headless
      const failures = this.peers.remote.flatMap(({ address, failure }) =>
        failure === '' ? [] : `${address}: ${failure}`,
      )
      if (this.peers.nameServerFailure !== '') failures.push(this.peers.nameServerFailure)
      return unreachable(config.values.brokerName, siteFile.state.otherSites[0] ?? '', failures)
    }
    const { masterAddress, problem } = ha.slave!.status
    if (problem?.code === 'HA_DIVERGED_TOO_FAR')
      return diverged(config.values.brokerName, siteFile.state)
    if (problem?.code === 'HA_CONNECTION_LOST') return connectionLost(masterAddress, problem)
    if (problem !== null || slave!.tables.failure === '') return problem
    const message = `topics, groups and offsets cannot be copied: ${slave!.tables.failure}`
    return { code: 'STANDBY_TABLES_FAILED', message }
  }

  /** See SiteNote.promotableEnd. */
  get promotableEnd(): number {
    const { configured, state } = this.deps.siteFile
    return configured !== 'slave' && state.isSeeded ? this.commonEnd : -1
  }

  /** The problem to report if all brokers of the cluster respond as standbys; otherwise null. */
  private get headless(): SiteProblem | null {
    const { config, siteFile } = this.deps
    const { peers } = this
    const isStandby = (peer: SitePeer): boolean =>
      peers.isReachable(peer) && peer.note!.role === 'standby'
    const local = peers.local.filter((peer) => peers.isReachable(peer))
    if (peers.remote.length === 0 || ![...local, ...peers.remote].every(isStandby)) return null
    const endOf = (all: SitePeer[]): number =>
      Math.max(-1, ...all.map(({ note }) => note!.promotableEnd ?? -1))
    const [here, there] = [Math.max(this.promotableEnd, endOf(local)), endOf(peers.remote)]
    if (here < 0 && there < 0) return null
    return withoutPrimary(
      config.values.brokerName,
      there > here ? siteFile.state.otherSites[0]! : null,
    )
  }

  /** See SiteNote.place. */
  get place(): string {
    const { config, siteFile } = this.deps
    if (siteFile.configured === 'member') return config.values.dLegerSelfId
    return this.group === null ? siteFile.configured : 'n0'
  }

  get defects(): SiteProblem[] {
    const { config, env, outer, slave, store } = this.deps
    const ageMs = env.clock.monotonicMs() - slave!.tables.fetchedAsOfMs
    const hasTables = ageMs < config.values.haMetadataIntervalMs + TABLES_LATE_MS
    return defectsOf({
      link: this.problem,
      lagMs: this.source === null ? null : (this.lag?.ms ?? null),
      outdated: hasTables ? this.outsideLogFailure : 'its topics and offsets are not current',
      isRepairing: store.damageReport.open.some(
        ({ isLost, kind }) => !isLost && (kind === 'record' || kind === 'log_file'),
      ),
      lacksUnconsumed: this.survey.lacksUnconsumed,
      settingChanges: this.survey.settingChanges,
      sendObstacle: this.deps.sendObstacle(),
      isRegistered: outer.registeredCount > 0,
    })
  }

  /** See SiteStatus.notReady. A witness is not counted, because nothing shows that it runs before the group exists. */
  get notReady(): SiteProblem[] {
    const { config, siteFile } = this.deps
    const { inSyncReplicas, minInSyncReplicas } = config.values
    const { group, peers, place } = this
    const ofPair = siteFile.isSyncMaster ? Math.max(inSyncReplicas, minInSyncReplicas) : 1
    const isMember = ({ isSameSite }: SitePeer): boolean =>
      isSameSite ? group !== null : this.master?.isRaft === true
    return notReadyOf({
      place,
      defects: this.defects,
      isSeeded: siteFile.state.isSeeded,
      replicaPlaces: group?.filter((id) => id !== place) ?? ['slave'],
      copiesNeeded: group === null ? ofPair : Math.floor(group.length / 2) + 1,
      colleagues: peers.local
        .filter((peer) => peers.isReachable(peer) && peer.failure === '')
        .map(({ address, note }) => ({ ...note!, address })),
      oldMembers: peers.old.filter(isMember).map(({ address }) => address),
    })
  }

  /** The member IDs of the Raft group that a promotion would create; null if it would create none. */
  private get group(): string[] | null {
    const { config, siteFile } = this.deps
    const { group } = siteFile.state
    const hasFounded = group !== '' && !config.isSet('enableDLegerCommitLog')
    if (siteFile.configured !== 'member' && !hasFounded) return null
    return [...(parseRaftPeers(config.values.dLegerPeers || group)?.keys() ?? [])]
  }

  /** Returns why a planned switch must not happen now. Transient reasons come last. */
  objections(ignoresSettings: boolean): SiteProblem[] {
    const { store } = this.deps
    const reasons = ignoresSettings ? withoutSettings(this.notReady) : this.notReady
    // The store notices a full disk only at its next retention pass.
    if (store.measureDisk().usedRatio > store.options.retention.fullRatio)
      reasons.push({
        code: NotReady.REJECTS_SENDS,
        message: 'it would reject sends, because its disk is full',
      })
    const isPassing = ({ code }: SiteProblem): number => Number(code === NotReady.BEHIND)
    return reasons.sort((a, b) => isPassing(a) - isPassing(b))
  }

  heard({ lag }: SiteNote, askedMs: number | null): void {
    const { config, outer, restart, store } = this.deps
    const { master } = this
    if (lag && askedMs !== null) this.measured = { lag, atMs: askedMs }
    if (master === null) return
    const { appended, fileSize } = store.replication
    if (appended === 0 && fileSize !== master.fileSize && !config.isSet('mappedFileSizeCommitLog'))
      restart({ cause: 'resized', fileSize: master.fileSize })
    else if (outer.master.answered('primary site', master.address, master.source)) outer.onMaster()
  }

  tick(): void {
    const { source } = this
    if (source === null) return
    if (this.deps.env.clock.monotonicMs() >= this.outsideLogDueMs) void this.copyOutsideLog(source)
    if (!this.isSaving) void this.recordFollowing(source)
  }

  /** Stops the primary's writes, and copies everything. Resolves to null when nothing is missing. */
  async drain(
    { attempt, epoch }: Omit<SwitchMark, 'storeId'>,
    ignoresSettings: boolean,
  ): Promise<SiteProblem | null> {
    const { env, identity, slave, store, topics } = this.deps
    const { clock } = env
    const { peers, source } = this
    if (this.master === null) return this.problem
    if (source === null) return failed(this.problem?.message ?? 'the standby is connecting')
    await Promise.all([
      this.copyOutsideLog(source),
      ...peers.local.map((one) => peers.exchange(one)),
    ])
    const [objection] = this.objections(ignoresSettings)
    if (objection !== undefined) return objection
    const mark = { epoch: String(epoch), storeId: identity.storeId, ...(attempt && { attempt }) }
    const response = await this.peers
      .ask(source.address, ApogeeRequestCode.STOP_SITE_WRITES, mark)
      .catch((error: Error) => error.message)
    if (typeof response === 'string') return failed(response)
    if (response.code !== ResponseCode.SUCCESS) return failed(`${response.remark}`)
    const end = Number(response.body.toString())
    const stoppedMs = clock.monotonicMs()
    while (clock.monotonicMs() < stoppedMs + CATCH_UP_MS) {
      const hasTables = slave!.tables.completeAsOfMs >= stoppedMs && markIn(topics)?.epoch === epoch
      if (hasTables && store.commitLog.confirmed >= end) return null
      slave!.tables.hurry()
      await sleep(clock, POLL_MS)
    }
    return failed('the standby has not caught up within 10 s')
  }

  private async copyOutsideLog(source: SiteNote): Promise<void> {
    const { client, config, env, siteFile, users } = this.deps
    const sources = nameServers(siteFile.state.otherSites[0] ?? '')
    this.outsideLogDueMs = Number.POSITIVE_INFINITY
    const order = copyOrderConfig(client, sources, config.nameServers).catch((err: unknown) =>
      this.limited.warn(
        'standby_order_config_failed',
        { err },
        'Order configurations could not be copied to a NameServer of the standby site; the standby retries',
      ),
    )
    const surveyed = this.survey.refresh(source).then(
      () => '',
      ({ message }: Error) => `the primary's settings could not be copied: ${message}`,
    )
    const [hasUsers, failure] = await Promise.all([
      users.exchangeWith(source.address),
      surveyed,
      order,
    ])
    this.outsideLogFailure = hasUsers ? failure : 'the users could not be copied'
    this.outsideLogDueMs =
      env.clock.monotonicMs() + (this.outsideLogFailure === '' ? OUTSIDE_LOG_MS : 0)
  }

  private async recordFollowing({ isRaft }: SiteNote): Promise<void> {
    const { flush, siteFile, slave, store } = this.deps
    const { followsRaft, formerStandbyOf, isSeeded, ownFrom } = siteFile.state
    const isRecorded = isSeeded && ownFrom < 0 && followsRaft === isRaft && !formerStandbyOf
    if (!slave!.tables.hasFetched || isRecorded) return
    this.isSaving = true
    const change = { isSeeded: true, ownFrom: -1, followsRaft: isRaft, formerStandbyOf: undefined }
    // The files log their failures, and the next tick retries.
    if ((await flush()).length === 0 && this.source !== null)
      await siteFile.change(store.configChecksums, () => change).catch(() => null)
    this.isSaving = false
  }
}

export function failed(reason: string): SiteProblem {
  return {
    code: 'STANDBY_SWITCH_FAILED',
    message: `${reason}. Nothing was switched; repeat the command`,
  }
}

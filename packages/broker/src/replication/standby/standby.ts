import { LimitedLog, shellWord } from '@apogee/base'
import { sleep } from '@apogee/env'
import type { SiteProblem } from '@apogee/protocol'
import { ApogeeRequestCode, ResponseCode, type StandbyLag } from '@apogee/protocol'
import { nameServers } from '../../config/name-server-addresses.ts'
import { agedLag } from './lag-meter.ts'
import { copyOrderConfig } from './order-config.ts'
import type { SiteDeps } from './site-deps.ts'
import type { SiteNote } from './site-note.ts'
import type { SitePeers } from './site-peers.ts'
import { markIn } from './write-stop.ts'

/** Interval for the users and the order configurations, which are not in the log. */
const OUTSIDE_LOG_MS = 5000
/** A planned switch does not stop the writes for a standby that is further behind. */
const SWITCH_LAG_MS = 2000
const CATCH_UP_MS = 10_000
const POLL_MS = 5

/** Makes a standby follow the master at the other site. The slave's services copy the log and the tables. */
export class Standby {
  private readonly deps: SiteDeps
  private readonly peers: SitePeers
  private readonly limited: LimitedLog
  /** The master's latest measurement, and the monotonic time of the request for it. */
  private measured: { lag: StandbyLag; atMs: number } | null = null
  private outsideLogDueMs = 0
  private isSaving = false

  constructor(deps: SiteDeps, peers: SitePeers) {
    this.deps = deps
    this.peers = peers
    this.limited = new LimitedLog(deps.log, () => deps.env.clock.monotonicMs())
  }

  /** The reachable master of the latest election. */
  get master(): SiteNote | null {
    const reachable = this.peers.remote.filter((peer) => this.peers.isReachable(peer))
    const masters = reachable.map(({ note }) => note!).filter(({ source }) => source !== '')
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
    const { ownFrom } = siteFile.state
    const { appended } = store.replication
    return ownFrom < 0 || this.hasFollowed ? appended : Math.min(ownFrom, appended)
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
      const failures = this.peers.remote.flatMap(({ address, failure }) =>
        failure === '' ? [] : ` ${address}: ${failure}.`,
      )
      const message = `no master of ${config.values.brokerName} responds at the site with the NameServers ${siteFile.state.otherSites[0]}.${failures.join('')} Check the link and standbyOf. If that site is lost, run \`apogee standby switch --accept-loss\``
      return { code: 'STANDBY_PRIMARY_UNREACHABLE', message }
    }
    const { masterAddress, problem } = ha.slave!.status
    if (problem?.code === 'HA_DIVERGED_TOO_FAR')
      return diverged(config.values.brokerName, siteFile.state.isSeeded)
    if (problem?.code === 'HA_CONNECTION_LOST') {
      const message = `the replication port ${masterAddress} cannot be used: ${problem.message}. Check the firewall, and haAllowedPeers at the primary site`
      return { code: problem.code, message }
    }
    if (problem !== null || slave!.tables.failure === '') return problem
    const message = `topics, groups and offsets cannot be copied: ${slave!.tables.failure}`
    return { code: 'STANDBY_TABLES_FAILED', message }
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
  async drain(epoch: number): Promise<SiteProblem | null> {
    const { env, identity, slave, store, topics } = this.deps
    const { clock } = env
    const { lag, source } = this
    if (this.master === null) return this.problem
    if (source === null) return failed(this.problem?.message ?? 'the standby is connecting')
    if (lag === null || lag.ms > SWITCH_LAG_MS)
      return {
        code: 'STANDBY_BEHIND',
        message: 'the standby is more than 2 s behind: wait until it has caught up',
      }
    if (!(await this.copyOutsideLog(source))) return failed('the users could not be copied')
    const mark = { epoch: String(epoch), storeId: identity.storeId }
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

  /** Resolves to whether the users are equal to the master's. */
  private async copyOutsideLog(source: SiteNote): Promise<boolean> {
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
    const [hasUsers] = await Promise.all([users.exchangeWith(source.address), order])
    this.outsideLogDueMs = env.clock.monotonicMs() + OUTSIDE_LOG_MS
    return hasUsers
  }

  private async recordFollowing({ isRaft }: SiteNote): Promise<void> {
    const { flush, siteFile, slave, store } = this.deps
    const { followsRaft, isSeeded, ownFrom } = siteFile.state
    if (!slave!.tables.hasFetched || (isSeeded && ownFrom < 0 && followsRaft === isRaft)) return
    this.isSaving = true
    const change = { isSeeded: true, ownFrom: -1, followsRaft: isRaft }
    // The files log their failures, and the next tick retries.
    if ((await flush()).length === 0 && this.source !== null)
      await siteFile.change(store.configChecksums, () => change).catch(() => null)
    this.isSaving = false
  }
}

function diverged(brokerName: string, canBePromoted: boolean): SiteProblem {
  const advice = [
    ...(canBePromoted
      ? [
          "To keep the standby's, stop the primary and run `apogee standby switch --accept-loss`. If its store was lost, start it with standbyOf.",
        ]
      : []),
    `To keep the primary's, run \`apogee broker resolve-divergence -b ${shellWord(brokerName)} --keep master\` with the NameServers of the standby site.`,
    "The other side's messages are saved, and can be resent",
  ]
  const cause =
    "the standby has messages that the primary lacks, probably because the primary's store was lost or restored"
  return { code: 'STANDBY_DIVERGED', message: `${cause}. ${advice.join(' ')}` }
}

export function failed(reason: string): SiteProblem {
  return {
    code: 'STANDBY_SWITCH_FAILED',
    message: `${reason}. Nothing was switched; repeat the command`,
  }
}

import { sleep, type Timer, within } from '@apogee/env'
import { NotReady, type SiteProblem } from '@apogee/protocol'
import { hostAndPort } from '@apogee/remoting'
import type { SiteDeps } from './site-deps.ts'
import { changeFor, type SiteNote } from './site-note.ts'
import type { SitePeers } from './site-peers.ts'
import { isSameList, type SiteState } from './site-state.ts'
import { failed, type Standby } from './standby.ts'
import { truncateStandby } from './standby-log.ts'
import { markIn, setMark, type WriteStop } from './write-stop.ts'

/** Time for the other brokers to hear of a promotion, before this one restarts. */
const ANNOUNCE_MS = 200
/** Time for a response to leave, before the broker closes its connections. */
const RESPONSE_MS = 20
const WRITE_MS = 5000
const POLL_MS = 2
/** A prepared standby waits this long for the commit, while other broker names prepare. */
const PREPARED_MS = 25_000
const OF_THIS_SITE: readonly string[] = [NotReady.REJECTS_SENDS, NotReady.NO_QUORUM]

interface Parts {
  readonly peers: SitePeers
  readonly standby: Standby | null
  readonly writes: WriteStop
}

/** A planned switch for which this standby is stopping, or has stopped, the primary's writes. */
interface Preparation {
  readonly attempt: string | null
  readonly epoch: number
  /** Null until everything is copied. */
  expiry: Timer | null
}

export const SWITCH_PENDING: SiteProblem = {
  code: 'STANDBY_SWITCH_PENDING',
  message:
    'writes are stopped for a switch, until the standby reports its outcome. If the standby site is lost, run `apogee standby switch --accept-loss`',
}

/** Changes this broker's role: it saves the new one, and restarts in place. */
export class RoleSwitch {
  /** Stays set until the restart once the role may have been saved, because the primary resumes without it. */
  isSwitching = false
  private readonly deps: SiteDeps
  private readonly parts: Parts
  private preparation: Preparation | null = null
  private lastEpoch = 0
  private isEnding = false
  private isStopped = false

  constructor(deps: SiteDeps, parts: Parts) {
    this.deps = deps
    this.parts = parts
  }

  /** Why this broker cannot be promoted, or null. */
  get obstacle(): string | null {
    const { configured, isStandby, state } = this.deps.siteFile
    if (!isStandby) return 'this broker is not a standby'
    if (configured === 'slave') return 'this standby is configured as a slave: promote its master'
    return state.isSeeded ? null : "this standby does not have the primary's topics and offsets yet"
  }

  stop(): void {
    this.isStopped = this.isEnding = true
    this.preparation?.expiry?.cancel()
  }

  /** A witness still remembers the log from before this site was a standby. Call regularly until the founder leads. */
  overruleWitness(): void {
    const { ha, siteFile, store } = this.deps
    const { epoch, forkAt } = siteFile.state
    const isUnchanged = epoch > 0 && store.replication.appended === forkAt
    if (isUnchanged && ha.raft?.node.tables.current.source === 'master')
      ha.raft.node.admission.witnesses.acceptLoss()
  }

  /** Serves SWITCH_SITE without a stage. Rejects with a DiskError. */
  async promote(acceptsLoss: boolean, ignoresSettings = true): Promise<SiteProblem | null> {
    if (this.parts.standby === null) return this.refusal ?? (await this.overrule(acceptsLoss))
    if (!acceptsLoss)
      return (await this.prepare(null, ignoresSettings)) ?? (await this.commit(null))
    this.dropPrepared()
    const { refusal } = this
    if (refusal !== null) return refusal
    this.isSwitching = true
    await this.restartAfter(() => this.found(this.nextEpoch(), true))
    return null
  }

  /** Stops the primary's writes and copies the rest of the log. Replaces an earlier attempt that was not committed. */
  async prepare(attempt: string | null, ignoresSettings: boolean): Promise<SiteProblem | null> {
    const { standby } = this.parts
    this.dropPrepared()
    const { refusal } = this
    if (refusal !== null || standby === null)
      return refusal ?? failed('the broker is not a standby')
    const own: Preparation = { attempt, epoch: this.nextEpoch(), expiry: null }
    this.preparation = own
    this.isSwitching = true
    let problem = await standby.drain(own, ignoresSettings)
    if (this.isEnding) problem ??= failed('the broker is restarting')
    if (this.preparation !== own) problem ??= failed('the switch was aborted')
    if (problem === null)
      own.expiry = this.deps.env.clock.after(PREPARED_MS, () => this.dropPrepared())
    else {
      this.preparation = null
      this.isSwitching = false
    }
    return problem
  }

  /** After STANDBY_SWITCH_ABORTED, this attempt can never succeed. Rejects with a DiskError. */
  async commit(attempt: string | null): Promise<SiteProblem | null> {
    const { preparation } = this
    const { standby } = this.parts
    if (this.isEnding) return failed('the broker is changing its role')
    if (standby === null) return null
    if (!preparation?.expiry || preparation.attempt !== attempt)
      return aborted('the standby has restarted, or has stopped waiting for this command')
    // The standby has everything, so it no longer needs its link.
    const objection = standby.objections(true).find(({ code }) => OF_THIS_SITE.includes(code))
    const isOverruled = this.deps.siteFile.state.epoch >= preparation.epoch
    if (isOverruled || objection !== undefined) {
      this.dropPrepared()
      return aborted(isOverruled ? 'the primary has resumed its writes' : objection!.message)
    }
    preparation.expiry.cancel()
    this.preparation = null
    await this.restartAfter(() => this.found(preparation.epoch, false))
    return null
  }

  abort(attempt: string): void {
    if (this.parts.standby === null) {
      if (this.deps.role.isMaster) this.parts.writes.abort(attempt)
    } else if (this.preparation?.attempt === attempt) {
      this.dropPrepared()
      this.preparation = null
    }
  }

  /** Makes this primary override all earlier promotions, including one at `seenEpoch`. Rejects with a DiskError. */
  async keep(seenEpoch: number): Promise<SiteProblem | null> {
    const { peers, standby, writes } = this.parts
    if (standby !== null || this.isEnding || !this.deps.role.isMaster)
      return failed('the broker is no longer the master')
    this.lastEpoch = Math.max(this.lastEpoch, seenEpoch)
    const epoch = this.nextEpoch()
    if (writes.pending !== null) await this.overrule(true)
    // The other fields describe the switch that made this site the primary, and remain valid.
    else await this.save((state) => (state.role === 'primary' ? { epoch } : {}))
    // The replicas must learn the new epoch before the other site contacts them.
    await Promise.all(peers.local.map((peer) => peers.exchange(peer)))
    return this.isEnding ? failed('the broker has been fenced') : null
  }

  /** Follows a switch that another broker knows. Rejects with a DiskError. */
  async learn(note: SiteNote, isSameSite: boolean): Promise<void> {
    const { config, identity, siteFile, store } = this.deps
    const { followed, replicaSetId } = note
    const isOfOwnSet = replicaSetId === (identity.replicaSetId ?? replicaSetId)
    if (
      isSameSite &&
      isOfOwnSet &&
      note.role === 'primary' &&
      followed &&
      !siteFile.state.followed
    ) {
      await this.save(() => ({ followed }))
      config.inherit(followed.settings)
    }
    const change = changeFor(siteFile.state, note, isSameSite)
    if (change === null || this.isEnding) return
    // Another cluster can have the same names, and may have got a known address.
    const isOwn =
      note.replicaSetId === identity.replicaSetId || (isSameSite && identity.replicaSetId === null)
    // A broker of the former primary site whose volume was replaced, and which has accepted messages since.
    const isExpected = isSameList(note.expectedSite ?? '', config.nameServers.join(';'))
    const isForeign = !isOwn && !isExpected && store.hasQueuedMessages
    if (isForeign && change.epoch !== undefined) return
    const { role } = siteFile.state
    // If another note changes the role first, this note must wait for the restart, which adjusts the log to that role.
    const save = (): Promise<void> =>
      this.save((state) => {
        const edit = (state.role === role && changeFor(state, note, isSameSite)) || {}
        // A replaced volume has none of the cluster's messages, so it must not be promoted before it has copied them.
        return edit.isSeeded && !isOwn ? { ...edit, isSeeded: false } : edit
      })
    if ((change.role ?? role) === role) {
      await save()
      if (this.parts.standby === null) this.parts.writes.apply()
    } else if (change.role === 'standby') await this.demote(note, save)
    else await this.join(note, save)
  }

  /** Why no switch can begin here now, or null. */
  private get refusal(): SiteProblem | null {
    if (this.isSwitching || this.isEnding) return failed('the broker is changing its role')
    const { obstacle } = this
    if (obstacle === null || this.parts.standby === null) return null
    return { code: NotReady.NOT_PROMOTABLE, message: obstacle }
  }

  /** The primary resumes writes when it learns of this. */
  private dropPrepared(): void {
    if (!this.preparation?.expiry) return
    this.preparation.expiry.cancel()
    this.preparation = null
    this.isSwitching = false
  }

  private async demote({ address, epoch }: SiteNote, save: () => Promise<void>): Promise<void> {
    const { config, log, siteFile } = this.deps
    this.parts.writes.fence()
    if (siteFile.state.group !== '') await this.save(() => ({ group: config.values.dLegerPeers }))
    // After a failure, the broker stays fenced, and the next contact retries.
    await save()
    if (this.isEnding) return
    log.warn(
      { event: 'site_fenced', by: address, switchedAtMs: epoch },
      'The other site is the primary now; this broker rejects writes, and restarts in place as its standby',
    )
    await this.restartAfter(() => Promise.resolve())
  }

  /** Becomes a replica of the promoted broker. Its log must not extend beyond the promoted one. */
  private async join({ forkAt }: SiteNote, save: () => Promise<void>): Promise<void> {
    const { store } = this.deps
    const at = Math.min(this.parts.standby!.commonEnd, forkAt)
    this.stopFollowing()
    if (store.replication.appended <= at) return await this.restartAfter(save)
    this.isEnding = true
    // The broker hears of the switch again after this restart.
    await truncateStandby(at, this.deps)
  }

  private async found(epoch: number, acceptsLoss: boolean): Promise<void> {
    const { env, flush, ha, log, logBreaks, store, topics } = this.deps
    const { peers, standby } = this.parts
    const forkAt = standby!.commonEnd
    // Consumers may have read from the other branch of a diverged log.
    for (const { hasCommonPart, slave } of ha.raft === null ? ha.conflicts.divergences : [])
      logBreaks.addFork(hasCommonPart ? slave.from : 0, env.clock.wallMs())
    this.stopFollowing()
    setMark(topics, null)
    // A power failure must not leave a primary without the messages that it was promoted with.
    const isDurable = await this.syncLog()
    const [error] = await flush()
    if (error !== undefined || !isDurable)
      throw error ?? new Error('the commit log could not be synced')
    await this.save((state) => ({
      role: 'primary',
      promotion: 'founder',
      epoch,
      previousEpoch: state.epoch,
      before: { epoch: state.epoch, previousEpoch: state.previousEpoch, forkAt: state.forkAt },
      forkAt,
      standbyEnd: forkAt,
      formerStandbyOf: undefined,
      // All members must do the same.
      dropsRaftState: peers.local.every(({ note }) => !note || note.place !== undefined),
      ownFrom: -1,
      group: state.group || this.newGroup(state),
    }))
    log.warn(
      {
        event: 'site_promoted',
        acceptsLoss,
        logEnd: forkAt,
        lastMessageMs: store.lastStoreTimestamp,
      },
      'This standby was promoted, and restarts in place as the master',
    )
    const told = Promise.all([...peers.local, ...peers.remote].map((peer) => peers.exchange(peer)))
    await within(env.clock, ANNOUNCE_MS, told, [])
  }

  private async syncLog(): Promise<boolean> {
    const { env, store } = this.deps
    const limitMs = env.clock.monotonicMs() + WRITE_MS
    while (store.commitLog.confirmed < store.commitLog.appended) {
      if (env.clock.monotonicMs() > limitMs) return false
      await sleep(env.clock, POLL_MS)
    }
    return await new Promise<boolean>((done) => store.whenDurable(done))
  }

  /** The lone standby of a Raft group becomes a group of one member, which can grow without a restart. */
  private newGroup({ followsRaft }: SiteState): string {
    const { config, siteFile } = this.deps
    const { brokerIP2, haListenPort, standbyOf } = config.values
    const isAlone = siteFile.configured === 'master' && this.parts.peers.local.length === 0
    if (!followsRaft || !isAlone || standbyOf === '' || haListenPort === 0) return ''
    return `n0-${hostAndPort(brokerIP2, haListenPort)}`
  }

  /** Resumes a primary whose standby has disappeared during a switch. If that was promoted, the later epoch fences it. */
  private async overrule(acceptsLoss: boolean): Promise<SiteProblem | null> {
    const { writes } = this.parts
    const { role, store } = this.deps
    const { pending } = writes
    if (pending === null) return null
    if (!acceptsLoss || !role.isMaster) return SWITCH_PENDING
    // This broker does not know where a promoted standby's own messages begin. Without a previous epoch, that standby
    // compares the logs, and saves all of its log if it cannot.
    const change = { epoch: this.nextEpoch(), previousEpoch: 0, forkAt: store.commitLog.confirmed }
    await this.save(() => change)
    writes.apply()
    return null
  }

  private nextEpoch(): number {
    const { env, siteFile, topics } = this.deps
    const known = Math.max(siteFile.state.epoch, markIn(topics)?.epoch ?? 0, this.lastEpoch)
    this.lastEpoch = Math.max(known + 1, Math.round(env.clock.wallMs()))
    return this.lastEpoch
  }

  private stopFollowing(): void {
    const { ha, slave } = this.deps
    slave!.stop()
    if (ha.raft === null) ha.slave!.stop()
  }

  private save(edit: (state: SiteState) => Partial<SiteState>): Promise<void> {
    const { siteFile, store } = this.deps
    if (this.isStopped) return Promise.reject(new Error('the broker is stopping'))
    return siteFile.change(store.configChecksums, edit)
  }

  /** Restarts even after a failure, with the role that is on disk. */
  private async restartAfter(work: () => Promise<void>): Promise<void> {
    const { env, restart } = this.deps
    this.isEnding = true
    try {
      await work()
    } finally {
      void sleep(env.clock, RESPONSE_MS).then(() => restart())
    }
  }
}

function aborted(reason: string): SiteProblem {
  return { code: 'STANDBY_SWITCH_ABORTED', message: `${reason}. Nothing was switched` }
}

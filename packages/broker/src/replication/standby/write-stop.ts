import { sleep } from '@apogee/env'
import { SystemTopic } from '@apogee/protocol'
import type { TopicConfigManager } from '../../topic/topic-config-manager.ts'
import type { SiteDeps } from './site-deps.ts'
import type { SiteNote } from './site-note.ts'

const ATTRIBUTE = 'site.switch'
const POLL_MS = 5
const CONFIRM_MS = 2000

/** A planned switch for which the primary has stopped its writes. */
export interface SwitchMark {
  readonly epoch: number
  /** The standby that decides whether the switch happens. */
  readonly storeId: string
  /** In a staged switch, the ID of the attempt. The command then decides the outcome instead of the standby. */
  readonly attempt?: string | null
}

/** As a part of the topic table, the mark survives restarts, and every later leader has it. */
export function markIn(topics: TopicConfigManager): SwitchMark | null {
  const text = topics.select(SystemTopic.SELF_TEST)?.attributes.get(ATTRIBUTE)
  if (text === undefined) return null
  const [epoch, storeId = '', attempt] = text.split(':')
  return { epoch: Number(epoch), storeId, ...(attempt && { attempt }) }
}

export function setMark(topics: TopicConfigManager, mark: SwitchMark | null): void {
  const topic = topics.select(SystemTopic.SELF_TEST)!
  const attributes = new Map(topic.attributes)
  if (mark === null) attributes.delete(ATTRIBUTE)
  else attributes.set(ATTRIBUTE, [mark.epoch, mark.storeId, mark.attempt ?? []].flat().join(':'))
  topics.applyTopics([topic.with({ attributes })])
  topics.touch()
}

/**
 * The primary's side of a switch. No timeout resumes the writes, because the standby may have been promoted. Only that
 * standby, or the command that prepared it, can say that it was not. The operator can overrule it with a later epoch.
 */
export class WriteStop {
  isStopped = false
  /** Called when `isStopped` has changed. */
  onChange: () => void = () => {}
  private readonly deps: SiteDeps
  private isFenced = false
  private abortedAttempt = ''
  /** Monotonic time at which this broker first saw the current mark. */
  private seen = { epoch: 0, atMs: 0 }

  constructor(deps: SiteDeps) {
    this.deps = deps
    if (deps.siteFile.isStandby) return
    deps.topics.onChange(() => this.apply())
    this.apply()
  }

  get pending(): SwitchMark | null {
    const { siteFile, topics } = this.deps
    const mark = siteFile.isStandby ? null : markIn(topics)
    return mark !== null && mark.epoch > siteFile.state.epoch ? mark : null
  }

  /** Stops the writes for the rest of this run. */
  fence(): void {
    this.isFenced = true
    this.apply()
  }

  /** Resolves to the end of the log once the mark is durable, or to the reason for a failure. */
  async stop(mark: SwitchMark, isMaster: () => boolean): Promise<number | string> {
    const { env, files, ha, log, masterServices, siteFile, store, topics } = this.deps
    const term = ha.raft?.node.term
    const isDeposed = (): boolean => !isMaster() || ha.raft?.node.term !== term
    while (!isDeposed() && !this.isStopped && !masterServices.finishWork())
      await sleep(env.clock, POLL_MS)
    if (isDeposed()) return 'the broker is not the master'
    if (mark.epoch <= siteFile.state.epoch) return 'a later switch has happened'
    if (mark.attempt === this.abortedAttempt) return 'the switch was aborted'
    if ((this.pending ?? mark).storeId !== mark.storeId) return 'another standby has begun a switch'
    log.warn(
      { event: 'site_writes_stopped', standby: mark.storeId },
      'A switch to the standby site has begun; this broker rejects writes',
    )
    // A restarted standby can repeat an epoch. Its responses about the earlier attempt must not end this one.
    this.seen = { epoch: mark.epoch, atMs: env.clock.monotonicMs() }
    setMark(topics, mark)
    ha.raft?.tables.appendProgress()
    const end = store.commitLog.appended
    const error = await files.topics.saveSoon()
    if (error !== null) return `the topics could not be saved: ${error.message}`
    const limitMs = env.clock.monotonicMs() + CONFIRM_MS
    while (store.commitLog.confirmed < end && env.clock.monotonicMs() < limitMs)
      await sleep(env.clock, POLL_MS)
    const isConfirmed = store.commitLog.confirmed >= end && ha.raft?.tables.isDoubtful !== true
    return isConfirmed && !isDeposed() ? end : 'the end of the commit log is not confirmed'
  }

  /** On the master: takes a response to a request that was sent at `askedMs`. */
  resumeIfAbandoned(note: SiteNote, askedMs: number): void {
    const { pending } = this
    if (pending === null || note.storeId !== pending.storeId || askedMs <= this.seen.atMs) return
    if (note.role !== 'standby' || note.isSwitching || note.epoch >= pending.epoch) return
    this.resume(note.address)
  }

  /** On the master. The request to stop may still be in progress. */
  abort(attempt: string): void {
    const { pending } = this
    this.abortedAttempt = attempt
    if (pending?.attempt === attempt) this.resume(pending.storeId)
  }

  private resume(standby: string): void {
    this.deps.log.warn(
      { event: 'site_switch_abandoned', standby },
      'The standby has not completed the switch; this broker accepts writes again',
    )
    setMark(this.deps.topics, null)
  }

  apply(): void {
    const { env, masterServices, store } = this.deps
    const { pending } = this
    const epoch = pending?.epoch ?? 0
    if (epoch !== this.seen.epoch) this.seen = { epoch, atMs: env.clock.monotonicMs() }
    const isStopped = this.isFenced || pending !== null
    if (isStopped === this.isStopped) return
    this.isStopped = isStopped
    // Requests that are already under way must not append either.
    store.commitLog.isSealed = isStopped
    masterServices.suspend(isStopped)
    this.onChange()
  }
}

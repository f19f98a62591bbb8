import {
  type Admin,
  AdminError,
  AdminErrorCode,
  type BrokerStatus,
  brokerIdentity,
  diskUsed,
  inParallel,
  runtimeRate,
} from '@apogee/admin'
import type { Clock, Timer } from '@apogee/env'
import { brokerStatuses } from '../api/brokers.ts'
import type { Caller } from '../api/handler.ts'
import type { SharedLists } from '../api/shared-lists.ts'
import type { ClusterHistory, GroupHistory } from '../api/views.ts'
import { SeriesTable, SLOT_MS, SLOTS } from './series-table.ts'

/** Each series takes 1.4 KB. */
const GROUPS_MAX = 30_000
const BROKERS_MAX = 1000
/** The queues are sampled only of the groups that somebody has opened last, because each takes a request. */
const WATCHED_MAX = 16
const QUEUES_MAX = 1024
/** The lag of all groups is sampled less often where that would take more than this part of the time. */
const LAG_SHARE = 0.05

/**
 * Samples a cluster, from the first question on. The console has no keys of its own, so it samples with those of the last
 * caller who may see the whole cluster, until that session ends. Only such callers get answers.
 */
export class History {
  private readonly clock: Clock
  private readonly failed: (error: unknown) => void
  private readonly lists: SharedLists
  private readonly totals = new SeriesTable(3)
  private readonly lagTotal = new SeriesTable(1)
  private readonly disks = new SeriesTable(BROKERS_MAX)
  private readonly groups = new SeriesTable(GROUPS_MAX)
  private readonly watched = new Map<string, SeriesTable>()
  private sampler: Caller | null = null
  private sampling: Promise<void> | null = null
  private timer: Timer | null = null
  private startMs: number | null = null
  private newestSlot = 0
  private nextLagMs = 0

  /** `failed` gets the errors that are bugs. A server that fails leaves a gap instead. */
  constructor(clock: Clock, lists: SharedLists, failed: (error: unknown) => void) {
    this.lists = lists
    this.clock = clock
    this.failed = failed
  }

  async ofCluster(caller: Caller): Promise<ClusterHistory> {
    await this.admit(caller)
    const { slots, timesMs } = this.lastHour()
    return {
      timesMs,
      sent: this.totals.read('sent', slots),
      delivered: this.totals.read('delivered', slots),
      lag: this.lagTotal.read('', slots),
      disks: this.disks.readAll(slots),
    }
  }

  async ofGroup(caller: Caller, group: string): Promise<GroupHistory> {
    await this.admit(caller)
    const known = this.watched.get(group)
    const queues = known ?? new SeriesTable(QUEUES_MAX)
    this.watched.delete(group)
    this.watched.set(group, queues)
    if (this.watched.size > WATCHED_MAX) this.watched.delete(this.watched.keys().next().value!)
    if (known === undefined) await this.sampleQueues(caller.admin, this.newestSlot, group, queues)
    const { slots, timesMs } = this.lastHour()
    return { timesMs, lag: this.groups.read(group, slots), queues: queues.readAll(slots) }
  }

  stop(): void {
    this.sampler = null
    this.timer?.cancel()
  }

  private async admit(caller: Caller): Promise<void> {
    if (caller.user !== null) {
      const { results } = await brokerStatuses(caller.admin)
      if (results.every(({ runtime }) => runtime === null)) {
        // A NameServer requires the same permission for its access control status.
        const servers = (await caller.admin.access.status()).results
        if (servers.some(({ status }) => status.mode !== 'off' && status.authorization)) return
        const message = 'no broker is reachable to verify your permission to view the cluster'
        throw new AdminError(AdminErrorCode.BROKER_UNREACHABLE, message, { retriable: true })
      }
    }
    this.sampler = caller
    this.sampling ??= this.sample()
    await this.sampling
  }

  private lastHour(): { slots: number[]; timesMs: number[] } {
    const length = Math.min(SLOTS, this.newestSlot + 1)
    const slots = Array.from({ length }, (_, index) => this.newestSlot - length + 1 + index)
    const zeroMs = Math.round(this.clock.wallMs() - this.elapsedMs())
    return { slots, timesMs: slots.map((slot) => zeroMs + slot * SLOT_MS) }
  }

  private elapsedMs(): number {
    this.startMs ??= this.clock.monotonicMs()
    return this.clock.monotonicMs() - this.startMs
  }

  private async sample(): Promise<void> {
    const sampler = this.sampler!
    const { admin } = sampler
    const slot = Math.round(this.elapsedMs() / SLOT_MS)
    await Promise.all([
      this.attempt(() => this.sampleBrokers(admin, slot)),
      this.attempt(() => this.sampleGroups(sampler, slot)),
      inParallel([...this.watched], ([group, table]) =>
        this.sampleQueues(admin, slot, group, table),
      ),
    ])
    this.newestSlot = slot
    const nextMs = Math.max(slot + 1, Math.ceil(this.elapsedMs() / SLOT_MS)) * SLOT_MS
    this.timer = this.clock.after(nextMs - this.elapsedMs(), () => {
      if (this.sampler?.isCurrent() === true) void this.sample()
      else this.sampling = null
    })
  }

  private async sampleBrokers(admin: Admin, slot: number): Promise<void> {
    const { results } = await brokerStatuses(admin)
    const masters = results.filter(({ brokerId }) => brokerId === 0)
    const answering = results.filter(({ brokerId, runtime }) => brokerId === 0 || runtime !== null)
    const totals = new Map([
      ['sent', sumOf(masters, 'putTps')],
      ['delivered', sumOf(answering, 'getTransferredTps', 'getTransferedTps')],
    ])
    this.totals.add(slot, totals, false)
    const disks = results.map(
      (one) => [brokerIdentity(one, results).name, diskUsed(one.runtime)] as const,
    )
    this.disks.add(slot, new Map(disks), false)
  }

  private async sampleGroups(sampler: Caller, slot: number): Promise<void> {
    const beganMs = this.elapsedMs()
    if (beganMs < this.nextLagMs) return
    const { problems, results } = await this.lists.groups(sampler)
    this.nextLagMs = beganMs + (this.elapsedMs() - beganMs) / LAG_SHARE
    if (problems.length > 0) return
    const total = results.reduce((sum, { isSystem, lag }) => sum + (isSystem ? 0 : (lag ?? 0)), 0)
    this.lagTotal.add(slot, new Map([['', total]]), false)
    this.groups.add(slot, new Map(results.map(({ group, lag }) => [group, lag])), true)
    const names = new Set(results.map(({ group }) => group))
    for (const group of this.watched.keys()) if (!names.has(group)) this.watched.delete(group)
  }

  private sampleQueues(
    admin: Admin,
    slot: number,
    group: string,
    table: SeriesTable,
  ): Promise<void> {
    return this.attempt(async () => {
      const { problems, queues } = await admin.groups.lag(group)
      const lags = queues.map(
        ({ brokerName, lag, queueId, topic, unknown }) =>
          [`${topic} ${brokerName} ${queueId}`, unknown ? null : lag] as const,
      )
      table.add(slot, new Map(lags), problems.length === 0)
    })
  }

  private async attempt(task: () => Promise<void>): Promise<void> {
    try {
      await task()
    } catch (error) {
      if (!(error instanceof AdminError)) this.failed(error)
    }
  }
}

/** Sums a rate that brokers report under one of `keys`. Null when a broker does not report it. */
function sumOf(brokers: readonly BrokerStatus[], ...keys: string[]): number | null {
  const rates = brokers.map(({ runtime }) =>
    runtimeRate(runtime, keys.find((key) => runtime?.has(key)) ?? ''),
  )
  if (rates.length === 0 || rates.includes(null)) return null
  return (rates as number[]).reduce((sum, rate) => sum + rate, 0)
}

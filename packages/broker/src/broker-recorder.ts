import type { EventLog } from '@apogee/access'
import { brokerLabel, type Steps } from '@apogee/base'
import { type Clock, inSlices, type Timer, TimeSlices } from '@apogee/env'
import { ApogeeRequestCode, isSystemGroup, SamplesHeader, TOOLS_GROUP } from '@apogee/protocol'
import { CLUSTER_GET, type Handler, handler, success } from '@apogee/remoting'
import type { BrokerServices } from './broker-services.ts'
import { actsAsMaster } from './metrics/health-numbers.ts'
import { DayTable } from './stats/day-table.ts'

/** Samples the broker's counters once a minute. Only a master records sends and lag, so replicas never count twice. */
export class Recorder {
  readonly handler: Handler = handler({
    code: ApogeeRequestCode.GET_SAMPLES,
    lane: 'admin',
    access: CLUSTER_GET,
    header: SamplesHeader,
    handle: ({ header: { group, lastMinute, topic } }) => {
      const { delivered, lag, sent } = this.tables
      const samples = {
        sent: sent.read(lastMinute, topic),
        delivered: delivered.read(lastMinute, group),
        lag: lag.read(lastMinute, group),
        isLeftOut: sent.isLeftOut(topic) || delivered.isLeftOut(group) || lag.isLeftOut(group),
      }
      return success(Buffer.from(JSON.stringify(samples)))
    },
  })
  private readonly deps: BrokerServices & { clock: Clock; events: EventLog }
  private readonly tables = { sent: new DayTable(), delivered: new DayTable(), lag: new DayTable() }
  private last = { sent: 0, delivered: 0 }
  private refused: Record<string, number> = {}
  private timer: Timer | null = null

  constructor(services: BrokerServices, clock: Clock, events: EventLog) {
    this.deps = { ...services, clock, events }
  }

  start(): void {
    const { config, crashed, events, role } = this.deps
    const { brokerId, brokerName, dLegerSelfId } = config.values
    const name = brokerLabel(brokerName, brokerId, role.isElected ? dLegerSelfId : null)
    events.open(name, `${config.values.storePathRootDir}/audit/events`, crashed)
    this.schedule()
  }

  stop(): Promise<void> {
    this.timer?.cancel()
    this.timer = null
    this.recordRefusals()
    return this.deps.events.close()
  }

  private schedule(): void {
    const { clock } = this.deps
    // A timer can fire slightly early, which must not sample the same minute again.
    const minute = Math.ceil((clock.wallMs() + 1000) / 60_000)
    this.timer = clock.after(minute * 60_000 - clock.wallMs(), () => {
      this.recordRefusals()
      void inSlices(clock, this.sampleRates(minute))
        .then(() => this.sampleLag(minute))
        .then(() => this.timer && this.schedule())
    })
  }

  private recordRefusals(): void {
    const before = this.refused
    this.refused = this.deps.requests.refusedSends()
    const added = Object.entries(this.refused)
      .map(([name, count]) => [name, count - (before[name] ?? 0)] as const)
      .filter(([, count]) => count > 0)
    if (added.length === 0) return
    const fields = { event: 'sends_refused', ...Object.fromEntries(added) }
    this.deps.events.add(fields, 'Sends were refused in the preceding minute')
  }

  private *sampleRates(minute: number): Steps {
    const { stats, topics } = this.deps
    const byTopic = new Map<string, number>()
    for (const { counters, topicName } of topics.all()) {
      addTo(byTopic, topicName, counters.putNums.total - counters.sampled)
      counters.sampled = counters.putNums.total
      yield
    }
    const byGroup = new Map<string, number>()
    for (const groups of stats.allGroups().values()) {
      for (const [group, counters] of groups) {
        addTo(byGroup, group, counters.getNums.total - counters.sampled)
        counters.sampled = counters.getNums.total
        yield
      }
    }
    const sent = stats.put.total - this.last.sent
    const delivered = stats.transferred.total - this.last.delivered
    this.last = { sent: stats.put.total, delivered: stats.transferred.total }
    if (sent > 0 || actsAsMaster(this.deps)) yield* this.tables.sent.add(minute, sent, byTopic)
    yield* this.tables.delivered.add(minute, delivered, byGroup)
  }

  private async sampleLag(minute: number): Promise<void> {
    const { clock, groups, lag } = this.deps
    // The walk takes about 15 µs per group, so a large broker does it every fifth minute.
    if (groups.size > 10_000 && minute % 5 !== 0) return
    await lag.whenLoaded()
    if (!actsAsMaster(this.deps)) return
    const slices = new TimeSlices(clock)
    const byGroup = new Map<string, number>()
    let total = 0
    for (const reading of lag.readings()) {
      if (slices.isOver()) await slices.next()
      if (reading === null) continue
      const { group, topic } = reading
      if (group === TOOLS_GROUP || isSystemGroup(group)) continue
      const queues = lag.queuesOf(group, topic)
      for (const queue of queues) {
        if (queue.unknown === 'no-offset') continue
        if (queue.unknown !== null) return
        addTo(byGroup, group, queue.lag)
        total += queue.lag
      }
      if (slices.isOver(queues.length)) await slices.next()
    }
    await inSlices(clock, this.tables.lag.add(minute, total, byGroup))
  }
}

function addTo(sums: Map<string, number>, name: string, value: number): void {
  if (value > 0) sums.set(name, (sums.get(name) ?? 0) + value)
}

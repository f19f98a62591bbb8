import { ApogeeRequestCode, BrokerSamples, SamplesHeader, ServerEvents } from '@apogee/protocol'
import type { AdminTransport } from '../transport/admin-transport.ts'
import { type Answers, askEach, type Problem } from './answers.ts'
import { type ClusterOperations, expectBrokers } from './cluster-operations.ts'
import { expectMembers } from './missing-members.ts'
import type { Where } from './where.ts'

/** Reads the history that Apogee servers record. Apache servers fail with ADMIN_NOT_SUPPORTED. */
export class HistoryOperations {
  private readonly transport: AdminTransport
  private readonly cluster: ClusterOperations

  constructor(transport: AdminTransport, cluster: ClusterOperations) {
    this.transport = transport
    this.cluster = cluster
  }

  /** Returns the events of all servers, oldest first: up to 1,000 per server, plus as many `sends_refused` events. */
  async events(): Promise<Answers<ServerEvents[number] & { server: string }>> {
    const request = { code: ApogeeRequestCode.GET_EVENTS, header: {}, values: {} }
    const brokers = await expectBrokers(this.transport, {})
    const names = new Map(brokers.map((it) => [it.address, it.brokerName]))
    for (const address of await this.transport.allNamesrvs()) names.set(address, 'NameServer')
    const answers = askEach([...names.keys()], String, async (address) => {
      const events = await this.transport.callBody(address, request, ServerEvents)
      return events.map((event) => ({ ...event, server: `${names.get(address)} ${address}` }))
    })
    const { problems, results } = await expectMembers(this.transport, brokers, answers)
    return { results: results.flat().sort((a, b) => a.timeMs - b.timeMs), problems }
  }

  /**
   * Returns 24 hours of message counts and lag, one sample per minute, summed over the brokers that respond. `topic`
   * narrows `sent`; `group` narrows `delivered` and `lag`. A value is null if a master has no sample, as before a restart.
   */
  async samples(
    query: Where & { readonly topic?: string; readonly group?: string } = {},
  ): Promise<BrokerSamples & { timesMs: number[]; problems: readonly Problem[] }> {
    // Brokers get five seconds to complete a sample.
    const lastMinute = Math.floor((this.transport.clock.wallMs() - 5000) / 60_000)
    const values = { lastMinute, topic: query.topic ?? null, group: query.group ?? null }
    const request = { code: ApogeeRequestCode.GET_SAMPLES, header: SamplesHeader, values }
    // A leader that has just stepped down is registered under two ids.
    const brokers = new Map((await this.cluster.targets(query, true)).map((it) => [it.address, it]))
    const answers = askEach([...brokers.keys()], String, async (address) => ({
      ...brokers.get(address),
      ...(await this.transport.callBody(address, request, BrokerSamples)),
    }))
    const expected = query.brokerAddr === undefined ? [...brokers.values()] : []
    const { problems, results } = await expectMembers(this.transport, expected, answers)
    const sets = [...Map.groupBy(results, ({ brokerName }) => brokerName).values()]
    const timesMs = results[0]!.lag.map((_, at) => (lastMinute - at) * 60_000).reverse()
    const total = (figure: Figure): (number | null)[] =>
      timesMs.map((_, at) => sumOf(sets.map((replicas) => combine(replicas, figure, at))))
    const series = { sent: total('sent'), delivered: total('delivered'), lag: total('lag') }
    return { timesMs, ...series, isLeftOut: results.some((it) => it.isLeftOut), problems }
  }
}

type Figure = 'sent' | 'delivered' | 'lag'

/** Replicas count different messages, but share one lag. Only a master has `sent`, and without it a sum is unknown. */
function combine(replicas: readonly BrokerSamples[], figure: Figure, at: number): number | null {
  if (!replicas.some((it) => it.sent[at] !== null && it[figure][at] !== null)) return null
  const values = replicas.map((it) => it[figure][at] ?? 0)
  return figure === 'lag' ? Math.max(...values) : sumOf(values)
}

function sumOf(values: readonly (number | null)[]): number | null {
  return values.reduce((sum, value) => (sum === null || value === null ? null : sum + value), 0)
}

import { evictRarest, type MetricSample } from '@apogee/base'
import { requestCodeName, responseCodeName, STANDBY_ID_BASE } from '@apogee/protocol'
import type { RequestObserver } from '@apogee/remoting'
import { brokerDataOf, hasMaster } from './core/broker-table.ts'
import type { RouteTable } from './core/route-table.ts'

/** Limit of combinations of request and response code that are counted: peers could send any code. */
const KINDS_MAX = 1024
const RESPONSE_CODES = 65_536

/** Counts the requests of a NameServer by request code and response code. */
export class RequestCounts implements RequestObserver {
  private readonly kinds = new Map<number, { code: number; responseCode: number; count: number }>()
  private readonly sheds = new Map<string, MetricSample>()

  requestDone(code: number, responseCode: number): void {
    const key = code * RESPONSE_CODES + responseCode
    const kind = this.kinds.get(key)
    if (kind !== undefined) kind.count++
    else {
      if (this.kinds.size >= KINDS_MAX) evictRarest(this.kinds, ({ count }) => count)
      this.kinds.set(key, { code, responseCode, count: 1 })
    }
  }

  shed(lane: string, reason: string): void {
    const key = `${lane} ${reason}`
    const value = (this.sheds.get(key)?.value ?? 0) + 1
    const labels = { lane, reason }
    this.sheds.set(key, { name: 'apogee_requests_shed_total', type: 'counter', labels, value })
  }

  *samples(): Generator<MetricSample> {
    yield* this.sheds.values()
    for (const { code, count: value, responseCode } of this.kinds.values()) {
      const labels = {
        request_code: requestCodeName(code).toLowerCase(),
        response_code: responseCodeName(responseCode).toLowerCase(),
      }
      yield { name: 'apogee_namesrv_requests_total', type: 'counter', labels, value }
    }
  }
}

/** The metrics of the routes. A broker name that is missing keeps its series, so that an alert can name it. */
export function* routeSamples(table: RouteTable): Generator<MetricSample> {
  const { brokers, roster, topics } = table
  const names = new Map<string, { cluster: string; masters: number; slaves: number }>()
  for (const [name, cluster] of roster.absent()) names.set(name, { cluster, masters: 0, slaves: 0 })
  const standbys = new Set<string>()
  for (const replicaSet of brokers.allReplicaSets()) {
    const { brokerName, cluster } = brokerDataOf(replicaSet)
    if ([...replicaSet.members.keys()].every((id) => id >= STANDBY_ID_BASE))
      standbys.add(brokerName)
    const masters = Number(hasMaster(replicaSet))
    names.set(brokerName, { cluster, masters, slaves: replicaSet.members.size - masters })
  }
  const clusters = new Map<string, { master: number; slave: number }>()
  for (const [name, { cluster, masters, slaves }] of names) {
    if (!standbys.has(name))
      yield gauge('apogee_namesrv_broker_has_master', masters, { cluster, node_id: name })
    const { master = 0, slave = 0 } = clusters.get(cluster) ?? {}
    clusters.set(cluster, { master: master + masters, slave: slave + slaves })
  }
  for (const [cluster, roles] of clusters) {
    for (const [role, count] of Object.entries(roles)) {
      yield gauge('apogee_namesrv_brokers', count, { cluster, role })
    }
  }
  yield gauge('apogee_namesrv_topics', topics.size, {})
}

function gauge(name: string, value: number, labels: MetricSample['labels']): MetricSample {
  return { name, type: 'gauge', labels, value }
}

import {
  ApogeeRequestCode,
  ResponseCode,
  type TopicTraffic,
  TopicTrafficList,
} from '@apogee/protocol'
import type { AdminTransport } from '../../transport/admin-transport.ts'
import { permittedAt } from '../access/own-rights.ts'
import { inParallel, orNull } from '../answers.ts'
import { readPages, rowsByName } from '../table-pages.ts'
import type { BrokerTarget } from '../where.ts'

/** By topic. A topic without messages and groups has no entry. */
export type BrokerTraffic = ReadonlyMap<string, TopicTraffic>

/** GET_TOPIC_TRAFFIC. Null if the broker does not know the request, or the caller lacks Get on the cluster. */
export async function trafficAt(
  transport: AdminTransport,
  address: string,
): Promise<BrokerTraffic | null> {
  if ((await permittedAt(transport, address, 'Cluster')) !== null) return null
  const request = { code: ApogeeRequestCode.GET_TOPIC_TRAFFIC, header: {}, values: {} }
  const reading = readPages(transport, address, request, TopicTrafficList)
  // Apache's access control denies the requests that it does not know.
  const pages = await orNull(
    orNull(reading, ResponseCode.REQUEST_CODE_NOT_SUPPORTED),
    ResponseCode.NO_PERMISSION,
  )
  if (pages === null) return null
  const traffic = new Map<string, TopicTraffic>()
  for (const [topic, rows] of rowsByName(pages, (row) => row.topic)) {
    traffic.set(topic, { ...rows[0]!, groups: rows.flatMap(({ groups }) => groups) })
  }
  return traffic
}

/** Returns the traffic of each broker. Null unless all report it: the caller then asks about each topic. */
export async function trafficOf(
  transport: AdminTransport,
  brokers: readonly BrokerTarget[],
): Promise<BrokerTraffic[] | null> {
  const all = await inParallel(brokers, ({ address }) =>
    // The requests about each topic report the error.
    trafficAt(transport, address).catch(() => null),
  )
  return all.every((one) => one !== null) ? all : null
}

/** False only if no broker has a message of the topic. */
export function mayHaveMessages(traffic: readonly BrokerTraffic[] | null, topic: string): boolean {
  return traffic?.some((one) => (one.get(topic)?.stored ?? 0) !== 0) ?? true
}

/** Returns the sorted groups that consume a topic or have offsets in it. */
export function groupsIn(traffic: readonly BrokerTraffic[], topic: string): string[] {
  const groups = traffic.flatMap((one) => one.get(topic)?.groups ?? [])
  return [...new Set(groups.map(({ group }) => group))].sort()
}

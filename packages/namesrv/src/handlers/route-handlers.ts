import {
  ClusterInfo,
  encodeBody,
  GetRouteInfoRequestHeader,
  type HeaderOf,
  MEMBER_ROUTE,
  RequestCode,
  ResponseCode,
  SystemTopic,
  TopicRouteData,
  UNWRITABLE_ROUTE,
  VersionGate,
  ZONE_MODE,
  ZONE_NAME,
} from '@apogee/protocol'
import { type Answer, type Handler, handler, type Request, refuse, success } from '@apogee/remoting'
import { isWritable, withStableAddresses } from '../core/client-view.ts'
import { externalBrokerData, externalRoute } from '../core/external-view.ts'
import {
  brokerAddresses,
  clusterView,
  filterByZone,
  keyQueuesIn,
  pickTopicRoute,
} from '../core/route-view.ts'
import { ORDER_TOPIC_CONFIG } from '../kv/kv-table.ts'
import type { NamesrvServices } from './services.ts'

const INFO_HEADER = { withAbsent: 'boolean?', withAddresses: 'boolean?', topic: 'string?' } as const

/** Handles the requests for the brokers of a topic and of all clusters: GET_ROUTEINFO_BY_TOPIC, GET_BROKER_CLUSTER_INFO. */
export function routeHandlers(services: NamesrvServices): Handler[] {
  return [
    handler({
      code: RequestCode.GET_ROUTEINFO_BY_TOPIC,
      lane: 'route',
      access: 'anybody',
      header: GetRouteInfoRequestHeader,
      handle: (request) => lookUp(services, request),
    }),
    handler({
      code: RequestCode.GET_BROKER_CLUSTER_INFO,
      lane: 'admin',
      access: 'anybody',
      header: INFO_HEADER,
      handle: (request) => getClusterInfo(services, request),
    }),
  ]
}

function getClusterInfo(
  services: NamesrvServices,
  { connection, header }: Request<HeaderOf<typeof INFO_HEADER>>,
): Answer {
  const { routes, settings } = services
  const info = clusterView(routes.table)
  const isExternal = services.isExternal(connection)
  if (isExternal) {
    for (const [name, data] of info.brokerAddrTable) {
      info.brokerAddrTable.set(name, externalBrokerData(routes.table, data))
    }
  }
  if (header.withAddresses === true) {
    const { externalListenPort } = settings.values
    info.addresses = { isExternal, externalListenPort, brokers: brokerAddresses(routes.table) }
  }
  if (header.withAbsent === true) {
    info.absentBrokers = routes.table.roster.absent(header.topic)
    info.knownBrokers = routes.table.roster.known
    // This request needs no permission, so it reveals no directory.
    const names = services.rejectedTables().map((path) => path.replace(/^.*[\\/]/, ''))
    if (names.length > 0) info.rejectedTables = names
  }
  return success(encodeBody(ClusterInfo, info))
}

function lookUp(
  services: NamesrvServices,
  request: Request<GetRouteInfoRequestHeader>,
): Answer | Promise<Answer> {
  const answer = getRouteInfo(services, request)
  if (answer.code !== ResponseCode.TOPIC_NOT_EXIST) return answer
  const created = services.onMissingRoute?.(request.header.topic)
  return created?.then(() => getRouteInfo(services, request)) ?? answer
}

function getRouteInfo(
  services: NamesrvServices,
  request: Request<GetRouteInfoRequestHeader>,
): Answer {
  const { settings, routes, kv } = services
  const { topic, acceptStandardJsonOnly } = request.header
  const { needWaitForService, waitSecondsForService, orderMessageEnable } = settings.values
  if (needWaitForService && services.upMs() < waitSecondsForService * 1_000) {
    return refuse(ResponseCode.SYSTEM_ERROR, 'name server not ready')
  }
  const found = pickTopicRoute(routes.table, topic)
  if (found === null) {
    const remark = `No topic route info in name server for the topic: ${topic}`
    return refuse(ResponseCode.TOPIC_NOT_EXIST, remark)
  }
  const zoneName = zoneOf(request)
  const near = zoneName === null ? found : filterByZone(found, zoneName)
  const isExternal = services.isExternal(request.connection)
  const members = isExternal ? externalRoute(routes.table, near) : near
  const route = request.fields.has(MEMBER_ROUTE)
    ? members
    : routes.change((table, nowMs) => withStableAddresses(table, members, isExternal, nowMs))
  if (wouldStrandProducer(request, route)) {
    const remark = `No topic route info in name server for the topic: ${topic}, because no master can create a topic at the moment`
    return refuse(ResponseCode.TOPIC_NOT_EXIST, remark)
  }
  const orderTopicConf = orderMessageEnable ? kv.table.get(ORDER_TOPIC_CONFIG, topic) : null
  const withKeyQueues = request.fields.get('withKeyQueues') === 'true'
  const keyQueues = withKeyQueues ? keyQueuesIn(routes.table, topic, zoneName) : undefined
  const isStandardJson =
    request.version >= VersionGate.STANDARD_JSON_ROUTE || acceptStandardJsonOnly === true
  const spelling = isStandardJson ? 'standard' : 'fastjson'
  return success(encodeBody(TopicRouteData, { ...route, orderTopicConf, keyQueues }, spelling))
}

/**
 * For a topic that does not exist yet, Java's producer keeps the first route of the default topic that it gets. With no
 * writable queue in that route, it could never create the topic. Without a route, it asks again on each send.
 */
function wouldStrandProducer(
  { fields, header }: Request<GetRouteInfoRequestHeader>,
  route: TopicRouteData,
): boolean {
  if (fields.has(MEMBER_ROUTE) || fields.has(UNWRITABLE_ROUTE)) return false
  return header.topic === SystemTopic.AUTO_CREATE_TOPIC_KEY && !isWritable(route)
}

function zoneOf(request: Request<GetRouteInfoRequestHeader>): string | null {
  if (request.fields.get(ZONE_MODE)?.toLowerCase() !== 'true') return null
  const zoneName = request.fields.get(ZONE_NAME) ?? ''
  return zoneName.trim() === '' ? null : zoneName
}

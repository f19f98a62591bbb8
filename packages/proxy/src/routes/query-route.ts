import { isReadable } from '@apogee/protocol'
import { parseAddress } from '@apogee/remoting'
import type { Names } from '../calls/names.ts'
import { CallError, OK } from '../calls/status.ts'
import type { GrpcCall } from '../grpc-call.ts'
import {
  AddressScheme,
  type Broker,
  Code,
  type Endpoints,
  type MessageQueue,
  type QueryAssignmentRequest,
  type QueryAssignmentResponse,
  type QueryRouteRequest,
  type QueryRouteResponse,
} from '../proto/mod.ts'
import type { Groups } from './groups.ts'
import { acceptedTypes, permissionOf, queuePermissions } from './topic-route.ts'
import type { Topics } from './topics.ts'

interface RouteDeps {
  readonly clients: { isStarting(id: string): boolean }
  readonly names: Names
  readonly topics: Topics
  readonly groups: Groups
}

/** The queue id that stands for all queues of a broker. */
const ALL_QUEUES = -1

/**
 * Returns the address under which clients find the brokers. It is the one that the client itself has used for the proxy:
 * behind a port mapping or a load balancer, only the client knows it.
 */
function endpointsFor(given: Endpoints | undefined, call: GrpcCall): Endpoints {
  if (given !== undefined && given.addresses.length > 0) return given
  const local = parseAddress(call.localAddress)
  if (local === null) {
    throw new CallError(Code.ILLEGAL_ACCESS_POINT, 'the request has no endpoints')
  }
  const scheme = local.host.includes(':') ? AddressScheme.IPv6 : AddressScheme.IPv4
  return { scheme, addresses: [local] }
}

/** Answers QueryRoute: all queues of a topic, with the message types that they take. */
export async function queryRoute(
  { names, topics }: RouteDeps,
  request: QueryRouteRequest,
  call: GrpcCall,
): Promise<QueryRouteResponse> {
  const route = await topics.get(names.topic(request.topic, call))
  const endpoints = endpointsFor(request.endpoints, call)
  const acceptMessageTypes = acceptedTypes(route.messageType)
  const messageQueues: MessageQueue[] = []
  for (const queues of route.queueDatas) {
    const broker: Broker = { name: queues.brokerName, id: 0, endpoints }
    for (const [id, permission] of queuePermissions(queues).entries()) {
      messageQueues.push({ topic: request.topic, id, permission, broker, acceptMessageTypes })
    }
  }
  return { status: OK, messageQueues }
}

/**
 * Answers QueryAssignment. Every consumer of a group gets all brokers, because the messages are shared one by one and not
 * by queues. Consumers of ordered groups get each queue, so that they read several at the same time.
 */
export async function queryAssignment(
  { clients, groups, names, topics }: RouteDeps,
  request: QueryAssignmentRequest,
  clientId: string,
  call: GrpcCall,
): Promise<QueryAssignmentResponse> {
  const topic = names.topic(request.topic, call)
  const group = names.group(request.group, call)
  // The Java SDK never reads a queue that is assigned during its startup. After an empty result, it retries in 5 s.
  if (clients.isStarting(clientId)) return { status: OK, assignments: [] }
  const route = await topics.get(topic)
  const { consumeMessageOrderly } = await groups.get(group, topic)
  const endpoints = endpointsFor(request.endpoints, call)
  const queues: MessageQueue[] = []
  for (const { brokerName, perm, readQueueNums } of route.queueDatas) {
    if (!isReadable(perm) || readQueueNums === 0 || !route.addresses.has(brokerName)) continue
    const broker: Broker = { name: brokerName, id: 0, endpoints }
    const ids = consumeMessageOrderly
      ? Array.from({ length: readQueueNums }, (_, id) => id)
      : [ALL_QUEUES]
    for (const id of ids) {
      const permission = permissionOf(perm)
      queues.push({ topic: request.topic, id, permission, broker, acceptMessageTypes: [] })
    }
  }
  if (queues.length === 0)
    throw new CallError(Code.FORBIDDEN, `topic ${topic} has no readable queue`)
  return { status: OK, assignments: queues.map((messageQueue) => ({ messageQueue })) }
}

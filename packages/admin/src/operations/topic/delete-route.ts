import {
  ApogeeRequestCode,
  DeleteBrokerFromRouteHeader,
  DeleteTopicFromNamesrvRequestHeader,
  RequestCode,
} from '@apogee/protocol'
import { AdminErrorCode } from '../../admin-error.ts'
import type { AdminTransport } from '../../transport/admin-transport.ts'
import { type Answers, askEach, tryEach } from '../answers.ts'
import type { Where } from '../where.ts'

/** Removes the selected brokers from a topic's route on every NameServer. A broker selected by address stays in it. */
export async function deleteRoute(
  transport: AdminTransport,
  topic: string,
  { brokerAddr, brokerName, clusterName }: Where,
): Promise<Answers<unknown>> {
  const addresses = brokerAddr === undefined ? await transport.allNamesrvs() : []
  if (brokerName === undefined) {
    const request = {
      code: RequestCode.DELETE_TOPIC_IN_NAMESRV,
      header: DeleteTopicFromNamesrvRequestHeader,
      values: { topic, clusterName: clusterName ?? null },
    }
    return await askEach(addresses, String, (address) => transport.call(address, request))
  }
  const request = {
    code: ApogeeRequestCode.DELETE_BROKER_FROM_ROUTE,
    header: DeleteBrokerFromRouteHeader,
    values: { topic, brokerName },
  }
  const { problems, results } = await tryEach(addresses, String, (address) =>
    transport.call(address, request),
  )
  const advice = `cannot remove one broker from a route: if the route of ${topic} still lists ${brokerName}, restart this NameServer`
  return {
    results,
    problems: problems.map((one) =>
      one.code === AdminErrorCode.NOT_SUPPORTED
        ? { ...one, message: `${one.target} ${advice}` }
        : one,
    ),
  }
}

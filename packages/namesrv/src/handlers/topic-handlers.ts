import { isMalformed, type Steps } from '@apogee/base'
import { inSlices } from '@apogee/env'
import {
  ApogeeRequestCode,
  DeleteBrokerFromRouteHeader,
  DeleteTopicFromNamesrvRequestHeader,
  decodeBody,
  encodeBody,
  encodeBodySteps,
  GetTopicsByClusterRequestHeader,
  RegisterTopicRequestHeader,
  RequestCode,
  ResponseCode,
  TopicList,
  TopicRouteData,
} from '@apogee/protocol'
import {
  Action,
  type Answer,
  CLUSTER_GET,
  CLUSTER_UPDATE,
  type Handler,
  handler,
  needs,
  type Request,
  refuse,
  success,
} from '@apogee/remoting'
import {
  allTopics,
  systemTopics,
  topicsOfCluster,
  type UnitList,
  unitTopics,
} from '../core/route-view.ts'
import { type NamesrvServices, refuseBody } from './services.ts'

/** Handles the requests that list topics, and those that add or delete a topic in the NameServer only. */
export function topicHandlers(services: NamesrvServices): Handler[] {
  const { routes } = services
  return [
    listHandler(
      services,
      RequestCode.GET_ALL_TOPIC_LIST_FROM_NAMESERVER,
      'enableAllTopicList',
      () => allTopics(routes.table),
    ),
    handler({
      code: RequestCode.GET_TOPICS_BY_CLUSTER,
      lane: 'admin',
      access: CLUSTER_GET,
      header: GetTopicsByClusterRequestHeader,
      handle({ header: { cluster } }) {
        if (!services.settings.values.enableTopicList) return refuseDisabled()
        return answerList(services, topicsOfCluster(routes.table, cluster))
      },
    }),
    handler({
      code: RequestCode.GET_SYSTEM_TOPIC_LIST_FROM_NS,
      lane: 'admin',
      access: CLUSTER_GET,
      header: {},
      handle: ({ connection }) =>
        success(encodeBody(TopicList, systemTopics(routes.table, services.isExternal(connection)))),
    }),
    unitHandler(services, RequestCode.GET_UNIT_TOPIC_LIST, 'unit'),
    unitHandler(services, RequestCode.GET_HAS_UNIT_SUB_TOPIC_LIST, 'unit-sub'),
    unitHandler(services, RequestCode.GET_HAS_UNIT_SUB_UNUNIT_TOPIC_LIST, 'unit-sub-not-unit'),
    handler({
      code: RequestCode.REGISTER_TOPIC_IN_NAMESRV,
      lane: 'admin',
      access: CLUSTER_UPDATE,
      header: RegisterTopicRequestHeader,
      handle: (request) => registerTopic(services, request),
    }),
    handler({
      code: ApogeeRequestCode.DELETE_BROKER_FROM_ROUTE,
      lane: 'admin',
      access: [needs.topic(Action.Delete, 'topic')],
      header: DeleteBrokerFromRouteHeader,
      async handle({ header: { topic, brokerName } }) {
        routes.change((table) => table.deleteTopicOfBroker(topic, brokerName))
        await routes.applied()
        return success()
      },
    }),
    handler({
      code: RequestCode.DELETE_TOPIC_IN_NAMESRV,
      lane: 'admin',
      access: [needs.topic(Action.Delete, 'topic')],
      header: DeleteTopicFromNamesrvRequestHeader,
      async handle({ header: { topic, clusterName } }) {
        routes.change((table) => table.deleteTopic(topic, clusterName === '' ? null : clusterName))
        await routes.applied()
        return success()
      },
    }),
  ]
}

function unitHandler(services: NamesrvServices, code: number, list: UnitList): Handler {
  return listHandler(services, code, 'enableTopicList', () =>
    unitTopics(services.routes.table, list),
  )
}

/** Creates the handler for a list without parameters. `enabledBy` is the configuration key that can turn the list off. */
function listHandler(
  services: NamesrvServices,
  code: number,
  enabledBy: 'enableAllTopicList' | 'enableTopicList',
  list: () => Steps<TopicList>,
): Handler {
  return handler({
    code,
    lane: 'admin',
    access: CLUSTER_GET,
    header: {},
    handle() {
      if (!services.settings.values[enabledBy]) return refuseDisabled()
      return answerList(services, list())
    },
  })
}

async function answerList({ clock }: NamesrvServices, list: Steps<TopicList>): Promise<Answer> {
  const topics = await inSlices(clock, list)
  return success(await inSlices(clock, encodeBodySteps(TopicList, topics)))
}

function refuseDisabled(): Answer {
  return refuse(ResponseCode.SYSTEM_ERROR, 'disable')
}

async function registerTopic(
  services: NamesrvServices,
  request: Request<RegisterTopicRequestHeader>,
): Promise<Answer> {
  const { topic } = request.header
  // Without a body there are no queues to register. Apache answers with success, too.
  if (request.body.length === 0) return success()
  const route = decodeBody(TopicRouteData, request.body)
  if (isMalformed(route)) return refuseBody(route)
  const outcome = services.routes.change((table) => table.registerTopic(topic, route.queueDatas))
  if (outcome === 'full') {
    const { topicsMax } = services.settings.values
    return refuse(ResponseCode.SYSTEM_ERROR, `too many topics: topicsMax=${topicsMax}`)
  }
  // Apache answers with success for unknown brokers, too: a broker that registers only later must not see a failure.
  if (outcome === 'unknown-broker')
    services.log.warn(
      { event: 'topic_of_unknown_broker', topic },
      'A topic registration refers to an unregistered broker and was ignored',
    )
  await services.routes.applied()
  return success()
}

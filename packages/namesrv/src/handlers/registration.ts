import { type Decoded, isMalformed, type Steps } from '@apogee/base'
import {
  type DataVersion,
  decodeBodySteps,
  decodeRegisterBrokerSteps,
  type TopicConfig,
  TopicConfigSerializeWrapper,
  type TopicQueueMappingInfo,
  VersionGate,
} from '@apogee/protocol'
import type { BrokerRegistration } from '../core/route-types.ts'

/** The part of a registration that is in the body of REGISTER_BROKER. */
type RegistrationContent = Pick<
  BrokerRegistration,
  'dataVersion' | 'topics' | 'topicQueueMappings' | 'filterServers'
>

const NO_VERSION: DataVersion = { stateVersion: 0, timestamp: 0, counter: 0 }

/**
 * Decodes the body of a registration. The broker's version decides its format: only topics before 3.0.11, later also filter
 * servers and queue mappings, plain or compressed. The body may also be empty. No part of the result points into the
 * receive buffer.
 */
export function* decodeRegistration(
  body: Buffer,
  compressed: boolean,
  brokerVersion: number,
): Steps<Decoded<RegistrationContent>> {
  const isOld = brokerVersion < VersionGate.REGISTER_BODY
  if (body.length === 0) return yield* contentOf([], NO_VERSION, [], isOld ? null : [])
  if (isOld) {
    const wrapper = yield* decodeBodySteps(TopicConfigSerializeWrapper, body)
    if (isMalformed(wrapper)) return wrapper
    return yield* contentOf(wrapper.topicConfigTable.values(), wrapper.dataVersion, [], null)
  }
  const decoded = yield* decodeRegisterBrokerSteps(body, compressed, brokerVersion)
  if (isMalformed(decoded)) return decoded
  const { topicConfigTable, dataVersion, topicQueueMappingInfoMap } =
    decoded.topicConfigSerializeWrapper
  const mappings = topicQueueMappingInfoMap.values()
  return yield* contentOf(
    topicConfigTable.values(),
    dataVersion,
    mappings,
    decoded.filterServerList,
  )
}

function* contentOf(
  table: Iterable<TopicConfig>,
  dataVersion: DataVersion,
  mappings: Iterable<TopicQueueMappingInfo>,
  filterServers: readonly string[] | null,
): Steps<RegistrationContent> {
  const topics: TopicConfig[] = []
  for (const topic of table) {
    topics.push(topic)
    yield
  }
  return { topics, dataVersion, topicQueueMappings: [...mappings], filterServers }
}

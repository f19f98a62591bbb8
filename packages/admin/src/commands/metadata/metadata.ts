// The content of a metadata file, and the reading of the same things from a cluster.
import {
  GetKVListByNamespaceRequestHeader,
  KVTable,
  MessageRequestModeSerializeWrapper,
  RequestCode,
  ResponseCode,
  type SetMessageRequestModeRequestBody,
  type SubscriptionGroupConfig,
  type TopicConfig,
} from '@apogee/protocol'
import type { Admin } from '../../admin.ts'
import { AdminError, AdminErrorCode } from '../../admin-error.ts'
import { UserRequests } from '../../operations/access/user-requests.ts'
import type { AccessRule, AccessUser } from '../../operations/access/wire-forms.ts'
import { inParallel, orNull } from '../../operations/answers.ts'
import { isBuiltInGroup } from '../../operations/group-operations.ts'
import { ORDER_NAMESPACE } from '../../operations/namesrv-operations.ts'
import { readPages } from '../../operations/table-pages.ts'
import { kindOf } from '../../operations/topic/topic-settings.ts'
import type { BrokerTarget } from '../../operations/where.ts'

export type TopicEntry = Omit<TopicConfig, 'topicName'>

export type ConsumeMode = Pick<SetMessageRequestModeRequestBody, 'mode' | 'popShareQueueNum'>

export interface GroupEntry
  extends Omit<SubscriptionGroupConfig, 'groupName' | 'subscriptionDataSet'> {
  /** By topic. */
  readonly consumeModes: ReadonlyMap<string, ConsumeMode>
}

export interface UserEntry {
  /** Null when the password is left out. */
  readonly password: string | null
  readonly isSuper: boolean
  readonly isEnabled: boolean
  readonly rules: readonly AccessRule[]
}

/** A value of a file with its place, such as `cluster.yml:12: topics.orders`, for errors. */
export type Located<T> = T & { readonly place: string }

/** The settings of a topic or a group on some brokers. `brokers` is null for all of them. */
export type Variant<T> = Located<{ readonly brokers: readonly string[] | null; readonly entry: T }>

/** A metadata file that has been read and checked. All tables are by name. */
export interface Metadata {
  readonly topics: ReadonlyMap<string, readonly Variant<TopicEntry>[]>
  readonly groups: ReadonlyMap<string, readonly Variant<GroupEntry>[]>
  readonly orderConf: ReadonlyMap<string, Located<{ readonly value: string }>>
  readonly users: ReadonlyMap<string, Located<UserEntry>>
}

/** The topics and groups of one broker, without those that brokers make for themselves. */
export interface BrokerTables {
  readonly broker: BrokerTarget
  readonly topics: ReadonlyMap<string, TopicConfig>
  readonly groups: ReadonlyMap<string, GroupEntry>
  readonly systemTopics: ReadonlySet<string>
}

/** The users of one broker. */
export interface BrokerUsers {
  readonly broker: BrokerTarget
  readonly users: ReadonlyMap<string, AccessUser & Pick<UserEntry, 'rules'>>
}

/** Reads four whole tables: codes 305, 21, 201 and 402. */
export async function readTables(admin: Admin, broker: BrokerTarget): Promise<BrokerTables> {
  const { address } = broker
  const systemTopics = new Set(await admin.topics.systemTopics(address))
  const topics = new Map<string, TopicConfig>()
  for (const config of await admin.topics.configs(address)) {
    if (kindOf(config.topicName, systemTopics) === 'normal') topics.set(config.topicName, config)
  }
  const allModes = (await readModes(admin, address)).filter(({ topic }) => topics.has(topic))
  const modes = Map.groupBy(allModes, ({ consumerGroup }) => consumerGroup)
  const groups = new Map<string, GroupEntry>()
  for (const config of await admin.groups.configs(address)) {
    const { groupName, subscriptionDataSet: _, ...settings } = config
    if (isBuiltInGroup(groupName)) continue
    const own = (modes.get(groupName) ?? []).map(
      ({ mode, popShareQueueNum, topic }) => [topic, { mode, popShareQueueNum }] as const,
    )
    groups.set(groupName, { ...settings, consumeModes: new Map(own) })
  }
  return { broker, topics, groups, systemTopics }
}

/** Brokers of 4.x have no consume modes, and do not know the request. */
async function readModes(
  { transport }: Admin,
  address: string,
): Promise<SetMessageRequestModeRequestBody[]> {
  const request = { code: RequestCode.GET_ALL_MESSAGE_REQUEST_MODE, header: {}, values: {} }
  const pages = await orNull(
    readPages(transport, address, request, MessageRequestModeSerializeWrapper),
    ResponseCode.REQUEST_CODE_NOT_SUPPORTED,
  )
  const byTopic = (pages ?? []).flatMap((page) => [...page.messageRequestModeMap.values()])
  return byTopic.flatMap((one) => [...one.values()])
}

/** Reads the order configuration of each NameServer (219), because NameServers do not share it. */
export async function readOrderConfs({ transport }: Admin): Promise<ReadonlyMap<string, string>[]> {
  const request = {
    code: RequestCode.GET_KVLIST_BY_NAMESPACE,
    header: GetKVListByNamespaceRequestHeader,
    values: { namespace: ORDER_NAMESPACE },
  }
  return await inParallel(await transport.allNamesrvs(), async (address) => {
    const answer = transport.callBody(address, request, KVTable)
    return (await orNull(answer, ResponseCode.QUERY_NOT_FOUND))?.table ?? new Map()
  })
}

/** Reads all users and all rules (3005, 3010). Null when the broker keeps no users. */
export async function readUsers(admin: Admin, broker: BrokerTarget): Promise<BrokerUsers | null> {
  const requests = new UserRequests(admin.transport, broker.address)
  let users: AccessUser[]
  try {
    users = await requests.users(null)
  } catch (error) {
    if (await keepsNoUsers(admin, broker, error)) return null
    throw error
  }
  const rules = Map.groupBy(await requests.rules(null, null), ({ user }) => user)
  const all = users.map((user) => ({ ...user, rules: rules.get(user.name) ?? [] }))
  return { broker, users: new Map(all.map((user) => [user.name, user])) }
}

/** Apache's broker answers with a general error while it has no store for users, so its configuration decides. */
async function keepsNoUsers(admin: Admin, broker: BrokerTarget, error: unknown): Promise<boolean> {
  if (!(error instanceof AdminError)) return false
  if (error.code !== AdminErrorCode.REFUSED) return error.code === AdminErrorCode.NOT_SUPPORTED
  const { results } = await admin.brokers.config({ brokerAddr: broker.address })
  return results.every(({ value }) => value.get('authenticationEnabled') !== 'true')
}

/** Returns the name of a broker; its address when it is not registered. */
export function nameOf({ address, brokerName }: BrokerTarget): string {
  return brokerName || address
}

// Mounts the operations of `admin` that change nothing.
import {
  type Admin,
  AdminError,
  AdminErrorCode,
  clusterServers,
  countWaiting,
  examine,
  inParallel,
  lossText,
  viewable,
  withRetention,
} from '@apogee/admin'
import { AUDIT_ENTRIES_MAX, dlqTopicOf } from '@apogee/protocol'
import { messageTypes } from '../decoding/descriptor-set.ts'
import { brokerAt, brokerStatuses, replicaViews } from './brokers.ts'
import type { Queries } from './contract.ts'
import type { Handlers } from './handler.ts'
import { MessageViewer } from './message-viewer.ts'
import type { DeadLetterCount, DecodeInput, TopicFigures } from './views.ts'

const BODY_BYTES = 256 * 1024
const DOCTOR_TIMEOUT_MS = 3000
const KEY_MATCHES_MAX = 500
const PAGE = 50
/** The findings that compare two moments. */
const OVER_TIME = /_(?:STUCK|GROWS)$/
/** Apache's brokers show these values to everybody who may read the configuration. */
const SECRET_KEY = /password|secret|credentials$|^initAuthenticationUser$/i

export const queries: Handlers<Queries> = {
  'access.may': ({ admin, isReadOnly, user }, { rights }) =>
    inParallel(
      rights,
      async (right) => !isReadOnly && (user === null || admin.access.may(user, right)),
    ),
  'access.scope': async ({ admin }) => {
    const clusters = [...(await admin.cluster.info()).clusterAddrTable.keys()]
    const visible = await viewable(admin.transport, 'Cluster', clusters)
    return { isRestricted: clusters.length > 0 && visible.length === 0 }
  },
  'access.audit': ({ admin }) => admin.access.audit({ limit: AUDIT_ENTRIES_MAX }),
  'doctor.examine': ({ admin, lists, ownHosts, user }) =>
    examine({
      admin,
      listTopics: () => lists.topics({ admin, user }),
      nameservers: admin.transport.namesrvAddrs,
      timeoutMs: DOCTOR_TIMEOUT_MS,
      ownHosts: ownHosts(),
      now: () => admin.transport.clock.wallMs(),
    }),
  'history.cluster': (context) => context.history.ofCluster(context),
  'history.group': (context, { group }) => context.history.ofGroup(context, group),
  'history.samples': ({ admin }, query) => admin.history.samples(query),
  'history.events': ({ admin }) => admin.history.events(),

  'cluster.replicas': ({ admin }) => replicaViews(admin),
  'cluster.servers': async ({ admin }) =>
    clusterServers(admin.transport, (await brokerStatuses(admin)).results),
  'brokers.config': async ({ admin }, { address }) => {
    const { results } = await admin.brokers.config(await brokerAt(admin, address))
    const isSecret = (key: string, value: string): boolean => value !== '' && SECRET_KEY.test(key)
    const entries = [...results[0]!.value]
    return new Map(entries.map(([key, value]) => [key, isSecret(key, value) ? '******' : value]))
  },
  'brokers.settings': async ({ admin }, { address }) =>
    admin.brokers.describeSettings((await brokerAt(admin, address)).brokerAddr),
  'clients.producers': ({ admin }) => admin.clients.allProducers(),
  'clients.consumers': async ({ admin }, { groups }) => {
    const brokers = await admin.cluster.readers({})
    return await inParallel(groups, (group) => admin.clients.consumersAt(group, brokers))
  },

  'topics.list': (context) => context.lists.topics(context),
  'topics.describe': async ({ admin }, { topic }) => {
    const { problems, results } = await admin.topics.describe(topic)
    return { results: await withRetention(admin.transport, results), problems }
  },
  'topics.stats': ({ admin }, { topic }) => admin.topics.stats(topic),
  'topics.waiting': async ({ admin }, { topic }) =>
    countWaiting(admin.transport, await admin.topics.brokersOf(topic), topic),
  'topics.figures': async ({ admin }, { topics }) => {
    const visible = await viewable(admin.transport, 'Topic', topics)
    return await inParallel(topics, (one) => figuresOf(admin, one, visible.includes(one)))
  },
  'topics.preview': async ({ admin }, { brokerName, topic, ...settings }) => {
    const { losses, problems, results } = await admin.topics.preview(topic, settings, {
      brokerName,
    })
    return {
      exists: results.some(({ before }) => before !== null),
      loss: lossText(losses),
      problems,
    }
  },

  'groups.overview': (context) => context.lists.groups(context),
  'groups.describe': ({ admin }, { group }) => admin.groups.describe(group),
  'groups.lag': ({ admin }, { group }) => admin.groups.lag(group),
  'groups.owners': ({ admin }, { group }) => admin.groups.owners(group),
  'groups.why': async ({ admin, signal }, { group, isQuick = false }) => {
    const { findings, later } = await admin.groups.why(group, {
      signal,
      intervalMs: isQuick ? 0 : undefined,
    })
    const results = findings.filter(({ code }) => !isQuick || !OVER_TIME.test(code))
    return { results, problems: later.problems }
  },
  'offsets.preview': ({ admin }, request) => admin.offsets.preview(request),

  'search.newest': ({ admin }, { decode, topic, ...query }) =>
    viewer(admin, decode).page(admin.search.newest(topic, query)),
  'search.sample': ({ admin }, { decode, topic, ...query }) =>
    viewer(admin, decode).page(admin.search.sample(topic, query)),
  'search.byId': ({ admin }, { decode, id, topic }) =>
    viewer(admin, decode).page(admin.search.byId(id, topic)),
  'search.byKey': async ({ admin }, { decode, key, topic, ...times }) => {
    try {
      const found = await viewer(admin, decode).page(
        admin.messages.byKey(topic, key, { ...times, max: KEY_MATCHES_MAX }),
      )
      return { ...found, results: found.results.toReversed() }
    } catch (error) {
      if ((error as AdminError).code !== AdminErrorCode.MESSAGE_NOT_FOUND) throw error
      return { results: [], problems: [] }
    }
  },
  'search.waiting': ({ admin }, { cursor, decode, topic }) =>
    viewer(admin, decode).page(admin.search.waiting(topic, cursor)),
  'search.at': async ({ admin }, { bodyMax = BODY_BYTES, brokerName, decode, offsetMsgId }) => {
    const message = await admin.search.at(brokerName, offsetMsgId)
    return viewer(admin, decode).view(message, bodyMax)
  },
  'search.timeline': async ({ admin }, { brokerName, offsetMsgId }) =>
    await admin.search.timeline(await admin.search.at(brokerName, offsetMsgId)),
  'protobuf.types': async (_, { descriptorSet }) => [
    ...messageTypes(Buffer.from(descriptorSet, 'base64')).keys(),
  ],

  'deadLetters.count': async ({ admin }, { groups }) => {
    const visible = await viewable(admin.transport, 'Topic', groups.map(dlqTopicOf))
    return await inParallel(groups, (one) => countOf(admin, one, visible.includes(dlqTopicOf(one))))
  },
  'deadLetters.newest': async (
    { admin, signal },
    { cursor, decode, group, max = PAGE, ...filter },
  ) => {
    const views = viewer(admin, decode)
    const selection = await admin.deadLetters.select(group, { ...filter, signal })
    const { letters, next } = await admin.deadLetters.newest(selection, max, cursor)
    const { asOf, problems, total } = selection
    const results = letters.map((one) => views.view(one))
    return { results, problems, total, asOf, next }
  },

  'users.list': async ({ admin }) =>
    (await admin.users.list()).map((user) => ({ ...user, password: undefined })),
  'users.rules': ({ admin }) => admin.users.rules(),
}

function viewer(admin: Admin, decode: DecodeInput | undefined): MessageViewer {
  return new MessageViewer(admin.transport.clock, decode)
}

async function figuresOf(admin: Admin, topic: string, mayView: boolean): Promise<TopicFigures> {
  const unknown = { topic, messages: null, sendTps: null }
  if (!mayView) return unknown
  try {
    const { problems, putTps, results } = await admin.topics.stats(topic)
    const messages = results.reduce(
      (sum, { maxOffset, minOffset }) => sum + maxOffset - minOffset,
      0,
    )
    return problems.length > 0 ? unknown : { topic, messages, sendTps: putTps }
  } catch (error) {
    if (error instanceof AdminError) return unknown
    throw error
  }
}

async function countOf(admin: Admin, group: string, mayView: boolean): Promise<DeadLetterCount> {
  if (!mayView) return { group, open: null, problem: 'no permission to view these dead letters' }
  try {
    const { problems, total } = await admin.deadLetters.select(group)
    const [first] = problems
    return first === undefined
      ? { group, open: total }
      : { group, open: null, problem: first.message }
  } catch (error) {
    if (error instanceof AdminError) return { group, open: null, problem: error.message }
    throw error
  }
}

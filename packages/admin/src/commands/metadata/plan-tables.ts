// Compares the topics, groups and order configuration of a file with those of a cluster.

import { isMalformed } from '@apogee/base'
import {
  type Attribute,
  alterAttributes,
  GROUP_ATTRIBUTES,
  TOPIC_ATTRIBUTES,
} from '@apogee/protocol'
import type { Admin } from '../../admin.ts'
import { ORDER_NAMESPACE } from '../../operations/namesrv-operations.ts'
import { remappedByOrderConf, remappedByTopics } from '../../operations/topic/key-remapping.ts'
import { changeOf, type TopicSpec } from '../../operations/topic/topic-change.ts'
import type { ChangedTopic } from '../../operations/topic/topic-changer.ts'
import { lossText, mayLose, type TopicLoss } from '../../operations/topic/topic-loss.ts'
import { retentionWarnings } from '../../operations/topic/topic-retention.ts'
import { fileError } from '../shared/files.ts'
import type { BrokerNames } from './broker-names.ts'
import { groupForm, topicForm } from './file-forms.ts'
import { type RecordForm, textOf } from './members.ts'
import {
  type BrokerTables,
  type GroupEntry,
  type Metadata,
  nameOf,
  type TopicEntry,
  type Variant,
} from './metadata.ts'
import { type Change, lacking, type Plan, type Step, throwFirst } from './plan.ts'

/** Largest number of topics or groups in one request, which keeps it far below the size limit of a frame. */
const BATCH_MAX = 1_000

type Kind = 'topic' | 'group'

/** Plans the topics of all brokers. Only changes that may hide messages or have a TTL cost requests. Throws ADMIN_FILE. */
export async function planTopics(
  admin: Admin,
  tables: readonly BrokerTables[],
  wantedOn: (broker: string) => ReadonlyMap<string, Variant<TopicEntry>>,
  hasOrderConf: (topic: string) => boolean,
): Promise<Plan> {
  const steps: Step[] = []
  const left: Change[] = []
  const losses: TopicLoss[] = []
  const warnings: string[] = []
  const all: ChangedTopic[] = []
  for (const { broker, systemTopics, topics } of tables) {
    const [at, where] = [nameOf(broker), { brokerAddr: broker.address }]
    const wanted = wantedOn(at)
    const pending: [Change, TopicSpec][] = []
    const doubtful: TopicSpec[] = []
    const changed: TopicSpec[] = []
    for (const [name, { entry, place }] of wanted) {
      if (systemTopics.has(name))
        throw fileError(`${place}: ${at} has a system topic with this name`)
      const before = topics.get(name) ?? null
      // A broker marks a topic with an order configuration as ordered, so taking the mark away would not last.
      const order = entry.order || (hasOrderConf(name) && (before?.order ?? true))
      const attributes = changesOf(TOPIC_ATTRIBUTES, before?.attributes, entry.attributes)
      const spec = { ...entry, attributes, order, topicName: name }
      const planned = changeOf(before, spec)
      checkAttributes(TOPIC_ATTRIBUTES, before, planned.attributeChanges, place)
      const change = changeLine('topic', name, at, topicForm, before, planned.after)
      if (change !== null) pending.push([change, spec])
      if (change !== null) changed.push(planned.after)
      all.push({ broker, before, value: planned.after })
      if (mayLose(planned)) doubtful.push(spec)
      left.push(...leftParts('topic', name, at, 'attribute', before?.attributes, entry.attributes))
    }
    for (const name of lacking(topics, wanted)) left.push(leftLine('topic', name, at))
    const preview = doubtful.length > 0 ? await admin.topics.previewMany(doubtful, where) : null
    for (const loss of preview?.losses ?? []) losses.push(loss)
    warnings.push(...(await retentionWarnings(admin.transport, [{ broker, value: changed }])))
    steps.push(...inBatches(at, pending, (specs) => admin.topics.createMany(specs, where)))
  }
  const byTopic = Map.groupBy(losses, ({ topic }) => topic)
  const hidden = [...byTopic.values()].flatMap((same) => lossText(same) ?? [])
  return {
    steps,
    left,
    losses: [...hidden, ...warnings.map((text) => `${text}.`)],
    remaps: () => remappedByTopics(admin, all),
  }
}

/** Plans the groups of one broker. `hasTopic` tells whether the broker has a topic after the apply. Throws ADMIN_FILE. */
export function planGroups(
  admin: Admin,
  { broker, groups }: BrokerTables,
  wanted: ReadonlyMap<string, Variant<GroupEntry>>,
  hasTopic: (topic: string) => boolean,
): Plan {
  const [at, where] = [nameOf(broker), { brokerAddr: broker.address }]
  const pending: [Change, GroupEntry & { groupName: string }][] = []
  const modeSteps: Step[] = []
  const left = lacking(groups, wanted).map((name) => leftLine('group', name, at))
  for (const [name, { entry, place }] of wanted) {
    const before = groups.get(name) ?? null
    const consumeModes = before?.consumeModes ?? new Map()
    const attributes = changesOf(GROUP_ATTRIBUTES, before?.attributes, entry.attributes)
    const after = {
      ...entry,
      consumeModes,
      attributes: checkAttributes(GROUP_ATTRIBUTES, before, attributes, place),
    }
    const change = changeLine('group', name, at, groupForm, before, after)
    if (change !== null) pending.push([change, { ...after, attributes, groupName: name }])
    for (const [topic, mode] of entry.consumeModes) {
      const old = before?.consumeModes.get(topic)
      const isSame = old?.mode === mode.mode && old.popShareQueueNum === mode.popShareQueueNum
      if (isSame || !hasTopic(topic)) continue
      const details = `consume mode of ${topic}: ${mode.mode}, popShareQueueNum ${mode.popShareQueueNum}`
      modeSteps.push({
        target: at,
        changes: [{ action: 'change', kind: 'group', name, brokers: [at], details }],
        send: async () => {
          await admin.groups.setRequestMode({ ...mode, topic, consumerGroup: name }, where)
        },
      })
    }
    left.push(
      ...leftParts('group', name, at, 'attribute', before?.attributes, entry.attributes),
      ...leftParts('group', name, at, 'consume mode of', consumeModes, entry.consumeModes),
    )
  }
  const steps = inBatches(at, pending, (specs) => admin.groups.createMany(specs, where))
  return { steps: [...steps, ...modeSteps], left, losses: [] }
}

/** Plans the order configuration, which is written to all NameServers when one of them differs. */
export function planOrderConf(
  admin: Admin,
  { orderConf }: Metadata,
  present: readonly ReadonlyMap<string, string>[],
  names: BrokerNames,
): Plan {
  const steps: Step[] = []
  const changed = new Map<string, string>()
  for (const [name, { place, value: given }] of orderConf) {
    const value = names.inOrderConf(given, place)
    const olds = present.map((table) => table.get(name))
    if (olds.every((one) => one === value)) continue
    const old = olds.find((one) => one !== undefined && one !== value)
    changed.set(name, value)
    const [action, details] =
      old === undefined ? (['create', value] as const) : (['change', `${old} -> ${value}`] as const)
    const send = async (): Promise<void> => {
      throwFirst((await admin.namesrv.putKv(ORDER_NAMESPACE, name, value)).problems)
    }
    steps.push({
      target: name,
      changes: [{ action, kind: 'orderConf', name, brokers: [], details }],
      send,
    })
  }
  const left = present
    .flatMap((table) => lacking(table, orderConf))
    .map((name): Change => ({ action: 'leave', kind: 'orderConf', name, brokers: [], details: '' }))
  return { steps, left, losses: [], remaps: () => remappedByOrderConf(admin, changed) }
}

/** Returns the changes for a broker. An empty value removes an attribute, unless it is a valid value. */
function changesOf(
  known: ReadonlyMap<string, Attribute>,
  present: ReadonlyMap<string, string> | undefined,
  wanted: ReadonlyMap<string, string>,
): Map<string, string> {
  const changes = new Map<string, string>()
  for (const [name, value] of wanted) {
    const isRemoval = value === '' && known.get(name)?.accepts(value) === false
    if (present?.get(name) === (isRemoval ? undefined : value)) continue
    changes.set(isRemoval ? `-${name}` : name.replace(/^\+?/, '+'), value)
  }
  return changes
}

/** Returns the attributes after the changes. The broker's own check runs here, so that it fails before anything is sent. */
function checkAttributes(
  known: ReadonlyMap<string, Attribute>,
  before: { readonly attributes: ReadonlyMap<string, string> } | null,
  changes: ReadonlyMap<string, string>,
  place: string,
): Map<string, string> {
  const after = alterAttributes(known, before?.attributes ?? null, changes)
  if (isMalformed(after)) throw fileError(`${place}.attributes: ${after.detail}`)
  return after
}

function changeLine<T>(
  kind: Kind,
  name: string,
  broker: string,
  form: RecordForm<T>,
  before: T | null,
  after: T,
): Change | null {
  const parts =
    before === null
      ? [...form.write(after)].map(([key, value]) => `${key}: ${textOf(value).replaceAll('"', '')}`)
      : form.differences(before, after)
  if (before !== null && parts.length === 0) return null
  const action = before === null ? 'create' : 'change'
  return { action, kind, name, brokers: [broker], details: parts.join(', ') }
}

function leftLine(kind: Kind, name: string, broker: string, details = ''): Change {
  return { action: 'leave', kind, name, brokers: [broker], details }
}

function leftParts(
  kind: Kind,
  name: string,
  broker: string,
  title: string,
  present: ReadonlyMap<string, unknown> | undefined,
  wanted: ReadonlyMap<string, unknown>,
): Change[] {
  if (present === undefined) return []
  return lacking(present, wanted).map((part) => leftLine(kind, name, broker, `${title} ${part}`))
}

function inBatches<T>(
  target: string,
  pending: readonly (readonly [Change, T])[],
  send: (specs: T[]) => Promise<unknown>,
): Step[] {
  return Array.from({ length: Math.ceil(pending.length / BATCH_MAX) }, (_, index) => {
    const batch = pending.slice(index * BATCH_MAX, (index + 1) * BATCH_MAX)
    return {
      target,
      changes: batch.map(([change]) => change),
      send: async () => {
        await send(batch.map(([, spec]) => spec))
      },
    }
  })
}

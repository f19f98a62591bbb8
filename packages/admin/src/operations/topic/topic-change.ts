// Computes the configuration that a change gives to a topic. Pure: requests are made elsewhere.
import { PermName, type TopicConfig } from '@apogee/protocol'
import type { TopicSettings } from './topic-settings.ts'

/** The desired configuration of a topic. Missing members stay as the broker has them, or get defaults in a new topic. */
export type TopicSpec = Readonly<Partial<TopicConfig>> & Pick<TopicConfig, 'topicName'>

/** The configuration of a topic at one broker, before and after a change. */
export interface TopicChange {
  /** Null when the broker does not have the topic yet. */
  readonly before: TopicConfig | null
  readonly after: TopicConfig
  /** The changes of attributes to send to the broker: `+name` with a value, `-name` without. */
  readonly attributeChanges: ReadonlyMap<string, string>
}

const DEFAULT_QUEUES = 8
const UNIT_FLAG = 1
const UNIT_SUB_FLAG = 2

/** Converts settings to a spec. `before` is the current configuration, whose other flags are kept. */
export function specOf(
  topicName: string,
  settings: TopicSettings,
  before: TopicConfig | null,
): TopicSpec {
  const { hasUnitSub, isUnit, order, perm, queues, type } = settings
  const readQueueNums = settings.readQueues ?? queues
  const writeQueueNums = settings.writeQueues ?? queues
  const flags = withFlag(before?.topicSysFlag ?? 0, UNIT_FLAG, isUnit)
  const typed: [string, string][] =
    type === undefined ? [] : [['+message.type', type.toUpperCase()]]
  return {
    topicName,
    topicSysFlag: withFlag(flags, UNIT_SUB_FLAG, hasUnitSub),
    attributes: new Map([...typed, ...(settings.attributes ?? [])]),
    ...(readQueueNums === undefined ? {} : { readQueueNums }),
    ...(writeQueueNums === undefined ? {} : { writeQueueNums }),
    ...(perm === undefined ? {} : { perm }),
    ...(order === undefined ? {} : { order }),
  }
}

function withFlag(flags: number, flag: number, isSet: boolean | undefined): number {
  if (isSet === undefined) return flags
  return isSet ? flags | flag : flags & ~flag
}

/**
 * Returns the change that fulfils a spec. `newQueues` is the number of read queues, and of write queues, in a new topic. A
 * new topic gets no fewer read queues than write queues, unless the spec says so.
 */
export function changeOf(
  before: TopicConfig | null,
  spec: TopicSpec,
  newQueues: number = DEFAULT_QUEUES,
): TopicChange {
  const writeQueueNums =
    spec.writeQueueNums ??
    before?.writeQueueNums ??
    Math.min(newQueues, spec.readQueueNums ?? newQueues)
  const attributeChanges = neededChanges(before, spec.attributes ?? new Map())
  const after: TopicConfig = {
    topicName: spec.topicName,
    readQueueNums:
      spec.readQueueNums ?? before?.readQueueNums ?? Math.max(newQueues, writeQueueNums),
    writeQueueNums,
    perm: spec.perm ?? before?.perm ?? PermName.READ | PermName.WRITE,
    topicFilterType: spec.topicFilterType ?? before?.topicFilterType ?? 'SINGLE_TAG',
    topicSysFlag: spec.topicSysFlag ?? before?.topicSysFlag ?? 0,
    order: spec.order ?? before?.order ?? false,
    attributes: changed(before?.attributes ?? new Map(), attributeChanges),
  }
  return { before, after, attributeChanges }
}

/**
 * Returns the changes of attributes that a broker needs. A name without a sign means that the attribute is to be set.
 * Attributes that have the desired value already are left out: brokers refuse to set some of them again, even to the same
 * value.
 */
function neededChanges(
  before: TopicConfig | null,
  desired: ReadonlyMap<string, string>,
): Map<string, string> {
  const needed = new Map<string, string>()
  for (const [name, value] of desired) {
    const signed = /^[+-]/.test(name) ? name : `+${name}`
    const isSo = signed.startsWith('+') && before?.attributes.get(signed.slice(1)) === value
    if (!isSo) needed.set(signed, value)
  }
  return needed
}

function changed(
  attributes: ReadonlyMap<string, string>,
  changes: ReadonlyMap<string, string>,
): Map<string, string> {
  const result = new Map(attributes)
  for (const [signed, value] of changes) {
    if (signed.startsWith('-')) result.delete(signed.slice(1))
    else result.set(signed.slice(1), value)
  }
  return result
}

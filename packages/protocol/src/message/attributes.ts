import { Malformed } from '@apogee/base'
import { MessageConst } from './message-const.ts'
import { RETRY_OWNERS_ATTRIBUTE } from './retry-owner.ts'

/**
 * An attribute of a topic or a group. `missing` explains why some of Apache's values are refused: this broker could store
 * them, but lacks the feature that they ask for.
 */
export interface Attribute extends ValidValues {
  readonly changeable: boolean
  /** The description in the reference, including the behavior when the attribute is not set. */
  readonly help: string
  /** Describes the valid values in an error. */
  readonly expected?: string
  readonly missing?: Readonly<Record<string, string>>
}

interface ValidValues {
  readonly accepts: (value: string) => boolean
  /** Describes the accepted values in the reference. */
  readonly values: string
}

export const oneOf = (...choices: string[]): ValidValues => ({
  accepts: (value) => choices.includes(value),
  values: choices.join(', '),
})

const LONG_MAX = 2 ** 63

/** Accepts whole numbers in a range, written as for Java's Long.parseLong. */
export const between = (min: number, max: number = LONG_MAX): ValidValues => ({
  accepts: (value) => /^[+-]?\d+$/.test(value) && Number(value) >= min && Number(value) <= max,
  values: max === LONG_MAX ? `${min} or more` : `${min} to ${max}`,
})

const DAY_MINUTES = 24 * 60

export const LIMIT: Omit<Attribute, 'help'> = {
  changeable: true,
  ...between(1, 2 ** 31 - 1),
  expected: 'an integer from 1 to 2147483647; remove the attribute to turn it off',
}

/** Returns a rate limit or TTL; 0 if it is not set. Stored tables are not validated, so an invalid value is ignored. */
export function limitOf(attributes: ReadonlyMap<string, string> | undefined, name: string): number {
  const value = attributes?.get(name)
  return value !== undefined && LIMIT.accepts(value) ? Number(value) : 0
}

/** The other system properties have the same value in unrelated messages. */
export const isDedupKey = (name: string): boolean =>
  ['KEYS', 'UNIQ_KEY'].includes(name) ||
  (/^[\w.:-]{1,128}$/.test(name) && !Object.values<string>(MessageConst).includes(name))

/** Attributes that a topic may have (Java: TopicAttributes). */
export const TOPIC_ATTRIBUTES: ReadonlyMap<string, Attribute> = new Map([
  [
    'queue.type',
    {
      changeable: false,
      ...oneOf('SimpleCQ'),
      help: 'Format of the consume queues. Only the default, SimpleCQ, is supported.',
      missing: { BatchCQ: 'this broker has no batch queues' },
    },
  ],
  [
    'cleanup.policy',
    {
      changeable: false,
      ...oneOf('DELETE'),
      help: 'How old messages are removed. Only the default, deletion by retention, is supported.',
      missing: { COMPACTION: 'this broker does not compact topics' },
    },
  ],
  [
    'message.type',
    {
      changeable: true,
      ...oneOf(
        'UNSPECIFIED',
        'NORMAL',
        'FIFO',
        'DELAY',
        'TRANSACTION',
        'PRIORITY',
        'MIXED',
        'LITE',
      ),
      help: 'Message type that the topic accepts from gRPC clients. If unset, it accepts normal messages. MIXED requires enableMixedMessageType.',
    },
  ],
  [
    'max.send.tps',
    {
      ...LIMIT,
      help: 'Messages per second that each broker accepts for the topic. Further sends are refused. Unlimited if unset.',
    },
  ],
  [
    'message.ttl',
    {
      ...LIMIT,
      help: 'Age in seconds after which a message is no longer delivered. It does not change retention. If unset, messages are delivered at any age.',
    },
  ],
  [
    'dedup.window',
    {
      ...LIMIT,
      help: 'Seconds after a send during which a duplicate is acknowledged but not stored. If unset, deduplication is off.',
    },
  ],
  [
    'dedup.key',
    {
      changeable: true,
      accepts: isDedupKey,
      expected: 'a user property or KEYS',
      values: 'a user property, KEYS or UNIQ_KEY',
      help: 'Property whose value alone identifies a duplicate within dedup.window. If unset, the message ID, body, flag and all properties must be equal.',
    },
  ],
  [
    'reserve.time',
    {
      changeable: true,
      ...between(-1),
      help: 'Requested retention in hours. As in Apache RocketMQ, it is stored, but only fileReservedTime sets the retention period.',
    },
  ],
  [
    'lite.topic.expiration',
    {
      changeable: true,
      ...between(-1, 30 * DAY_MINUTES),
      help: 'Minutes after which an idle lite topic is deleted. If unset, 0 or -1, lite topics do not expire.',
    },
  ],
  [
    RETRY_OWNERS_ATTRIBUTE,
    {
      changeable: true,
      accepts: (value) => /^[\w%|+;-]+$/.test(value),
      values: 'GROUP or GROUP+TOPIC, separated by semicolons',
      help: 'Groups that own a retry topic. The broker sets it, and tools preserve it when they copy the topic to another broker.',
    },
  ],
])

/** Reads `+key=value,-key`: a change of attributes as request code 17 carries it. Error: ATTRIBUTES_ILLEGAL. */
export function parseAttributeChanges(text: string | null): Map<string, string> | Malformed {
  const changes = new Map<string, string>()
  if (text === null || text === '') return changes
  for (const part of text.split(',')) {
    const equals = part.indexOf('=')
    const key = equals < 0 ? part : part.slice(0, equals)
    const sign = equals < 0 ? '-' : '+'
    if (!key.startsWith(sign)) return illegal(`${JSON.stringify(part)} must start with ${sign}`)
    if (changes.has(key)) return illegal(`duplicate attribute ${key}`)
    changes.set(key, equals < 0 ? '' : part.slice(equals + 1))
  }
  return changes
}

/**
 * Returns the attributes after `changes`, whose keys start with `+` (set) or `-` (remove). `current` is null for a new
 * topic or group. Refuses values that ask for a feature which this broker lacks. Error: ATTRIBUTES_ILLEGAL. Java:
 * AttributeUtil.
 */
export function alterAttributes(
  known: ReadonlyMap<string, Attribute>,
  current: ReadonlyMap<string, string> | null,
  changes: ReadonlyMap<string, string>,
): Map<string, string> | Malformed {
  if (changes.size === 0) return new Map(current ?? [])
  const result = new Map(current ?? [])
  const seen = new Set<string>()
  for (const [signed, value] of changes) {
    const name = signed.slice(1)
    if (seen.has(name)) return illegal(`duplicate attribute ${name}`)
    seen.add(name)
    const remove = signed.startsWith('-')
    const problem = checkChange(known, current, signed, name, value, remove)
    if (problem !== null) return illegal(problem)
    if (remove) result.delete(name)
    else result.set(name, value)
  }
  return result
}

function checkChange(
  known: ReadonlyMap<string, Attribute>,
  current: ReadonlyMap<string, string> | null,
  signed: string,
  name: string,
  value: string,
  remove: boolean,
): string | null {
  if (!remove && !signed.startsWith('+')) return `${signed} must start with + or -`
  if (current === null && remove) return `${name} is not set and cannot be removed`
  if (remove && !current?.has(name)) return `${name} is not set`
  const attribute = known.get(name)
  if (attribute === undefined) return `unsupported attribute ${name}`
  if (current !== null && !attribute.changeable) return `${name} cannot be changed`
  if (remove || attribute.accepts(value)) return null
  const missing = attribute.missing?.[value]
  if (missing !== undefined) return `${name}=${value} is not supported: ${missing}`
  const advice = attribute.expected === undefined ? '' : `: it must be ${attribute.expected}`
  return `${name} cannot be ${JSON.stringify(value)}${advice}`
}

function illegal(detail: string): Malformed {
  return new Malformed('ATTRIBUTES_ILLEGAL', detail)
}

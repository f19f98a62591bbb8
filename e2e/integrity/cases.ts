// The kinds of damage that the sweep tries. Each is done to one member of a cleanly stopped cluster.
import * as layout from '@apogee/protocol'
import type { StreamKind } from '../../sim/damage/ledger.ts'
import { LOG_FOLDER } from '../../sim/damage/log-records.ts'
import type { Topology } from '../../sim/damage/site.ts'
import { COMMITTER, FILLER } from '../../sim/damage/workload.ts'
import { ENTRY_BYTES, type Located, type Target } from './target.ts'

export interface Case {
  /** Words for APOGEE_CASE. */
  readonly title: string
  /** The kind of the case's own topic. Cases that have one are independent, so several share a run. */
  readonly stream?: StreamKind
  /** The default is all. */
  readonly topologies?: readonly Topology[]
  readonly hitsWitness?: boolean
  /** Whether clients must find every key after a scrub. */
  readonly searches?: boolean
  readonly damage: (target: Target, topic: string) => void
}

type Position = (record: Located) => number

const after =
  (text: string): Position =>
  ({ bytes, view }) =>
    bytes.indexOf(text, view.propertiesStart) + text.length
const property = (name: string): Position => after(`${name}\u0001`)

/** The position of the last byte of each number, and of the first byte of each text. */
const RECORD_FIELDS: Readonly<Record<string, Position>> = {
  size: () => layout.RECORD_TOTAL_SIZE + 3,
  magic: () => layout.RECORD_MAGIC + 3,
  'body-crc': () => layout.RECORD_BODY_CRC + 3,
  'queue-id': () => layout.RECORD_QUEUE_ID + 3,
  flag: () => layout.RECORD_FLAG + 3,
  'queue-offset': () => layout.RECORD_QUEUE_OFFSET + 7,
  'log-offset': () => layout.RECORD_PHYSICAL_OFFSET + 7,
  'system-flag': () => layout.RECORD_SYS_FLAG + 3,
  'born-time': () => layout.RECORD_BORN_TIMESTAMP + 7,
  'born-host': ({ view }) => view.bornHostStart + 3,
  'store-time': ({ view }) => view.storeHostStart - 1,
  'store-host': ({ view }) => view.storeHostStart + 3,
  'reconsume-count': ({ view }) => view.bodyStart - 13,
  'transaction-offset': ({ view }) => view.bodyStart - 5,
  'body-size': ({ view }) => view.bodyStart - 1,
  body: ({ view }) => view.bodyStart,
  'topic-size': ({ view }) => view.topicStart - 1,
  topic: ({ view }) => view.topicStart,
  'properties-size': ({ view }) => view.propertiesStart - 1,
  'property-name': after('amoun'),
  'property-separator': after('amount'),
  'property-value': property('amount'),
  tag: property('TAGS'),
  key: property('KEYS'),
  id: property('UNIQ_KEY'),
  'last-property': ({ view }) => view.propertiesEnd - 2,
}

/** The bit of each field of a queue entry. Bit 40 of the log offset points beyond the log. */
const ENTRY_FIELDS = { 'log-offset': 7, 'high-log-offset': 2, size: 11, tag: 19 } as const

/** A plain topic has the messages 0 to 9. */
const [MIDDLE, LAST] = [5, 9]
/** The text that identifies a record which is still waiting or in flight, and the prefix of its topic. */
const WAITING = {
  delayed: (topic: string) => [`${topic}.4 body`, 'SCHEDULE_TOPIC'],
  timer: (topic: string) => [`${topic}.5 body`, 'rmq_sys_wheel_timer'],
  transaction: (topic: string) => [`${topic}.7 body`, 'RMQ_SYS_TRANS_HALF'],
  retried: (topic: string) => [`${topic}.4 body`, 'SCHEDULE_TOPIC'],
  pop: (topic: string) => [`"c":"of-${topic}"`, 'rmq_sys_REVIVE_LOG', 'TAGS\u0001ck\u0002'],
} satisfies Record<string, Finder>

function recordCase(title: string, stream: StreamKind, find: Finder, position: Position): Case {
  const damage: Case['damage'] = (target, topic) => {
    const record = target.record(...find(topic))
    target.flip(record.path, record.position + position(record))
  }
  return { title, stream, damage }
}

function entryCase(title: string, stream: StreamKind, find: Finder, byte: number): Case {
  const damage: Case['damage'] = (target, topic) => {
    const { path, position } = target.entryOf(target.record(...find(topic)))
    target.flip(path, position + byte)
  }
  return { title, stream, damage }
}

type Finder = (topic: string) => [text: string, topicPrefix?: string, property?: string]

const plain =
  (number: number): Finder =>
  (topic) => [`${topic}.${number} body`]

/** These come first, so that their run begins before the messages are due. */
const WAITING_CASES: readonly Case[] = [
  ...(['delayed', 'timer', 'transaction', 'retried'] as const).flatMap((kind) => [
    recordCase(`waiting ${kind} real-topic`, kind, WAITING[kind], property('REAL_TOPIC')),
    entryCase(`waiting ${kind} entry log-offset`, kind, WAITING[kind], ENTRY_FIELDS['log-offset']),
  ]),
  recordCase('waiting delayed body', 'delayed', WAITING.delayed, RECORD_FIELDS['body']!),
  entryCase('waiting delayed entry time', 'delayed', WAITING.delayed, 15),
  recordCase('waiting timer time', 'timer', WAITING.timer, property('TIMER_OUT_MS')),
  entryCase('waiting timer entry time', 'timer', WAITING.timer, 15),
  recordCase('waiting transaction group', 'transaction', WAITING.transaction, property('PGROUP')),
  recordCase('waiting pop checkpoint', 'pop', WAITING.pop, RECORD_FIELDS['body']!),
  entryCase('waiting pop entry size', 'pop', WAITING.pop, ENTRY_FIELDS.size),
]

function queueCase(title: string, damage: (target: Target, paths: string[]) => void): Case {
  return {
    title: `queue ${title}`,
    stream: 'plain',
    damage: (target, topic) => damage(target, target.list(`consumequeue/${topic}/`)),
  }
}

const QUEUE_CASES: readonly Case[] = [
  ...Object.entries(ENTRY_FIELDS).flatMap(([field, byte]) => [
    entryCase(`entry middle ${field}`, 'plain', plain(MIDDLE), byte),
    entryCase(`entry last ${field}`, 'plain', plain(LAST), byte),
  ]),
  queueCase('first deleted', ({ files }, paths) => files.remove(paths[0]!)),
  queueCase('middle deleted', ({ files }, paths) => files.remove(paths[1]!)),
  queueCase('last deleted', ({ files }, paths) => files.remove(paths.at(-1)!)),
  queueCase('all deleted', ({ files }, paths) => {
    for (const path of paths) files.remove(path)
  }),
  queueCase('last zeroed', (target, paths) => target.zero(paths.at(-1)!, 0, 2 * ENTRY_BYTES)),
  queueCase('middle reverted', (target, paths) => target.revert(paths[1]!)),
]

const RAFT = ['raft', 'witness'] as const
const OFFSETS = 'config/consumerOffset.json'
const TOPICS = 'config/topics.json'
const USERS = 'config/users.json'

function fileCase(
  title: string,
  prefix: string,
  damage: (target: Target, paths: string[]) => void,
  more: Partial<Case> = {},
): Case {
  return { title, ...more, damage: (target) => damage(target, target.list(prefix)) }
}

const removeFirst = ({ files }: Target, [path]: string[]): void => files.remove(path!)
const removeAll = ({ files }: Target, paths: string[]): void => {
  for (const path of paths) files.remove(path)
}
const truncateFirst = (target: Target, [path]: string[]): void => target.truncate(path!)
const revertFirst = (target: Target, [path]: string[]): void => target.revert(path!)
const flipAll = (target: Target, paths: string[]): void => {
  for (const path of paths) target.flip(path, 23)
}

function tableBit(title: string, path: string, pattern: string, mask: number): Case {
  return { title, damage: (target) => target.flipAfter(path, new RegExp(pattern, 's'), mask) }
}

/** Each of these can affect the whole store, or keep the broker from starting. */
const FILE_CASES: readonly Case[] = [
  fileCase('queue last truncated', `consumequeue/${FILLER.topic}/`, (target, paths) =>
    target.truncate(paths.at(-1)!, ENTRY_BYTES),
  ),
  fileCase('log first deleted', LOG_FOLDER, removeFirst),
  fileCase('log middle deleted', LOG_FOLDER, ({ files }, paths) => files.remove(paths[1]!)),
  {
    title: 'log last deleted',
    damage: (target) => target.files.remove(target.record('').path),
  },
  fileCase('log middle truncated', LOG_FOLDER, (target, paths) => target.truncate(paths[1]!)),
  {
    title: 'log end zeroed',
    damage(target) {
      const { bytes, path, position } = target.record('')
      target.zero(path, position, bytes.length)
    },
  },
  fileCase('index deleted', 'index/', removeFirst, { searches: true }),
  // The byte belongs to the key hash of the second entry.
  fileCase('index bit', 'index/', (target, [path]) => target.flip(path!, 40 + 4 * 64 + 43), {
    searches: true,
  }),
  tableBit('table offsets bit', OFFSETS, `"${FILLER.topic}@${COMMITTER}"\\D*0"?: ?`, 4),
  fileCase('table offsets deleted', OFFSETS, removeAll),
  tableBit('table topics bit', TOPICS, `"${FILLER.topic}": ?\\{.*?"perm": ?`, 4),
  fileCase('table topics truncated', TOPICS, truncateFirst),
  fileCase('table topics reverted', TOPICS, revertFirst),
  tableBit(
    'table groups bit',
    'config/subscriptionGroup.json',
    `"${COMMITTER}": ?\\{.*?"retryMaxTimes": ?`,
    4,
  ),
  tableBit('users bit', USERS, `Topic:${FILLER.topic.slice(0, -1)}`, 1),
  fileCase('users deleted', USERS, removeAll),
  fileCase('checkpoint bit', 'apogee.checkpoint', flipAll),
  fileCase('checkpoint deleted', 'apogee.checkpoint', removeAll),
  fileCase('raft-state bit', 'raft/state', flipAll, { topologies: RAFT }),
  fileCase('raft-state deleted', 'raft/state', removeAll, { topologies: RAFT }),
  fileCase('raft-state mark bit', 'raft/state', flipAll, {
    topologies: ['witness'],
    hitsWitness: true,
  }),
]

export const CASES: readonly Case[] = [
  ...WAITING_CASES,
  ...Object.entries(RECORD_FIELDS).map(([field, position]) =>
    recordCase(`record ${field}`, 'plain', plain(MIDDLE), position),
  ),
  ...QUEUE_CASES,
  ...FILE_CASES,
]

// The members of a metadata file: their names, values and defaults, for reading and for writing.
import {
  actionNames,
  newUserProblem,
  parseActions,
  parseResource,
  parseSourceIps,
  passwordProblem,
} from '@apogee/access'
import type { Malformed } from '@apogee/base'
import {
  type CustomizedRetryPolicy,
  defaultGroup,
  type ExponentialRetryPolicy,
  formatPerm,
  type GroupRetryPolicy,
  PermName,
  validateGroup,
  validateTopic,
} from '@apogee/protocol'
import type { AccessRule } from '../../operations/access/wire-forms.ts'
import { isBuiltInGroup } from '../../operations/group-operations.ts'
import { kindOf } from '../../operations/topic/topic-settings.ts'
import { ORDER_CONF } from '../topic/update-order-conf.ts'
import {
  type Form,
  listOf,
  type Member,
  oneOf,
  plain,
  type RecordForm,
  recordOf,
  tableOf,
  text,
  truth,
  whole,
} from './members.ts'
import type {
  ConsumeMode,
  GroupEntry,
  Metadata,
  TopicEntry,
  UserEntry,
  Variant,
} from './metadata.ts'

/** The version of the file format. */
export const VERSION = 1

const long = whole(0, Number.MAX_SAFE_INTEGER)

/** Permissions are letters as `topic list` shows them, with or without dashes, or RocketMQ's number. */
const perm: Form<number> = {
  read(member) {
    const given = member.text().toUpperCase()
    if (/^[0-7]$/.test(given)) return Number(given)
    if (!/^[RWX-]{1,3}$/.test(given)) member.fail('must be RW, R, W, or a number from 0 to 7')
    const bit = (letter: string, value: number): number => (given.includes(letter) ? value : 0)
    return bit('R', PermName.READ) | bit('W', PermName.WRITE) | bit('X', PermName.INHERIT)
  },
  write: (bits) => formatPerm(bits).replaceAll('-', '') || 0,
}

/** One number stands for as many read queues as write queues. */
const queues: Form<{ read: number; write: number }> = {
  read(member) {
    if (!member.isText) return recordOf({ read: whole(0), write: whole(0) }, {}).read(member)
    const count = whole(0).read(member)
    return { read: count, write: count }
  },
  write: (value) => (value.read === value.write ? value.read : new Map(Object.entries(value))),
}

type TopicInFile = Omit<TopicEntry, 'readQueueNums' | 'writeQueueNums'> & {
  queues: { read: number; write: number }
}

const topicMembers = recordOf<TopicInFile>(
  {
    queues,
    perm,
    order: truth,
    topicFilterType: oneOf('SINGLE_TAG', 'MULTI_TAG'),
    topicSysFlag: whole(0),
    attributes: tableOf(text),
  },
  {
    perm: PermName.READ | PermName.WRITE,
    order: false,
    topicFilterType: 'SINGLE_TAG',
    topicSysFlag: 0,
    attributes: new Map(),
  },
)

function inFile(topic: TopicEntry): TopicInFile {
  return { ...topic, queues: { read: topic.readQueueNums, write: topic.writeQueueNums } }
}

export const topicForm: RecordForm<TopicEntry> = {
  read(member, also) {
    const { queues: counts, ...rest } = topicMembers.read(member, also)
    return { ...rest, readQueueNums: counts.read, writeQueueNums: counts.write }
  },
  write: (topic) => topicMembers.write(inFile(topic)),
  differences: (before, after) => topicMembers.differences(inFile(before), inFile(after)),
}

const modeMembers = recordOf<ConsumeMode>(
  { mode: oneOf('PULL', 'POP'), popShareQueueNum: whole(-0x8000_0000) },
  { popShareQueueNum: 0 },
)

const consumeMode: Form<ConsumeMode> = {
  read: (member) =>
    member.isText
      ? { mode: oneOf('PULL', 'POP').read(member), popShareQueueNum: 0 }
      : modeMembers.read(member),
  write: (value) => (value.popShareQueueNum === 0 ? value.mode : modeMembers.write(value)),
}

const retryPolicy = recordOf<GroupRetryPolicy>(
  {
    type: oneOf('CUSTOMIZED', 'EXPONENTIAL'),
    exponentialRetryPolicy: recordOf<ExponentialRetryPolicy>(
      { initial: long, max: long, multiplier: long },
      {},
    ),
    customizedRetryPolicy: recordOf<CustomizedRetryPolicy>({ next: listOf(long) }, {}),
  },
  defaultGroup('').groupRetryPolicy,
)

export const groupForm: RecordForm<GroupEntry> = recordOf<GroupEntry>(
  {
    consumeEnable: truth,
    consumeFromMinEnable: truth,
    consumeBroadcastEnable: truth,
    consumeMessageOrderly: truth,
    retryQueueNums: whole(0),
    retryMaxTimes: whole(-1),
    groupRetryPolicy: retryPolicy,
    brokerId: long,
    whichBrokerWhenConsumeSlowly: long,
    notifyConsumerIdsChangedEnable: truth,
    groupSysFlag: whole(0),
    consumeTimeoutMinute: whole(0),
    attributes: tableOf(text),
    consumeModes: tableOf(consumeMode),
  },
  { ...defaultGroup(''), consumeModes: new Map() },
)

const texts = listOf(text)

/** Rules are read into the spelling in which brokers return them, so that equal rules compare as equal. */
const ruleForm: RecordForm<AccessRule> = recordOf<AccessRule>(
  {
    resource: plain((member) => member.checked(parseResource(member.text()))),
    actions: plain((member) => actionNames(member.checked(parseActions(texts.read(member))))),
    decision: oneOf('Allow', 'Deny'),
    sourceIps: plain((member) => member.checked(parseSourceIps(texts.read(member)))),
    policy: oneOf('Custom', 'Default'),
  },
  { decision: 'Allow', sourceIps: [], policy: 'Custom' },
)

export const userForm: RecordForm<UserEntry> = recordOf<UserEntry>(
  { password: text, isSuper: truth, isEnabled: truth, rules: listOf(ruleForm) },
  { password: null, isSuper: false, isEnabled: true, rules: [] },
)

/** Returns the secret that `${file:PATH}` or `${env:NAME}` stands for, and throws when there is none. */
type Resolve = (reference: string) => string

/** Reads and checks a whole file. Without `resolve`, the users are left out. Throws ADMIN_FILE. */
export function readMetadata(root: Member, resolve: Resolve | null): Metadata {
  const parts = root.members(['version', 'topics', 'orderConf', 'groups', 'users'])
  const version = parts.get('version') ?? root.fail(`\`version: ${VERSION}\` is missing`)
  if (version.text() !== String(VERSION)) version.fail(`only version ${VERSION} is supported`)
  const table = <T>(part: string, read: (member: Member, name: string) => T): Map<string, T> =>
    new Map([...(parts.get(part)?.members() ?? [])].map(([name, one]) => [name, read(one, name)]))
  return {
    topics: table('topics', (member, name) => {
      checkName(member, validateTopic(name), kindOf(name) !== 'normal')
      return variantsOf(member, topicForm)
    }),
    groups: table('groups', (member, name) => {
      checkName(member, validateGroup(name), isBuiltInGroup(name))
      return variantsOf(member, groupForm)
    }),
    orderConf: table('orderConf', (member, name) => {
      checkName(member, validateTopic(name), false)
      if (!ORDER_CONF.test(member.text()))
        member.fail('must be a list such as broker-a:4;broker-b:4')
      return { value: member.text(), place: member.place }
    }),
    users:
      resolve === null
        ? new Map()
        : table('users', (member, name) => ({
            ...userOf(member, name, resolve),
            place: member.place,
          })),
  }
}

function checkName(member: Member, problem: Malformed | null, isBuiltIn: boolean): void {
  if (problem !== null) member.fail(problem.detail)
  if (isBuiltIn) member.fail('brokers create this automatically: remove it from the file')
}

function variantsOf<T>(member: Member, form: RecordForm<T>): Variant<T>[] {
  const variants = member.isList ? member.items() : [member]
  if (variants.length === 0) member.fail('the list is empty')
  return variants.map((one) => {
    const entry = form.read(one, ['brokers'])
    const named = one.members().get('brokers')
    const brokers = named === undefined ? null : texts.read(named)
    if (brokers?.length === 0) one.fail('`brokers` must list at least one broker')
    if (brokers === null && variants.length > 1) one.fail('each list item requires `brokers`')
    return { brokers, entry, place: one.place }
  })
}

function userOf(member: Member, name: string, resolve: Resolve): UserEntry {
  checkName(member, newUserProblem(name, 'any'), false)
  const user = userForm.read(member)
  const given = member.members().get('password')
  if (given === undefined) return user
  let password = given.text()
  try {
    if (password.startsWith('${')) password = resolve(password)
  } catch (error) {
    given.fail((error as Error).message)
  }
  given.checked(passwordProblem(password))
  return { ...user, password }
}

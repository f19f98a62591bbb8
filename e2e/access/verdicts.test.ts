// The same users and rules on Apache's broker and on Apogee's must give the same verdicts. The seed decides the rules.
import { deepEqual, ok } from 'node:assert/strict'
import { join } from 'node:path'
import { after, before, describe, test } from 'node:test'
import { Prng } from '@apogee/base'
import { randomSeed, runCount } from '@apogee/base/testing'
import { MessageSysFlag, RequestCode, requestCodeName } from '@apogee/protocol'
import { startApache } from '../harness/apache.ts'
import { apogeeCommand, startApogee } from '../harness/apogee.ts'
import { endAllProcesses, temporaryFolder } from '../harness/processes.ts'
import { RawClient } from '../harness/raw-client.ts'
import { CLUSTER_NAME, type Target } from '../harness/target.ts'
import { until } from '../harness/until.ts'
import { ADMIN, accessConf, brokerAccessConf } from './conf.ts'
import {
  type JudgedRequest,
  judgedRequests,
  type Names,
  REPLY_TOPIC,
  SOURCE_GROUP,
  type Stored,
  sendFields,
} from './judged-requests.ts'
import { type Entry, keysOf, Operator, POLLING, WAIT_LIMIT_MS } from './operator.ts'

const SEED = randomSeed()
const RANDOM_USERS = runCount({ quick: 16 })
const ACTIONS = ['Pub', 'Sub', 'Create', 'Update', 'Delete', 'Get', 'List', 'All']
const SCOPES = [
  { topic: 'orders', group: 'billing' },
  { topic: 'orders-eu', group: 'mail' },
]
const RESOURCES = [
  ...['orders', 'orders-eu', 'Orders', 'orders*', 'ord*', REPLY_TOPIC, '*'].map(
    (name) => `Topic:${name}`,
  ),
  ...['billing', 'mail', 'orders', 'bill*', '*'].map((name) => `Group:${name}`),
  ...[CLUSTER_NAME, 'Other', '*'].map((name) => `Cluster:${name}`),
  '*',
]
const SOURCES = [[], [], [], ['127.0.0.1'], ['10.0.0.1', '127.0.0.0/8'], ['10.0.0.0/8']]

type Policies = Partial<Record<'Custom' | 'Default', Entry[]>>

function randomEntries(random: Prng, share: number): Entry[] {
  const pick = <T>(list: readonly T[]): T => list[random.below(list.length)]!
  return RESOURCES.filter(() => random.chance(share)).map((resource) => ({
    resource,
    actions: [...new Set([0, 1, 2].map(() => pick(ACTIONS)))],
    sourceIps: pick(SOURCES),
    decision: random.chance(0.3) ? 'Deny' : 'Allow',
  }))
}

/** A user without further rules, one for each action, one for each type of resource, and the random ones. */
function makeUsers(): Map<string, Policies> {
  const only = (resource: string, action: string): Policies => ({
    Custom: [{ resource, actions: [action], decision: 'Allow' }],
  })
  const users = new Map<string, Policies>([['without-rules', {}]])
  for (const action of ACTIONS) users.set(`only-${action}`, only('*', action))
  for (const type of ['Topic', 'Group', 'Cluster'])
    users.set(`only-${type}`, only(`${type}:*`, 'All'))
  const random = new Prng(SEED)
  for (let index = 0; index < RANDOM_USERS; index++) {
    users.set(`random-${index}`, {
      Custom: randomEntries(random, 0.45),
      Default: randomEntries(random, 0.2),
    })
  }
  return users
}

const users = makeUsers()

async function createUsers(operator: Operator): Promise<void> {
  for (const [user, policies] of users) {
    await operator.createUser(user, { [`Group:${SOURCE_GROUP}`]: 'Get' })
    for (const type of ['Custom', 'Default'] as const) {
      const entries = policies[type] ?? []
      if (entries.length > 0) await operator.addEntries(user, type, entries)
    }
  }
}

/** Creates the topic and the group, and stores the messages that the requests point at. */
async function prepare(operator: Operator, topic: string, group: string): Promise<Names> {
  await operator.raw.createTopic(topic, 1)
  await operator.createGroup(group)
  const store = async (properties?: string, sysFlag?: number): Promise<Stored> => {
    const { fields } = await operator.must(
      RequestCode.SEND_MESSAGE_V2,
      sendFields(topic, properties, sysFlag),
      {},
    )
    const { msgId = '', queueOffset } = fields
    return {
      msgId,
      physicalOffset: Number.parseInt(msgId.slice(16), 16),
      queueOffset: Number(queueOffset),
    }
  }
  const message = await store()
  const half = await store(
    'TRAN_MSG\u0001true\u0002PGROUP\u0001producers\u0002',
    MessageSysFlag.TRANSACTION_PREPARED,
  )
  await operator.awaitStored(topic, 1)
  return { topic, group, message, half }
}

/** Returns the users that the broker refuses this request. Other failures of the request do not count. */
async function refusedUsers(
  raw: RawClient,
  { body, code, fields }: JudgedRequest,
): Promise<string[]> {
  const bytes = Buffer.from(JSON.stringify(body ?? {}))
  const asked = [...users.keys()].map(async (user) => {
    raw.keys = keysOf(user)
    const { remark } = await raw.request(code, fields, bytes)
    return remark?.includes(`User:${user} has no permission`) === true ? [user] : []
  })
  return (await Promise.all(asked)).flat()
}

/** Returns the refused users of each request, by a name of the request. */
async function verdictsOf({ brokerAddr, kind }: Target): Promise<Map<string, string[]>> {
  const operator = await Operator.connect(brokerAddr)
  const raw = await RawClient.connect(brokerAddr)
  const verdicts = new Map<string, string[]>()
  for (const { topic, group } of SCOPES) {
    const firstOfCode = new Map<number, string[]>()
    for (const [index, request] of judgedRequests(
      await prepare(operator, topic, group),
    ).entries()) {
      const { code, like } = request
      const refused =
        kind === 'apache' && like !== undefined
          ? firstOfCode.get(like)!
          : await refusedUsers(raw, request)
      if (!firstOfCode.has(code)) firstOfCode.set(code, refused)
      verdicts.set(`${requestCodeName(code)} (${index}) of ${topic} and ${group}`, refused)
    }
  }
  raw.close()
  operator.close()
  return verdicts
}

function assertSameVerdicts(ours: Map<string, string[]>, theirs: Map<string, string[]>): void {
  const differences = [...theirs].flatMap(([request, refused]) => {
    ok(refused.length > 0 && refused.length < users.size, `${request} has both verdicts`)
    const differing = [...users.keys()].filter(
      (user) => refused.includes(user) !== ours.get(request)?.includes(user),
    )
    return differing.slice(0, 1).map((user) => {
      const by = refused.includes(user) ? 'Apache' : 'Apogee'
      return `${request}: only ${by} refuses ${user} ${JSON.stringify(users.get(user))}`
    })
  })
  deepEqual(differences, [])
}

describe(`verdicts of Apache's broker and of Apogee's, seed ${SEED}`, () => {
  const dir = temporaryFolder('verdicts')
  const startOurs = (name: string): Promise<Target> =>
    startApogee({ dir: join(dir, name), brokerConf: accessConf, namesrvConf: accessConf })
  let apache: Target
  /** The cluster whose NameServer Apache's broker uses, and that imports its users. */
  let successor: Target
  let theirs: Map<string, string[]>

  before(async () => {
    successor = await startOurs('successor')
    const brokerConf = { ...brokerAccessConf, brokerName: 'apache-a' }
    apache = await startApache({
      dir: join(dir, 'apache'),
      brokerConf,
      namesrvAddr: successor.namesrvAddr,
    })
    const operator = await Operator.connect(apache.brokerAddr)
    await createUsers(operator)
    operator.close()
    theirs = await verdictsOf(apache)
  })
  after(endAllProcesses)

  test("Apache's broker registers at a NameServer with access control", async () => {
    const operator = await Operator.connect(successor.namesrvAddr)
    const isListed = async (): Promise<boolean> => {
      const { body } = await operator.must(RequestCode.GET_BROKER_CLUSTER_INFO, {})
      return body.includes(apache.brokerAddr)
    }
    await until("Apache's broker in the cluster", WAIT_LIMIT_MS, isListed, POLLING)
    deepEqual(await operator.refusals(), [])
    operator.close()
  })

  test('users and rules that were created in the same way give the same verdicts', async () => {
    const ours = await startOurs('created')
    const operator = await Operator.connect(ours.brokerAddr)
    await createUsers(operator)
    operator.close()
    assertSameVerdicts(await verdictsOf(ours), theirs)
  })

  test("users and rules that were imported from Apache's broker give the same verdicts", async () => {
    const env = {
      HOME: dir,
      APOGEE_ACCESS_KEY: ADMIN.accessKey,
      APOGEE_SECRET_KEY: ADMIN.secretKey,
    }
    await apogeeCommand(
      ['access', 'import', '--from', apache.brokerAddr, '-n', successor.namesrvAddr],
      env,
    )
    assertSameVerdicts(await verdictsOf(successor), theirs)
  })
})

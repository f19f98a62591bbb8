// Follows the two ways to a Raft group in docs/operating/migrating.md, from the smallest clusters of Apache's that have
// a controller or DLedger. Both share one NameServer of Apache's, in which the controller runs.
import { deepEqual, equal, match, rejects } from 'node:assert/strict'
import { readFileSync, renameSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, describe, type TestContext, test } from 'node:test'
import { type Admin, connectAdmin } from '@apogee/admin'
import { RocketMQ } from '@apogee/client'
import { Application, startJvm } from '../cluster/procedures/application.ts'
import { TOPIC } from '../cluster/witness-steps.ts'
import { startApacheNamesrv } from '../harness/apache.ts'
import { apogeeCommand } from '../harness/apogee.ts'
import { caughtUp, setBrokerConfig } from '../harness/broker-facts.ts'
import { BrokerNode } from '../harness/broker-node.ts'
import { endAllProcesses, freePorts, temporaryFolder } from '../harness/processes.ts'
import { createTopic, waitForRoute } from '../harness/raw-client.ts'
import type { BrokerConf, TargetKind } from '../harness/target.ts'
import { until } from '../harness/until.ts'

const timeout = 400_000
const STEP_MS = 120_000
/** Delayed messages wait this long, so that they are due after the step that they have to survive. */
const DELAY_MS = 15_000
const LONG_LEVEL = 2
const CONF: BrokerConf = {
  autoCreateTopicEnable: false,
  grpcServerPort: -1,
  messageDelayLevel: `1s ${DELAY_MS / 1000}s${' 1s'.repeat(16)}`,
  transactionCheckInterval: 1000,
  transactionTimeOut: 1000,
  transactionCheckMax: 1000,
}

/** With these keys Apache's broker keeps users, without asking clients for passwords. */
const USER_STORES: BrokerConf = {
  authenticationMetadataProvider:
    'org.apache.rocketmq.auth.authentication.provider.LocalAuthenticationMetadataProvider',
  authorizationMetadataProvider:
    'org.apache.rocketmq.auth.authorization.provider.LocalAuthorizationMetadataProvider',
}

const dir = temporaryFolder('to-raft')
let namesrvAddr: string
let controllerAddr: string

function apogee(...words: string[]): Promise<string> {
  return apogeeCommand(words, { NAMESRV_ADDR: namesrvAddr, XDG_CONFIG_HOME: dir })
}

function place(
  kind: TargetKind,
  brokerName: string,
  folder: string,
  conf: BrokerConf,
  address: { port?: number } = {},
): Promise<BrokerNode> {
  const role = { brokerId: 0, role: 'ASYNC_MASTER', ...address } as const
  const own = { dir: join(dir, folder), conf: { ...CONF, inSyncReplicas: 1, ...conf } }
  return BrokerNode.place({ kind, brokerName, namesrvAddr, ...role, ...own })
}

/** Places three members. The first has the folder `first`, which may hold a store already, and the given port. */
async function placeRaftGroup(
  brokerName: string,
  first: string,
  address: { port?: number } = {},
): Promise<BrokerNode[]> {
  const port = await freePorts(3)
  const dLegerPeers = [0, 1, 2].map((i) => `n${i}-127.0.0.1:${port + i}`).join(';')
  const members: BrokerNode[] = []
  for (const i of [0, 1, 2]) {
    const conf = { enableDLegerCommitLog: true, dLegerPeers, dLegerSelfId: `n${i}` }
    if (i === 0) members.push(await place('apogee', brokerName, first, conf, address))
    else members.push(await place('apogee', brokerName, `${brokerName}-${i}`, conf))
  }
  return members
}

async function waitForMaster(admin: Admin, among: readonly BrokerNode[]): Promise<void> {
  await until(`${among[0]!.brokerName} has a master`, STEP_MS, async () => {
    const { address } = await admin.cluster.master(among[0]!.brokerName)
    return among.some((node) => node.address === address)
  })
}

/** The clients of one topic, and the bodies of the messages that were acknowledged and consumed. */
class Traffic implements AsyncDisposable {
  readonly mq = new RocketMQ({ nameservers: [namesrvAddr], pollNameServerIntervalMs: 1000 })
  readonly acknowledged = new Set<string>()
  readonly consumed: string[] = []
  mayCommit = false
  private readonly topic: string

  constructor(topic: string) {
    this.topic = topic
  }

  /** Sends plain and delayed messages, one that fails once, and one whose transaction stays open until `mayCommit`. */
  async sendEachKind(): Promise<void> {
    const { topic } = this
    const check = async (): Promise<'commit' | 'unknown'> => (this.mayCommit ? 'commit' : 'unknown')
    const transactions = await this.mq.transactionProducer({ group: `T_${topic}`, check })
    await transactions.sendInTransaction({ topic, body: 'half' }, async () => 'unknown')
    this.acknowledged.add('half')
    await this.send('plain', 20)
    await this.send('retry', 2)
    await this.send('level', 4, { delayLevel: LONG_LEVEL })
    await this.send('timer', 4, { delayMs: DELAY_MS })
  }

  async send(kind: string, count: number, delay: object = {}): Promise<void> {
    const producer = await this.mq.producer()
    for (let i = 0; i < count; i++) {
      const body = `${kind}-${this.acknowledged.size}`
      equal((await producer.send({ topic: this.topic, body, ...delay })).status, 'SEND_OK')
      this.acknowledged.add(body)
    }
    await producer.close()
  }

  /**
   * Starts a consumer, and returns the function that stops it. That function first waits until the consumer has given up
   * the queues of the broker `gone`, because `close` rejects when it cannot store an offset.
   */
  async consume(): Promise<(gone?: string) => Promise<void>> {
    const subscriptions = { [this.topic]: '*' }
    const consumer = await this.mq.consumer({
      group: `C_${this.topic}`,
      subscriptions,
      from: 'first',
    })
    const running = consumer.run((message) => {
      const body = String(message.body)
      if (body.startsWith('retry') && message.reconsumeTimes === 0) throw new Error('not yet')
      this.consumed.push(body)
    })
    return async (gone) => {
      await until(`the consumer has left ${gone}`, STEP_MS, () =>
        consumer.queues().every(({ brokerName }) => brokerName !== gone),
      )
      await consumer.close()
      await running
    }
  }

  async waitUntilConsumed(): Promise<void> {
    await until('every acknowledged message is consumed', STEP_MS, () => {
      deepEqual(
        [...this.acknowledged].filter((body) => !this.consumed.includes(body)),
        [],
      )
      return true
    })
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.mq.close()
  }
}

async function startOld(admin: Admin, old: BrokerNode, topic: string): Promise<void> {
  await old.start()
  await waitForMaster(admin, [old])
  await createTopic(old.address, topic, 2)
  await waitForRoute(namesrvAddr, topic)
}

async function fromController(): Promise<void> {
  await using traffic = new Traffic('Controlled')
  await using admin = await connectAdmin({ nameservers: [namesrvAddr] })
  const controlled = { enableControllerMode: true, controllerAddr, allAckInSyncStateSet: true }
  const old = await place('apache', 'broker-a', 'a', {
    ...controlled,
    brokerId: -1,
    brokerRole: 'SLAVE',
  })
  await startOld(admin, old, 'Controlled')
  await traffic.send('early', 10)
  const stopFirst = await traffic.consume()
  await traffic.waitUntilConsumed()
  await stopFirst()
  match(
    await apogee('metadata', 'export', join(dir, 'a.yml'), '-b', 'broker-a'),
    /^1 topic, 1 group and 0 users/,
  )
  await traffic.sendEachKind()
  await old.stop()

  const members = await placeRaftGroup('broker-a', 'a')
  for (const member of members) await member.start()
  await waitForMaster(admin, members)
  await until('both followers are in sync', STEP_MS, async () => {
    const { results } = await admin.cluster.replicas()
    return results.filter((one) => one.brokerName === 'broker-a' && one.inSync).length === 2
  })
  // The members that began empty must have everything: messages, topics, offsets and open transactions.
  await members[0]!.stop()
  await waitForMaster(admin, members.slice(1))
  await assertConsumerResumes(traffic)
  await Promise.all(members.map((member) => member.kill()))
}

/** All remaining messages arrive, and the ten that were consumed before the migration are not redelivered. */
async function assertConsumerResumes(traffic: Traffic): Promise<void> {
  traffic.mayCommit = true
  const stop = await traffic.consume()
  await traffic.send('late', 4)
  await traffic.waitUntilConsumed()
  await stop()
  equal(traffic.consumed.filter((body) => body.startsWith('early')).length, 10)
}

/** Follows "From a controller cluster" in docs/operating/witness.md. */
async function fromControllerToWitness(t: TestContext): Promise<void> {
  await using traffic = new Traffic('Witnessed')
  await using admin = await connectAdmin({ nameservers: [namesrvAddr] })
  const controlled = { enableControllerMode: true, controllerAddr, allAckInSyncStateSet: true }
  const conf = { ...controlled, brokerId: -1, brokerRole: 'SLAVE' }
  const master = await place('apache', 'broker-w', 'w', conf)
  const slave = await place('apache', 'broker-w', 'broker-w-1', conf)
  await startOld(admin, master, 'Witnessed')
  await slave.start()
  await traffic.send('early', 10)
  const stopFirst = await traffic.consume()
  await traffic.waitUntilConsumed()
  await stopFirst()
  await caughtUp(master.address, slave.address, STEP_MS)
  const jvm = await startJvm()
  const java = new Application(jvm, { namesrvAddr, options: {} })
  t.after(() => Promise.all([java.stop(), jvm.kill()]))
  await createTopic(master.address, TOPIC, 4)
  await waitForRoute(namesrvAddr, TOPIC)
  await java.start()
  await traffic.sendEachKind()
  const members = await placeRaftGroup('broker-w', 'w', { port: master.port })
  await java.during(t, 'witness.md#from-a-controller-cluster', async () => {
    await slave.stop()
    await master.stop()
    renameSync(slave.storeDir, `${slave.storeDir}.old`)
    for (const member of members) {
      member.conf = { ...member.conf, dLegerWitnesses: 'n2' }
      await member.start()
    }
  })
  await java.stop()
  await until('all members are up', STEP_MS, async () =>
    (await admin.raft.members('broker-w')).every((one) => one.state === 'up' && !one.behindBytes),
  )
  await members[0]!.kill()
  await waitForMaster(admin, [members[1]!])
  await assertConsumerResumes(traffic)
  await Promise.all(members.map((member) => member.kill()))
}

/** Checks the figures of the step "Wait", in the order of the page. */
async function isDrained(admin: Admin, { address: brokerAddr }: BrokerNode): Promise<boolean> {
  const status = (await admin.brokers.status({ brokerAddr })).results[0]!.value
  const levels = [...status].filter(([key]) => key.startsWith('scheduleMessageOffset_'))
  const timers = ['timerCongestNum', 'timerOffsetBehind', 'timerReadBehind']
  if (levels.some(([, value]) => new Set(value.split(',')).size > 1)) return false
  if (timers.some((key) => Number(status.get(key)) > (key === 'timerReadBehind' ? 1 : 0)))
    return false
  const lags = [
    await admin.groups.lag('CID_RMQ_SYS_TRANS', { brokerAddr, topic: 'RMQ_SYS_TRANS_HALF_TOPIC' }),
    await admin.groups.lag('C_Drained', { brokerAddr }),
  ]
  return lags.every(({ totalLag }) => totalLag === 0)
}

const EXPORTED = `version: 1
topics:
  Drained:
    queues: 2
groups:
  C_Drained:
    retryMaxTimes: 5
    consumeModes:
      Drained:
        mode: PULL
        popShareQueueNum: 1
users:
  shop:
    password: its-secret
    rules:
      - resource: Topic:Drained
        actions: [Pub]
`

async function copyMetadata(admin: Admin, old: BrokerNode): Promise<void> {
  const where = { brokerAddr: old.address }
  await admin.groups.create('C_Drained', { retryMaxTimes: 5 }, where)
  const mode = { topic: 'Drained', consumerGroup: 'C_Drained', popShareQueueNum: 1 }
  await admin.groups.setRequestMode({ ...mode, mode: 'PULL' }, where)
  await admin.users.create('shop', { password: 'its-secret' }, where)
  await admin.users.setRules('shop', [{ resource: 'Topic:Drained', actions: ['Pub'] }], where)
  const file = join(dir, 'old.yml')
  await apogee('metadata', 'export', file, '-b', 'old', '--with-passwords')
  equal(readFileSync(file, 'utf8').replaceAll(/^#.*\n/gm, ''), EXPORTED)
  await apogee('metadata', 'apply', file, '-b', 'new', '--without-users', '--yes')
}

async function fromDLedger(): Promise<void> {
  await using traffic = new Traffic('Drained')
  await using admin = await connectAdmin({ nameservers: [namesrvAddr] })
  const dLegerPeers = `n0-127.0.0.1:${await freePorts(1)}`
  const keys = { enableDLegerCommitLog: true, dLegerGroup: 'old', dLegerPeers, dLegerSelfId: 'n0' }
  const old = await place('apache', 'old', 'old', { ...keys, ...USER_STORES })
  await startOld(admin, old, 'Drained')
  const members = await placeRaftGroup('new', 'new-0')
  await Promise.all(members.map((member) => member.start()))
  await waitForMaster(admin, members)
  await traffic.sendEachKind()
  await copyMetadata(admin, old)
  await setBrokerConfig(old.address, 'brokerPermission', '4')
  equal(await isDrained(admin, old), false)
  const stop = await traffic.consume()
  await until('all but the open transaction is consumed', STEP_MS, () => {
    return new Set(traffic.consumed).size === traffic.acknowledged.size - 1
  })
  const halves = await apogee(
    'group',
    'lag',
    'CID_RMQ_SYS_TRANS',
    '-t',
    'RMQ_SYS_TRANS_HALF_TOPIC',
    '-o',
    'json',
  )
  match(halves, /"lag": [1-9]/, 'the command shows the open transaction')
  traffic.mayCommit = true
  await traffic.send('late', 8)
  await until('the old group is drained', STEP_MS, () => isDrained(admin, old))
  await old.kill()
  await traffic.send('last', 8)
  await traffic.waitUntilConsumed()
  await stop(old.brokerName)

  // Apogee must not begin an empty commit log beside the messages of DLedger.
  old.kind = 'apogee'
  await rejects(old.start(), /BROKER_STORE_UNSUPPORTED/)
  await Promise.all(members.map((member) => member.kill()))
}

describe('ways to a Raft group', { concurrency: 2 }, () => {
  before(async () => {
    const port = await freePorts(2)
    namesrvAddr = `127.0.0.1:${port}`
    controllerAddr = `127.0.0.1:${port + 1}`
    await startApacheNamesrv(join(dir, 'namesrv'), port, {
      enableControllerInNamesrv: true,
      controllerDLegerGroup: 'controllers',
      controllerDLegerPeers: `n0-${controllerAddr}`,
      controllerDLegerSelfId: 'n0',
      controllerStorePath: join(dir, 'controller'),
    })
  })
  after(endAllProcesses)

  test("the store of a controller's master founds a Raft group", { timeout }, fromController)

  test('a DLedger group is drained into a Raft group beside it', { timeout }, fromDLedger)

  test("a controller's pair becomes a group with a witness", { timeout }, fromControllerToWitness)
})

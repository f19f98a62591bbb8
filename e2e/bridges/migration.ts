// Follows method B of docs/operating/migrating.md with NameServers of both products: an Apogee slave takes over, while
// producers and consumers of both products run. No send fails, and every group receives every acknowledged message.
import { deepEqual, ok } from 'node:assert/strict'
import { join } from 'node:path'
import type { TestContext } from 'node:test'
import {
  caughtUp,
  committedOffset,
  knowsTopic,
  logRange,
  setBrokerConfig,
} from '../harness/broker-facts.ts'
import { BrokerNode } from '../harness/broker-node.ts'
import { freePorts, type RunningProcess, temporaryFolder } from '../harness/processes.ts'
import { codes, createTopic, RawClient, waitForRoute } from '../harness/raw-client.ts'
import type { TargetKind } from '../harness/target.ts'
import { until } from '../harness/until.ts'
import { startNamesrv } from './bridge.ts'
import { ClientTraffic } from './client-traffic.ts'
import { ours } from './options.ts'

const TOPIC = 'Moving'
const QUEUES = 4
const STEP_MS = 40_000
/** Apache's slave asks for topics and offsets once a minute. */
const METADATA_MS = 80_000
/** When a broker has received no message for this time, its producers have moved to other brokers. */
const QUIET_MS = 2000

/** Replaces the NameServers one after the other. Each new one gets the address of the old one. */
class NameServers {
  readonly ports: readonly number[]
  private readonly dir: string
  private readonly running: (RunningProcess | undefined)[] = []

  constructor(dir: string, firstPort: number) {
    this.dir = dir
    this.ports = [firstPort, firstPort + 1]
  }

  get addresses(): string[] {
    return this.ports.map((port) => `127.0.0.1:${port}`)
  }

  async start(index: number, kind: TargetKind): Promise<void> {
    const dir = join(this.dir, `namesrv-${index}-${kind}`)
    this.running[index] = await startNamesrv(kind, dir, this.ports[index] as number)
  }

  /** The other NameServer answers meanwhile, and the brokers register with the new one at their next heartbeat. */
  async replace(index: number, kind: TargetKind): Promise<void> {
    const before = this.running[index]
    await before?.stop()
    await this.start(index, kind)
    await waitForRoute(this.addresses[index] as string, TOPIC, STEP_MS)
  }

  async kill(): Promise<void> {
    for (const running of this.running) {
      running?.kill()
      await running?.exited
    }
  }
}

interface Scene {
  dir: string
  namesrvs: NameServers
  /** The master of broker-a, which is Apache's at the beginning. */
  first: BrokerNode
  /** Apogee's slave of broker-a, which becomes its master. */
  heir: BrokerNode
  /** The master of broker-b, which is Apogee's. It takes the writes while broker-a changes. */
  second: BrokerNode
  traffic: ClientTraffic
}

async function place(
  dir: string,
  namesrvAddr: string,
  own: { folder: string; brokerName: string; kind: TargetKind; isSlave?: boolean },
): Promise<BrokerNode> {
  return await BrokerNode.place({
    dir: join(dir, own.folder),
    kind: own.kind,
    brokerName: own.brokerName,
    brokerId: own.isSlave === true ? 1 : 0,
    role: own.isSlave === true ? 'SLAVE' : 'ASYNC_MASTER',
    namesrvAddr,
    conf: { registerNameServerPeriod: 10_000, autoCreateTopicEnable: false },
  })
}

async function startScene(): Promise<Scene> {
  const dir = temporaryFolder('migration')
  const namesrvs = new NameServers(dir, await freePorts(2))
  await Promise.all([namesrvs.start(0, 'apache'), namesrvs.start(1, 'apache')])
  const namesrvAddr = namesrvs.addresses.join(';')
  const common = { brokerName: 'broker-a' }
  const first = await place(dir, namesrvAddr, { ...common, folder: 'a', kind: 'apache' })
  const heir = await place(dir, namesrvAddr, {
    ...common,
    folder: 'a-heir',
    kind: ours,
    isSlave: true,
  })
  const second = await place(dir, namesrvAddr, { folder: 'b', brokerName: 'broker-b', kind: ours })
  await first.start()
  await createTopic(first.address, TOPIC, QUEUES)
  for (const address of namesrvs.addresses) await waitForRoute(address, TOPIC)
  const traffic = await ClientTraffic.start(['apogee', 'java'], TOPIC, {
    namesrvAddr,
    brokerAddr: first.address,
    dir,
  })
  await traffic.consume('steady')
  traffic.startSending()
  return { dir, namesrvs, first, heir, second, traffic }
}

/**
 * Makes a broker read-only, as `mqadmin updateBrokerConfig -k brokerPermission -v 4` does, and waits until no producer
 * sends to it.
 */
async function takeWritesAway(node: BrokerNode): Promise<void> {
  await setBrokerConfig(node.address, 'brokerPermission', '4')
  let [end, sinceMs] = [-1, performance.now()]
  await until(`producers leave ${node.brokerName}`, STEP_MS, async () => {
    const now = (await logRange(node.address)).max
    if (now !== end) [end, sinceMs] = [now, performance.now()]
    return performance.now() - sinceMs > QUIET_MS
  })
}

/** A broker of Apogee takes over the name broker-a and its messages. */
async function there(scene: Scene, step: (text: string) => void): Promise<void> {
  const { namesrvs, first, heir, second, traffic } = scene
  await namesrvs.replace(1, ours)
  step('the second NameServer is replaced')
  await second.start()
  await createTopic(second.address, TOPIC, QUEUES)
  await traffic.waitForWrites('broker-b')
  step('a master of ours is beside it and takes writes')
  await heir.start()
  step('a slave of ours follows')
  await takeWritesAway(first)
  await caughtUp(first.address, heir.address, STEP_MS)
  await assertSameMetadata(scene)
  step('producers have left, and the slave has everything')
  await readFromSlave(scene, step)
  await heir.stop()
  heir.role = 'ASYNC_MASTER'
  heir.brokerId = 0
  await heir.start()
  await traffic.waitForWrites('broker-a')
  step('the slave is master now and takes writes')
  await namesrvs.replace(0, ours)
  step('the first NameServer is replaced: everything is ours')
  deepEqual(traffic.failed, [])
}

/**
 * Checks that the new broker knows the topics and the groups' offsets. The offsets no longer change, because no more
 * messages arrive.
 */
async function assertSameMetadata({ first, heir, traffic }: Scene): Promise<void> {
  await until('the slave knows the topic', METADATA_MS, () => knowsTopic(heir.address, TOPIC))
  // Apache's slave cannot read the offsets of Apache's master; replication.test.ts explains it.
  if (heir.kind === 'apache') return
  const groups = traffic.clients.map(({ kind }) => `${kind}-steady`)
  const offsets = async (address: string): Promise<string> => {
    const all: number[] = []
    for (const group of groups) {
      for (let queueId = 0; queueId < QUEUES; queueId++) {
        all.push(await committedOffset(address, group, TOPIC, queueId))
      }
    }
    return all.join()
  }
  await until('the slave has the offsets', METADATA_MS, async () => {
    return (await offsets(first.address)) === (await offsets(heir.address))
  })
}

/** Stops Apache's master. New groups then read its messages from Apogee's slave. */
async function readFromSlave(
  { first, traffic }: Scene,
  step: (text: string) => void,
): Promise<void> {
  const before = traffic.sent.filter(({ brokerName }) => brokerName === first.brokerName)
  await first.stop()
  await traffic.consume('late')
  const late = await traffic.waitUntilDrained(/late$/, before)
  deepEqual(late.problems, [])
  step(`Apache's master is stopped; ${before.length} of its messages read from the slave`)
}

function sentTo({ traffic }: Scene, name: string): ClientTraffic['sent'] {
  return traffic.sent.filter(({ brokerName }) => brokerName === name)
}

/** Returns the offsets of the first and the last message of each queue. They must be the same for both products. */
async function queueEnds(node: BrokerNode): Promise<number[]> {
  const client = await RawClient.connect(node.address)
  try {
    const ends: number[] = []
    for (let queueId = 0; queueId < QUEUES; queueId++) {
      const answer = await client.request(codes.maxOffset, { topic: TOPIC, queueId })
      ends.push(Number(answer.fields['offset']))
    }
    return ends
  } finally {
    client.close()
  }
}

export async function walk(t: TestContext): Promise<void> {
  const startedMs = performance.now()
  const step = (text: string): void =>
    t.diagnostic(`${((performance.now() - startedMs) / 1000).toFixed(1)} s: ${text}`)
  const scene = await startScene()
  const { traffic, heir } = scene
  try {
    await traffic.waitForWrites('broker-a')
    step("a cluster of Apache's, producers and consumers of both vendors")
    await there(scene, step)
    await traffic.stopSending()
    const { problems, repeated } = await traffic.waitUntilDrained(/steady$/)
    const counts = `${traffic.sent.length} acknowledged, ${traffic.failed.length} failed`
    step(`${counts}; every group has them all, ${repeated} more than once`)
    deepEqual(problems, [])
    deepEqual(traffic.failed, [])
    for (const [group, { made }] of traffic.verdicts()) deepEqual(made, [], group)
    const ofA = sentTo(scene, 'broker-a').length
    const total = (await queueEnds(heir)).reduce((sum, end) => sum + end, 0)
    ok(total >= ofA, `broker-a acknowledged ${ofA} and holds ${total}`)
  } finally {
    await traffic.end()
    for (const node of [scene.first, scene.heir, scene.second]) await node.kill()
    await scene.namesrvs.kill()
  }
}

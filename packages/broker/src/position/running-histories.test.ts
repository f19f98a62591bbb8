// A consumer keeps running through each procedure that discards messages which it has read. New messages then reuse their
// offsets, and the consumer must receive all of them.
import { deepEqual, equal } from 'node:assert/strict'
import { test } from 'node:test'
import { seeds } from '@apogee/base/testing'
import { ApogeeRequestCode, GiveUpDivergedLogRequestHeader, ResponseCode } from '@apogee/protocol'
import { BackupMachine } from '../backup/testing/backup-machine.ts'
import { isLeader, RaftBrokers } from '../replication/raft/testing/raft-brokers.ts'
import { WitnessGroup } from '../replication/raft/testing/witness-group.ts'
import type { BrokerNode, ClusterWorld } from '../replication/slave/testing/cluster-world.ts'
import { ReplicaPair } from '../replication/testing/replica-pair.ts'
import { sendRequest } from '../testing/requests.ts'
import { RetentionScene, type Shape } from '../testing/retention-scene.ts'
import { RunningConsumer } from './testing/running-consumer.ts'

const LOST = 10

class Run {
  readonly consumer: RunningConsumer
  private readonly cluster: ClusterWorld
  private readonly nodes: readonly BrokerNode[]
  private readonly throttles: boolean

  constructor(cluster: ClusterWorld, nodes: readonly BrokerNode[], throttles: boolean) {
    this.cluster = cluster
    this.nodes = nodes
    this.throttles = throttles
    this.consumer = new RunningConsumer(cluster, () => this.master ?? this.running[0])
  }

  private get running(): BrokerNode[] {
    return this.nodes.filter(({ broker, simHost }) => simHost.isRunning && broker?.services)
  }

  get master(): BrokerNode | undefined {
    return this.running.find((node) =>
      node.values.enableDLegerCommitLog ? isLeader(node) : node.values.brokerRole !== 'SLAVE',
    )
  }

  /** Sends messages in one burst. Returns their bodies. */
  async send(prefix: string, count: number): Promise<string[]> {
    const { cluster } = this
    await cluster.until(() => this.master !== undefined)
    const { address } = this.master!
    const bodies = Array.from({ length: count }, (_, i) => `${prefix} ${i}`)
    const sends = bodies.map((body) => cluster.client.invoke(address, sendRequest({}, body), 5000))
    for (const { code, remark } of await cluster.settle(Promise.all(sends)))
      equal(code, ResponseCode.SUCCESS, remark ?? '')
    return bodies
  }

  async expect(bodies: readonly string[]): Promise<void> {
    const missing = (): string[] => bodies.filter((body) => !this.consumer.received.has(body))
    await this.cluster.comesTrue(() => missing().length === 0, 40_000, 100)
    deepEqual(missing(), [])
  }

  /** Lets the consumer read the messages that the procedure discards. */
  async readDoomed(): Promise<void> {
    await this.expect(await this.send('lost', LOST))
    if (!this.throttles) return
    this.consumer.isThrottled = true
    await this.cluster.pass(16_000)
  }

  /** `older` are further messages that the consumer has not read. */
  async check(older: readonly string[] = []): Promise<void> {
    const bodies = await this.send('new', 3 * LOST)
    await this.cluster.pass(6000)
    this.consumer.isThrottled = false
    await this.expect([...older, ...bodies])
  }
}

type Procedure = (seed: number, throttles: boolean) => Promise<void>

async function sceneRun(shape: Shape, seed: number, throttles: boolean) {
  const scene = await new RetentionScene(shape, seed).start()
  const run = new Run(scene.cluster, scene.nodes, throttles)
  await run.expect(await run.send('kept', 2))
  await scene.untilSame()
  return { run, scene }
}

const recreate =
  (shape: Shape): Procedure =>
  async (seed, throttles) => {
    const { run, scene } = await sceneRun(shape, seed, throttles)
    await run.readDoomed()
    await scene.cluster.deleteTopic(scene.master, 'orders')
    await scene.cluster.createTopic(scene.master, 'orders', 1)
    await run.check()
  }

const restore =
  (shape: Shape): Procedure =>
  async (seed, throttles) => {
    const { run, scene } = await sceneRun(shape, seed, throttles)
    const { cluster, master, nodes, replicas } = scene
    const machine = new BackupMachine(cluster, () => master.address)
    await machine.backUp()
    await run.readDoomed()
    for (const node of nodes) node.kill()
    for (const node of shape === 'group' ? nodes : [master]) await machine.restoreTo(node)
    if (shape === 'pair') replicas[0]!.simHost.replaceDisk()
    for (const node of [...replicas, master]) await node.start()
    await run.check()
  }

const promote: Procedure = async (seed, throttles) => {
  const { run, scene } = await sceneRun('pair', seed, throttles)
  const { cluster, master, replicas } = scene
  const slave = replicas[0]!
  await cluster.pass(2000)
  slave.kill()
  await run.readDoomed()
  master.kill()
  await slave.start()
  await cluster.pass(6000)
  await slave.stop()
  await slave.start({ brokerRole: 'ASYNC_MASTER', brokerId: 0 })
  await run.check()
}

const acceptLoss: Procedure = async (seed, throttles) => {
  const { follower, group, leader } = await WitnessGroup.running(seed)
  const run = new Run(group.cluster, [follower, leader], throttles)
  await run.expect(['a'])
  await group.pass(2000)
  follower.kill()
  await group.pass(2000)
  await run.readDoomed()
  leader.kill()
  leader.simHost.replaceDisk()
  for (const node of group.nodes) await node.start()
  await group.untilStale(follower)
  await group.pass(6000)
  equal((await group.acceptLoss(follower)).code, ResponseCode.SUCCESS)
  await run.check()
}

/** The master returns with an older volume while its slave is down. The consumer reads the side that is discarded. */
const keepSlave: Procedure = async (seed, throttles) => {
  const pair = new ReplicaPair(seed)
  const { cluster, master, slave } = pair
  await pair.start()
  await pair.send('kept')
  const snapshot = master.simHost.backUp()
  const older = Array.from({ length: 2 * LOST }, (_, i) => `of the slave ${i}`)
  for (const text of older) await pair.send(text)
  await cluster.pass(1000)
  await slave.stop()
  await master.stop()
  master.simHost.restore(snapshot)
  await master.start()
  const run = new Run(cluster, [master], throttles)
  await run.readDoomed()
  await slave.start()
  await pair.giveUp(master)
  await run.check(older)
}

/** A member runs alone and stores messages, while the consumer reads the group's. The operator keeps that member's log. */
const keepLoneMember: Procedure = async (seed, throttles) => {
  const group = await new RaftBrokers(seed).start()
  const { cluster, nodes } = group
  const run = new Run(cluster, nodes, throttles)
  await run.expect(await run.send('kept', 2))
  await group.untilSame()
  const lone = nodes.find((node) => !isLeader(node))!
  const others = nodes.filter((node) => node !== lone)
  await lone.stop()
  const asMember = lone.values
  const alone = cluster.node(lone.host, { namesrvAddr: '' })
  await alone.start()
  const older = Array.from({ length: 2 * LOST }, (_, i) => `of the lone member ${i}`)
  for (const text of older) await cluster.send(alone, 'orders', text)
  // Another member of the consumer's group reads five of them.
  deepEqual(await cluster.texts(alone, 'orders', 2), older)
  await cluster.commit(alone, 'g', 'orders', 7)
  await alone.stop()
  await run.readDoomed()

  await lone.start(asMember)
  const divergedFrom = (node: BrokerNode): number =>
    Object.keys(node.services.ha.raft!.node.admission.problems.diverged).length
  await cluster.until(
    () => divergedFrom(lone) === 2 && others.every((node) => divergedFrom(node) === 1),
  )
  const header = { slaveId: nodes.indexOf(lone) + 1, from: 0 }
  for (const { address } of [lone, ...others]) {
    const code = ApogeeRequestCode.GIVE_UP_DIVERGED_LOG
    const response = await cluster.call(address, code, GiveUpDivergedLogRequestHeader, header)
    equal(response.code, ResponseCode.SUCCESS, response.remark ?? '')
  }
  await group.leader([lone])
  await run.check(older.slice(5))
}

const PROCEDURES: Record<string, Procedure> = {
  'a topic is recreated on a single master': recreate('single'),
  'a topic is recreated on a master with a slave': recreate('pair'),
  'a topic is recreated in a Raft group': recreate('group'),
  'a single master is restored': restore('single'),
  'a master is restored beside an empty slave': restore('pair'),
  'a Raft group is restored': restore('group'),
  'a slave that was behind is promoted': promote,
  'a loss is accepted': acceptLoss,
  'a divergence is resolved in favor of the slave': keepSlave,
  'a divergence is resolved in favor of a Raft member that ran alone': keepLoneMember,
}

for (const [title, procedure] of Object.entries(PROCEDURES)) {
  for (const throttles of [false, true]) {
    test(`a ${throttles ? 'throttled' : 'waiting'} consumer skips nothing when ${title}`, async () => {
      for (const seed of seeds({ first: 58_200, quick: 1, long: 5 }))
        await procedure(seed, throttles)
    })
  }
}

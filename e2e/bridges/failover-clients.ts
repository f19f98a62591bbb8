// Kills and restarts a master of a 2m-2s-sync cluster while clients of both products use it. The clients need no
// special configuration. Every acknowledged message is on the slave at the same position, and is read from there.
// mqadmin shows the correct state before, during and after.
import { deepEqual, doesNotMatch, match } from 'node:assert/strict'
import { join } from 'node:path'
import type { TestContext } from 'node:test'
import { knowsTopic } from '../harness/broker-facts.ts'
import { BrokerNode } from '../harness/broker-node.ts'
import type { ClientProgram, SentMessage } from '../harness/client-program.ts'
import { startMqadmin } from '../harness/java-client.ts'
import { isClientInRun } from '../harness/old-clients.ts'
import { freePorts, type RunningProcess, temporaryFolder } from '../harness/processes.ts'
import { createTopic, RawClient, waitForRoute } from '../harness/raw-client.ts'
import { readQueue } from '../harness/read-queue.ts'
import { until } from '../harness/until.ts'
import { startNamesrv } from './bridge.ts'
import { type ClientKind, ClientTraffic, clientKinds } from './client-traffic.ts'
import { ours } from './options.ts'

const CLUSTER = 'InteropCluster'
const TOPIC = 'Failover'
const QUEUES = 4
const GROUP = 'java-steady'
const STEP_MS = 40_000
const METADATA_MS = 80_000
/** The Go client asks for routes every 30 seconds and has no option for it, so it is not in this list. */
const LOOK_OFTEN: readonly ClientKind[] = ['apogee', 'java', 'java4']
/**
 * The messages are spread over 8 queues. A suspended consumer has at most the first ones of each queue in its socket.
 */
const UNREAD = 100
/**
 * The Go client asks only the master where a new group begins. So its new groups wait for the master, while groups that
 * have begun go on at the slave.
 */
const BEGIN_AT_A_SLAVE = /^(apogee|java|java4)-late$/

interface Scene {
  namesrv: RunningProcess
  namesrvAddr: string
  masters: readonly [BrokerNode, BrokerNode]
  slaves: readonly [BrokerNode, BrokerNode]
  admin: ClientProgram
  traffic: ClientTraffic
}

async function startBrokers(dir: string, namesrvAddr: string): Promise<BrokerNode[]> {
  const nodes: BrokerNode[] = []
  for (const brokerId of [0, 1]) {
    for (const brokerName of ['broker-a', 'broker-b']) {
      const node = await BrokerNode.place({
        kind: ours,
        dir: join(dir, brokerId === 0 ? brokerName : `${brokerName}-s`),
        brokerName,
        brokerId,
        role: brokerId === 0 ? 'SYNC_MASTER' : 'SLAVE',
        namesrvAddr,
        conf: { registerNameServerPeriod: 10_000, autoCreateTopicEnable: false },
      })
      nodes.push(node)
    }
  }
  await Promise.all(nodes.map((node) => node.start()))
  return nodes
}

async function startScene(): Promise<Scene> {
  const dir = temporaryFolder('failover')
  const port = await freePorts(1)
  const namesrvAddr = `127.0.0.1:${port}`
  const namesrv = await startNamesrv(ours, join(dir, 'namesrv'), port)
  const nodes = await startBrokers(dir, namesrvAddr)
  const [a, b, as, bs] = nodes as [BrokerNode, BrokerNode, BrokerNode, BrokerNode]
  for (const { address } of [a, b]) await createTopic(address, TOPIC, QUEUES)
  await waitForRoute(namesrvAddr, TOPIC)
  for (const { address } of [as, bs]) {
    await until('topics on the slaves', METADATA_MS, () => knowsTopic(address, TOPIC))
  }
  const place = { namesrvAddr, brokerAddr: a.address, dir }
  // mqadmin has fixed timeouts of 3 and 5 s, and its first request also loads its network code. So that request must not
  // compete with the start of the clients.
  const admin = await startMqadmin(namesrvAddr, dir)
  match((await admin.run('brokerStatus', { b: a.address })).output, roleOf('SYNC_MASTER'))
  const traffic = await ClientTraffic.start(clientKinds.filter(isClientInRun), TOPIC, place)
  await traffic.consume('steady')
  traffic.startSending()
  return { namesrv, namesrvAddr, masters: [a, b], slaves: [as, bs], admin, traffic }
}

async function endScene(scene: Scene): Promise<void> {
  await scene.traffic.end()
  await scene.admin.kill()
  for (const node of [...scene.slaves, ...scene.masters]) await node.kill()
  scene.namesrv.kill()
  await scene.namesrv.exited
}

async function output(
  scene: Scene,
  command: string,
  args: Record<string, string>,
): Promise<string> {
  const text = (await scene.admin.run(command, args)).output
  doesNotMatch(text, /RemotingTimeoutException/)
  return text
}

/** Matches the line of `brokerStatus` with the role. Apache's broker does not print one. */
function roleOf(role: string): RegExp {
  return ours === 'apogee' ? new RegExp(`brokerRole\\s*:\\s*${role}`) : /brokerVersionDesc/
}

async function waitForSlave(scene: Scene, master: BrokerNode): Promise<void> {
  const isInSync = async (): Promise<boolean> =>
    /#InSyncSlaveNum\s+1/.test(await output(scene, 'haStatus', { b: master.address }))
  await until(`the slave of ${master.brokerName} is in sync`, STEP_MS, isInSync, { failFast: true })
}

/** Checks that both masters run, and that each has its slave in sync. */
async function assertWhole(scene: Scene): Promise<void> {
  const list = await output(scene, 'clusterList', {})
  for (const { brokerName, brokerId, address } of [...scene.masters, ...scene.slaves]) {
    match(list, new RegExp(`^${CLUSTER}\\s+${brokerName}\\s+${brokerId}\\s+${address}\\s`, 'm'))
  }
  for (const [index, master] of scene.masters.entries()) {
    const ha = await output(scene, 'haStatus', { b: master.address })
    match(ha, /#SlaveNum\s+1/, ha)
    match(ha, /#InSyncSlaveNum\s+1/, ha)
    const status = await output(scene, 'brokerStatus', { b: master.address })
    match(status, roleOf('SYNC_MASTER'), status)
    const slave = scene.slaves[index] as BrokerNode
    match(await output(scene, 'brokerStatus', { b: slave.address }), roleOf('SLAVE'))
    const followed = await output(scene, 'haStatus', { b: slave.address })
    match(followed, new RegExp(`#MasterAddr\\s+${master.haAddress}`), followed)
  }
  const progress = await output(scene, 'consumerProgress', { g: GROUP })
  match(progress, /broker-a/, progress)
  match(progress, /Consume Diff Total: \d+/, progress)
}

/**
 * Checks what mqadmin shows while the first master is dead: only its slave is there, and the group can still be
 * examined.
 */
async function assertSlaveIsShown(scene: Scene): Promise<void> {
  const [dead] = scene.masters
  const [slave] = scene.slaves
  const list = await output(scene, 'clusterList', {})
  doesNotMatch(list, new RegExp(`${dead.address}\\s+V`), list)
  match(list, new RegExp(`${dead.brokerName}\\s+1\\s+${slave.address}\\s+V`), list)
  const status = await output(scene, 'brokerStatus', { b: slave.address })
  match(status, roleOf('SLAVE'))
  const progress = await output(scene, 'consumerProgress', { g: GROUP })
  match(progress, /broker-a/, progress)
  match(progress, /Consume Diff Total: \d+/, progress)
}

/**
 * Checks that the slave has each acknowledged message of the dead master, in the queue and at the offset that the
 * sender was told.
 */
async function assertOnSlave({ slaves }: Scene, sent: readonly SentMessage[]): Promise<void> {
  const client = await RawClient.connect(slaves[0].address)
  const places = new Set<string>()
  for (let queueId = 0; queueId < QUEUES; queueId++) {
    for (const record of await readQueue(client, { group: 'read_topic', topic: TOPIC, queueId })) {
      places.add(`${queueId}/${record.queueOffset} ${record.body.toString()}`)
    }
  }
  client.close()
  const missing = sent
    .map(({ queueId, queueOffset, body }) => `${queueId}/${queueOffset} ${body}`)
    .filter((place) => !places.has(place))
  deepEqual(missing, [])
}

/**
 * Kills the master after new messages have arrived. The clients are suspended meanwhile, so they can read these
 * messages only from the slave.
 */
async function killUnread({ traffic, masters }: Scene): Promise<void> {
  const [sender, ...readers] = traffic.clients
  for (const { program } of readers) process.kill(program.pid, 'SIGSTOP')
  const before = sender?.sent.length ?? 0
  await until('messages that nobody reads', STEP_MS, () => {
    return (sender?.sent.length ?? 0) > before + UNREAD
  })
  await masters[0].kill()
  for (const { program } of readers) process.kill(program.pid, 'SIGCONT')
}

export async function failover(t: TestContext): Promise<void> {
  const scene = await startScene()
  const { traffic, masters } = scene
  const [a, b] = masters
  const startedMs = performance.now()
  const step = (text: string): void =>
    t.diagnostic(`${((performance.now() - startedMs) / 1000).toFixed(1)} s: ${text}`)
  try {
    await traffic.waitForWrites(a.brokerName)
    await traffic.waitForWrites(b.brokerName)
    await assertWhole(scene)
    step('both masters take writes of all clients, and mqadmin sees both slaves in sync')
    await killUnread(scene)
    await traffic.waitForWrites(b.brokerName)
    const ofA = traffic.sent.filter(({ brokerName }) => brokerName === a.brokerName)
    await assertOnSlave(scene, ofA)
    step(`broker-a is killed; its ${ofA.length} acknowledged messages are on its slave`)
    const steady = await traffic.waitUntilDrained(/steady$/, ofA)
    deepEqual(steady.problems, [])
    step(`the groups that were behind have read them there, ${steady.tookMs} ms later`)
    await assertSlaveIsShown(scene)
    await traffic.consume('late')
    const late = await traffic.waitUntilDrained(BEGIN_AT_A_SLAVE, ofA)
    deepEqual(late.problems, [])
    step(`new groups have read them there in ${late.tookMs} ms`)
    await a.start()
    await traffic.waitForWrites(a.brokerName, LOOK_OFTEN)
    await waitForSlave(scene, a)
    await assertWhole(scene)
    step('broker-a is back and takes writes')
    await traffic.stopSending()
    const { problems, repeated } = await traffic.waitUntilDrained(/./)
    deepEqual(problems, [])
    for (const [group, { made }] of traffic.verdicts()) deepEqual(made, [], group)
    const counts = `${traffic.sent.length} acknowledged, ${traffic.failed.length} not`
    step(`${counts}; every group has them all, ${repeated} more than once`)
    const reasons = new Set(
      traffic.failed.map((text) => text.replace(/^[^:]*: /, '').slice(0, 120)),
    )
    for (const reason of reasons) t.diagnostic(`not acknowledged: ${reason}`)
  } finally {
    await endScene(scene)
  }
}

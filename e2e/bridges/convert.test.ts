// Converts the stores of real Apache DLedger groups. CONVERT_STORES=DIR keeps these stores for further runs.
import { deepEqual, equal, ok, rejects } from 'node:assert/strict'
import { cpSync, existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, describe, test } from 'node:test'
import { connectAdmin } from '@apogee/admin'
import { startApogeeNamesrv } from '../harness/apogee.ts'
import { BrokerNode } from '../harness/broker-node.ts'
import { type ClientVersion, rocketmqVersions } from '../harness/builds.ts'
import type { ClientProgram } from '../harness/client-program.ts'
import { startJavaClient } from '../harness/java-client.ts'
import { endAllProcesses, freePorts, temporaryFolder } from '../harness/processes.ts'
import { RawClient, waitForRoute } from '../harness/raw-client.ts'
import { readQueue } from '../harness/read-queue.ts'
import { until } from '../harness/until.ts'
import {
  BROKER_NAME,
  CONSUMER,
  convertMember,
  pop,
  runDLedgerGroup,
  SHARED_CONF,
  STEP_MS,
  type StoppedGroup,
  send,
  TRANSACTIONS,
} from './dledger-group.ts'

const timeout = 400_000
const VIEW_MESSAGE_BY_ID = 33

async function stoppedGroup(version: ClientVersion): Promise<StoppedGroup> {
  const dir = join(process.env['CONVERT_STORES'] ?? temporaryFolder('dledger'), version)
  const file = join(dir, 'group.json')
  mkdirSync(dir, { recursive: true })
  if (!existsSync(file)) writeFileSync(file, JSON.stringify(await runDLedgerGroup(version, dir)))
  return JSON.parse(readFileSync(file, 'utf8')) as StoppedGroup
}

async function placeBrokers(
  count: number,
  dir: string,
  namesrvAddr: string,
): Promise<BrokerNode[]> {
  const port = await freePorts(3)
  const dLegerPeers = [0, 1, 2].map((i) => `n${i}-127.0.0.1:${port + i}`).join(';')
  const own = { grpcServerPort: -1, inSyncReplicas: 1, transactionCheckInterval: 1000 }
  const common = {
    kind: 'apogee',
    brokerName: BROKER_NAME,
    brokerId: 0,
    role: 'ASYNC_MASTER',
  } as const
  const nodes: BrokerNode[] = []
  for (let i = 0; i < count; i++) {
    const raft = { enableDLegerCommitLog: true, dLegerPeers, dLegerSelfId: `n${i}` }
    const conf = { ...SHARED_CONF, ...own, ...(count > 1 ? raft : {}) }
    nodes.push(await BrokerNode.place({ ...common, namesrvAddr, dir: join(dir, `n${i}`), conf }))
  }
  return nodes
}

/** Returns the address of the master. A Raft group loses its founder first, so the others must have everything. */
async function startBrokers(
  nodes: BrokerNode[],
  founder: BrokerNode,
  namesrvAddr: string,
): Promise<string> {
  await Promise.all(nodes.map((node) => node.start()))
  await using admin = await connectAdmin({ nameservers: [namesrvAddr] })
  if (nodes.length > 1) {
    await waitForRoute(namesrvAddr, 'Orders', STEP_MS)
    await until('both followers have the whole log', STEP_MS, async () => {
      const { results } = await admin.cluster.replicas()
      return results.filter((one) => one.inSync && one.lagBytes === 0).length === 2
    })
    await founder.stop()
  }
  let address = ''
  await until('there is a master', STEP_MS, async () => {
    address = (await admin.cluster.master(BROKER_NAME)).address
    return nodes.some((node) => node.isRunning && node.address === address)
  })
  await waitForRoute(namesrvAddr, 'Orders', STEP_MS)
  return address
}

async function checkConsumer(java: ClientProgram, old: StoppedGroup, is5: boolean): Promise<void> {
  await java.run('send-transactions', { ...TRANSACTIONS, prefix: 'new', outcomes: 'commit' })
  await java.run('release-transactions', TRANSACTIONS)
  const pending = ['pending-level-0', 'open-0-hold-commit', ...(is5 ? ['pending-timer'] : [])]
  const unread = [...old.unread.map(({ body }) => body), 'batch-0', 'batch-1', 'batch-2']
  const bodies = [...unread, ...pending, 'new-0-commit']
  await java.run('start-consumer', CONSUMER)
  await java.run('await-consumer', { ...CONSUMER, expected: bodies.length, timeoutMs: 80_000 })
  const { received } = await java.run('stop-consumer', CONSUMER)
  deepEqual(received.map(({ body }) => body).toSorted(), bodies.toSorted())
  const byBody = new Map(received.map((message) => [message.body, message]))
  for (const body of pending) ok(byBody.get(body)!.storeTimestamp > old.stoppedMs, body)
  for (const { body, msgId, queueId, queueOffset } of old.unread) {
    const got = byBody.get(body)!
    deepEqual([got.msgId, got.queueId, got.queueOffset], [msgId, queueId, queueOffset])
  }
  const { checks } = await java.run('stop-transactions', TRANSACTIONS)
  const asked = Object.keys(checks).filter((body) => body !== 'new-0-commit')
  deepEqual(asked.toSorted(), ['open-0-hold-commit', 'open-1-hold-rollback'])
  const { found } = await java.run('query', { topic: 'Orders', key: 'key-3', expected: 1 })
  deepEqual(
    found.map(({ body }) => body),
    ['unread-3'],
  )
}

async function checkQueues(client: RawClient, old: StoppedGroup, is5: boolean): Promise<void> {
  equal((await send(client, 'Expired', 'new'))['queueOffset'], '5')
  await rejects(send(client, 'Deleted', 'new'), /send to Deleted/)
  const offset = Number.parseInt(old.unread[0]!.offsetMsgId.slice(-16), 16)
  ok((await client.request(VIEW_MESSAGE_BY_ID, { topic: 'Orders', offset })).code !== 0)
  if (is5) {
    const popped: string[] = []
    await until(
      'POP redelivers',
      STEP_MS,
      async () => popped.push(...(await pop(client)).bodies) >= 2,
    )
    popped.push(...(await pop(client)).bodies)
    deepEqual(popped.toSorted(), ['in-flight', 'not-received'])
  } else {
    const [first] = await readQueue(client, { group: 'g', topic: 'Earlier', queueId: 0 })
    equal(String(first?.body), 'earlier')
  }
}

async function convertAndRun(
  version: ClientVersion,
  old: StoppedGroup,
  count: number,
  isSeeded = false,
): Promise<void> {
  const dir = temporaryFolder('convert')
  const port = await freePorts(1)
  const namesrvAddr = `127.0.0.1:${port}`
  const namesrv = await startApogeeNamesrv(join(dir, 'namesrv'), port)
  const nodes = await placeBrokers(count, dir, namesrvAddr)
  const first = nodes[isSeeded ? old.memberDirs.indexOf(old.leaderDir) : 0]!
  const sources = isSeeded ? old.memberDirs : [old.leaderDir]
  if (isSeeded) {
    for (const [i, source] of sources.entries())
      cpSync(join(source, 'ahead'), nodes[i]!.storeDir, { recursive: true })
  }
  // A broker that is started on an unfinished conversion must not prevent the next one.
  mkdirSync(join(first.storeDir, 'restoring'), { recursive: true })
  await rejects(first.start(), /STORE_RESTORE_INCOMPLETE/)
  for (const [i, source] of sources.entries()) await convertMember(source, nodes[i]!.storeDir)
  const address = await startBrokers(nodes, first, namesrvAddr)
  const java = await startJavaClient({ version, namesrvAddr, dir })
  const is5 = version === rocketmqVersions.current
  await checkConsumer(java, old, is5)
  const client = await RawClient.connect(address)
  await checkQueues(client, old, is5)
  client.close()
  await Promise.all([java, ...nodes].map((one) => one.kill()))
  namesrv.running.kill()
}

after(endAllProcesses)

for (const version of Object.values(rocketmqVersions)) {
  describe(`a converted Apache ${version.slice(0, 3)} store`, { concurrency: 2 }, () => {
    let old: StoppedGroup
    before(async () => {
      old = await stoppedGroup(version)
    })
    test('starts as a master', { timeout }, () => convertAndRun(version, old, 1))
    test('founds a Raft group', { timeout }, () => convertAndRun(version, old, 3))
    test('founds a Raft group with seeded members', { timeout }, () =>
      convertAndRun(version, old, 3, true),
    )
  })
}

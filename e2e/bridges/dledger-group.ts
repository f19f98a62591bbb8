// Runs an Apache DLedger group of three, leaves every kind of state in it, and stops it.
import { deepEqual, equal } from 'node:assert/strict'
import { cpSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { connectAdmin } from '@apogee/admin'
import { startApacheBroker, startApacheBroker4 } from '../harness/apache.ts'
import { apogeeCommand, startApogeeNamesrv } from '../harness/apogee.ts'
import { type ClientVersion, rocketmqVersions } from '../harness/builds.ts'
import type { ClientProgram, SentMessage } from '../harness/client-program.ts'
import { startJavaClient } from '../harness/java-client.ts'
import { freePorts, type RunningProcess } from '../harness/processes.ts'
import {
  createGroup,
  createTopics,
  type Fields,
  RawClient,
  waitForRoute,
} from '../harness/raw-client.ts'
import { parseRecords } from '../harness/records.ts'
import { type BrokerConf, commonBrokerConf } from '../harness/target.ts'
import { until } from '../harness/until.ts'

export const STEP_MS = 120_000
/** Pending messages become due only after the group has lost its quorum. */
const PENDING_SECONDS = 60
const CODES = { deleteTopic: 215, send: 310, recall: 370, pop: 200_050, ack: 200_051 } as const
export const BROKER_NAME = 'converted'
export const SHARED_CONF: BrokerConf = {
  brokerName: BROKER_NAME,
  autoCreateTopicEnable: false,
  mappedFileSizeCommitLog: 1 << 20,
  maxMessageSize: 1 << 19,
  maxHashSlotNum: 1000,
  maxIndexNum: 10_000,
  messageDelayLevel: `1s ${PENDING_SECONDS}s${' 1s'.repeat(16)}`,
  transactionCheckMax: 1000,
}
export const CONSUMER = {
  name: 'c',
  topic: 'Orders',
  group: 'Billing',
  from: 'LAST',
  defaults: true,
} as const
export const TRANSACTIONS = { topic: 'Orders', producerGroup: 'Shop' } as const

export interface StoppedGroup {
  /** Directory with the broker.conf and the store of the last leader. */
  leaderDir: string
  /** The directories of all members. Each has an unfinished conversion in `ahead`. */
  memberDirs: string[]
  stoppedMs: number
  /** Messages in Orders that the consumer has not received. */
  unread: SentMessage[]
}

export async function runDLedgerGroup(version: ClientVersion, dir: string): Promise<StoppedGroup> {
  const port = await freePorts(1)
  const namesrvAddr = `127.0.0.1:${port}`
  const namesrv = await startApogeeNamesrv(join(dir, 'namesrv'), port)
  const is5 = version === rocketmqVersions.current
  const members = await startMembers(is5, dir, namesrvAddr)
  const java = await startJavaClient({ version, namesrvAddr, dir })
  await using admin = await connectAdmin({ nameservers: [namesrvAddr] })
  let address = ''
  await until('the group has a leader', STEP_MS, async () => {
    address = (await admin.cluster.master(BROKER_NAME)).address
    return members.some((member) => member.address === address)
  })
  await createTopics(address, ['Expired', 'Filler', 'Deleted', 'Popped', 'Orders'], 2)
  await createGroup(address, 'Poppers')
  await waitForRoute(namesrvAddr, 'Orders', STEP_MS)
  let client = await RawClient.connect(address)
  for (let i = 0; i < 5; i++) await send(client, 'Expired', `expired-${i}`)
  for (let i = 0; i < 12; i++) await send(client, 'Filler', `${i}`.padEnd(200_000))
  await send(client, 'Deleted', 'deleted')
  await consumeSome(java, client, is5)
  // Apache closes idle connections.
  client.close()
  await Promise.all(members.map((one) => convertMember(one.dir, join(one.dir, 'ahead'), '--ahead')))
  client = await RawClient.connect(address)
  equal((await client.request(CODES.deleteTopic, { topic: 'Deleted' })).code, 0)
  const unread = await leavePending(java, client, is5)
  client.close()
  await java.stop()
  const leader = members.find((member) => member.address === address)!
  const followers = members.filter((member) => member !== leader)
  await Promise.all(followers.map(({ running }) => running.stop(STEP_MS)))
  // Meanwhile the leader may have appended entries that were never committed.
  await leader.running.stop(STEP_MS)
  await namesrv.running.stop(STEP_MS)
  // Stands for retention, which would take hours.
  if (is5) rmSync(join(leader.dir, 'store', `dledger-${leader.id}`, 'data', '0'.repeat(20)))
  const memberDirs = members.map((member) => member.dir)
  return { leaderDir: leader.dir, memberDirs, stoppedMs: Date.now(), unread }
}

export async function convertMember(dir: string, to: string, ...flags: string[]): Promise<void> {
  await apogeeCommand(['store', 'convert', '-c', join(dir, 'broker.conf'), '--to', to, ...flags])
}

interface Member {
  id: string
  dir: string
  address: string
  running: RunningProcess
}

/** The 4.x group begins as a single master, so its stores also have a commitlog directory. */
async function startMembers(is5: boolean, root: string, namesrvAddr: string): Promise<Member[]> {
  const start = async (id: string, own: BrokerConf): Promise<Member> => {
    const dir = join(root, id)
    const broker = (await freePorts(4)) + 2
    const brokerConf = { ...SHARED_CONF, namesrvAddr, ...own }
    const conf = commonBrokerConf({ dir, brokerConf }, { namesrv: 0, broker }, join(dir, 'store'))
    const running = await (is5 ? startApacheBroker : startApacheBroker4)(dir, conf)
    return { id, dir, address: `127.0.0.1:${broker}`, running }
  }
  const ids = ['n0', 'n1', 'n2']
  if (!is5) {
    const master = await start('master', {})
    await createTopics(master.address, ['Earlier'], 1)
    const client = await RawClient.connect(master.address)
    await send(client, 'Earlier', 'earlier')
    client.close()
    await master.running.stop(STEP_MS)
    for (const id of ids)
      cpSync(join(master.dir, 'store'), join(root, id, 'store'), { recursive: true })
  }
  const port = await freePorts(3)
  const dLegerPeers = ids.map((id, i) => `${id}-127.0.0.1:${port + i}`).join(';')
  const group = { enableDLegerCommitLog: true, dLegerGroup: BROKER_NAME, dLegerPeers }
  return await Promise.all(ids.map((id) => start(id, { ...group, dLegerSelfId: id })))
}

/** Sends messages of each kind, which the consumer receives before it stops. */
async function consumeSome(java: ClientProgram, client: RawClient, is5: boolean): Promise<void> {
  await java.run('send', { topic: 'Orders', prefix: 'read', count: 10 })
  await java.run('send', { topic: 'Orders', prefix: 'read-level', count: 2, delayLevel: 1 })
  await java.run('send-transactions', {
    ...TRANSACTIONS,
    prefix: 'read',
    count: 2,
    outcomes: 'commit,rollback',
  })
  if (is5) await send(client, 'Orders', 'read-timer', 1)
  const expected = is5 ? 14 : 13
  await java.run('start-consumer', { ...CONSUMER, from: 'FIRST' })
  await java.run('await-consumer', { ...CONSUMER, expected, timeoutMs: 80_000 })
  equal((await java.run('stop-consumer', CONSUMER)).received.length, expected)
}

async function leavePending(
  java: ClientProgram,
  client: RawClient,
  is5: boolean,
): Promise<SentMessage[]> {
  const { sent } = await java.run('send', {
    topic: 'Orders',
    prefix: 'unread',
    keys: 'key',
    count: 10,
  })
  await java.run('send', { topic: 'Orders', prefix: 'batch', count: 3, mode: 'batch' })
  await java.run('send-transactions', {
    ...TRANSACTIONS,
    prefix: 'open',
    count: 2,
    outcomes: 'hold-commit,hold-rollback',
  })
  await java.run('send', { topic: 'Orders', prefix: 'pending-level', delayLevel: 2 })
  if (!is5) return sent
  const { recallHandle = '' } = await send(client, 'Orders', 'recalled', PENDING_SECONDS - 2)
  const recall = { producerGroup: 'p', topic: 'Orders', recallHandle }
  equal((await client.request(CODES.recall, recall)).code, 0)
  await send(client, 'Orders', 'pending-timer', PENDING_SECONDS)
  for (const body of ['acknowledged', 'in-flight']) await send(client, 'Popped', body)
  await until('both are visible', STEP_MS, async () => (await client.maxOffset('Popped', 0)) === 2)
  const { bodies, firstReceipt } = await pop(client)
  deepEqual(bodies, ['acknowledged', 'in-flight'])
  equal((await client.request(CODES.ack, firstReceipt)).code, 0)
  await send(client, 'Popped', 'not-received')
  return sent
}

/** Sends to queue 0, and returns the fields of the response. */
export async function send(
  client: RawClient,
  topic: string,
  body: string,
  delaySeconds = 0,
): Promise<Fields> {
  const delay = delaySeconds > 0 ? `TIMER_DELAY_SEC\u0001${delaySeconds}\u0002` : ''
  const i = `UNIQ_KEY\u0001${body.trim().padStart(32, '0')}\u0002${delay}`
  const header = { a: 'p', b: topic, c: 'TBW102', d: 1, e: 0, f: 0, g: Date.now(), h: 0, i }
  const response = await client.request(CODES.send, header, Buffer.from(body))
  equal(response.code, 0, `send to ${topic}: ${response.remark}`)
  return response.fields
}

export async function pop(client: RawClient): Promise<{ bodies: string[]; firstReceipt: Fields }> {
  const queue = { consumerGroup: 'Poppers', topic: 'Popped', queueId: 0 }
  const invisibleTime = PENDING_SECONDS * 1000
  const options = {
    maxMsgNums: 8,
    invisibleTime,
    pollTime: 1000,
    bornTime: Date.now(),
    initMode: 0,
  }
  const { body, code, fields } = await client.request(CODES.pop, { ...queue, ...options })
  const extraInfo = `0 ${fields['popTime']} ${invisibleTime} ${fields['reviveQid']} 0 ${BROKER_NAME} 0 0`
  const bodies = code === 0 ? parseRecords(body).map((record) => String(record.body)) : []
  return { bodies, firstReceipt: { ...queue, extraInfo, offset: 0 } }
}

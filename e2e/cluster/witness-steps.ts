// Steps of the witness tests: HTTP probes, operator commands, and single sends.
import { equal, ok } from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import type { TestContext } from 'node:test'
import { runCli } from 'apogee/testing'
import type { BrokerNode } from '../harness/broker-node.ts'
import { Cluster, type ClusterOptions } from '../harness/cluster.ts'
import { temporaryFolder } from '../harness/processes.ts'
import { RawClient } from '../harness/raw-client.ts'
import { readQueue } from '../harness/read-queue.ts'
import { until } from '../harness/until.ts'
import { sendWhole } from './one-send.ts'

export const TOPIC = 'orders'
export const WAIT_MS = 60_000

/** n0, n1 and the witness n2. */
export type Members = [BrokerNode, BrokerNode, BrokerNode]

/** Starts only the NameServer of the group broker-a. */
export async function prepareGroup(
  t: TestContext,
  options: Pick<ClusterOptions, 'conf' | 'keys' | 'namesrvConf'> = {},
): Promise<Cluster> {
  const dir = temporaryFolder('witness')
  const conf = { dLegerStopForwardMillis: 0, ...options.conf }
  const topology = 'witness'
  const group = await Cluster.prepare({ ...options, dir, topology, groupName: 'broker-a', conf })
  t.after(() => group.kill())
  for (const node of group.nodes) openPorts(node)
  return group
}

/** Gives a member an HTTP port and a gRPC port. */
function openPorts(node: BrokerNode): void {
  node.set({ httpPort: node.port + 2, grpcServerPort: node.port - 1 })
}

/** Starts the members that are down, and waits until all are ready. Returns the data members. */
export async function startGroup(
  group: Cluster,
): Promise<{ leader: BrokerNode; follower: BrokerNode }> {
  await group.startNodes()
  for (const node of group.nodes) await untilAnswers(node, '/readyz', /^200/)
  const shown = await untilShown(group, 'broker members', /leader +up/)
  // The third member can lead too, until it becomes a witness.
  const leader = group.nodes.find(({ name }) => new RegExp(`${name} +leader +up`).test(shown))
  ok(leader !== undefined, shown)
  return { leader, follower: group.nodes.find((node) => node !== leader)! }
}

export function get({ conf }: BrokerNode, path: string): Promise<Response> {
  return fetch(`http://127.0.0.1:${conf['httpPort']}${path}`)
}

export async function untilAnswers(node: BrokerNode, path: string, text: RegExp): Promise<void> {
  let answer = ''
  const isAnswered = async (): Promise<boolean> => {
    const response = await get(node, path)
    answer = `${response.status} ${await response.text()}`
    return text.test(answer)
  }
  const state = (): string => `last response: ${excerpt(answer)}\n${logTail(node)}`
  await until(`${path} of ${node.name} matches ${text}`, WAIT_MS, isAnswered, { state })
}

/** The first line of a response, and its Raft metrics. */
function excerpt(answer: string): string {
  const [first, ...rest] = answer.split('\n')
  return [first, ...rest.filter((line) => line.startsWith('apogee_raft_'))].join('\n')
}

/** The log is deleted with the folder of the test, so a failure quotes its end. */
function logTail({ name, outputFile }: BrokerNode): string {
  const lines = readFileSync(outputFile, 'utf8').trimEnd().split('\n').slice(-20)
  return [`the log of ${name} ends with:`, ...lines.map((line) => line.slice(0, 300))].join('\n')
}

export async function send({ address }: BrokerNode, body: string): Promise<void> {
  const { code, remark } = await sendWhole(address, TOPIC, body)
  equal(code, 0, remark)
}

export async function bodies({ address }: BrokerNode): Promise<string[]> {
  const client = await RawClient.connect(address)
  const queue = { group: 'billing', topic: TOPIC, queueId: 0 }
  const records = await readQueue(client, queue).finally(() => client.close())
  return records.map(({ body }) => String(body))
}

/** The address and credentials that commands use. A `Cluster` has both. */
export interface CommandTarget {
  readonly namesrvAddr: string
  readonly options: Pick<ClusterOptions, 'keys'>
}

export function runAt(target: CommandTarget, line: string): ReturnType<typeof runCli> {
  const { keys } = target.options
  const login = keys && { APOGEE_ACCESS_KEY: keys.accessKey, APOGEE_SECRET_KEY: keys.secretKey }
  return runCli(line.split(' '), { environment: { ...login, NAMESRV_ADDR: target.namesrvAddr } })
}

/** Returns the output of a command, including its errors. */
export async function run(group: Cluster, line: string): Promise<string> {
  const { err, out } = await runAt(group, line)
  return out + err
}

export async function untilShown(group: Cluster, line: string, text: RegExp): Promise<string> {
  let shown = ''
  const isShown = async (): Promise<boolean> => {
    shown = await run(group, line)
    return text.test(shown)
  }
  await until(`${line} shows ${text}`, WAIT_MS, isShown, { pollMs: 250, state: () => shown })
  return shown
}

export async function untilLeads(group: Cluster, { name }: BrokerNode): Promise<void> {
  await untilShown(group, 'broker members', new RegExp(`${name} +leader`))
}

// A cluster with one queue, and the steps that its applications and its operator take.
import { deepEqual, equal } from 'node:assert/strict'
import { mkdirSync, renameSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import type { TestContext } from 'node:test'
import { DAMAGE_SUMMARY_KEY, type DamageSummary, RequestCode } from '@apogee/protocol'
import type { BrokerNode } from '../harness/broker-node.ts'
import { apogeeBin } from '../harness/builds.ts'
import { Cluster, type ClusterOptions } from '../harness/cluster.ts'
import type { Frame } from '../harness/frames.ts'
import { type CommandResult, runCommand, temporaryFolder } from '../harness/processes.ts'
import { codes, createGroup, type Fields, RawClient } from '../harness/raw-client.ts'
import { FOUND, pullFields } from '../harness/read-queue.ts'
import { parseRecords } from '../harness/records.ts'
import type { BrokerConf } from '../harness/target.ts'
import { until } from '../harness/until.ts'
import { filesIn } from './real-member.ts'
import { Target } from './target.ts'

export const TOPIC = 'orders'
export const GROUP = 'billing'
export const WAIT_MS = 60_000

/** Each attempt to run a command starts a process. */
export const COMMAND_POLL_MS = 1000
/** 25 messages fill a log file. */
const BODY_BYTES = 40_000
const SETTINGS: BrokerConf = {
  mappedFileSizeCommitLog: 1 << 20,
  mappedFileSizeConsumeQueue: 20_000,
  maxMessageSize: 100_000,
  maxHashSlotNum: 1000,
  maxIndexNum: 4000,
}
const QUEUE = { topic: TOPIC, queueId: 0 }

/** Returns `prefix-0`, `prefix-1` and so on. A label is the start of a message's body, and its key. */
export function labels(prefix: string, count: number): string[] {
  return Array.from({ length: count }, (_, index) => `${prefix}-${index}`)
}

export class Site {
  readonly cluster: Cluster

  private constructor(cluster: Cluster) {
    this.cluster = cluster
  }

  /** Starts only the NameServer. */
  static async prepare(
    t: TestContext,
    topology: ClusterOptions['topology'],
    conf: BrokerConf = {},
  ): Promise<Site> {
    const dir = temporaryFolder('integrity-site')
    const options = { dir, topology, groupName: 'broker-a', conf: { ...SETTINGS, ...conf } }
    const cluster = await Cluster.prepare(options)
    t.after(() => cluster.kill())
    return new Site(cluster)
  }

  /** Starts all servers, and creates the topic and the group. */
  static async start(...options: Parameters<typeof Site.prepare>): Promise<Site> {
    const site = await Site.prepare(...options)
    await site.start()
    await site.cluster.createTopic(TOPIC, 1)
    await createGroup((await site.master()).address, GROUP)
    return site
  }

  /** Starts another site with one standby. */
  async addStandby(t: TestContext): Promise<Site> {
    const other = await Site.prepare(t, 'masters', { standbyOf: this.cluster.namesrvAddr })
    await other.cluster.startNodes()
    return other
  }

  async start(): Promise<void> {
    await this.cluster.startNodes()
    await this.cluster.waitUntilInSync()
  }

  /** Stops slaves and followers first. A Raft leader then has no successor, and does not wait for clients to move. */
  async stop(): Promise<void> {
    const master = await this.master()
    await Promise.all(this.cluster.nodes.filter((one) => one !== master).map((one) => one.stop()))
    await master.stop()
  }

  async master(): Promise<BrokerNode> {
    const { cluster } = this
    return cluster.options.topology === 'raft' ? await cluster.leader() : cluster.master
  }

  /** Resolves to the queue offsets. Retries rejected sends, which occur after a start or a switch. */
  async send(sent: readonly string[], topic: string = TOPIC): Promise<number[]> {
    const offsets: number[] = []
    for (const label of sent) {
      let offset: number | null = null
      await until(`${label} is accepted`, WAIT_MS, async () => {
        offset = await trySend(await this.master(), label, topic)
        return offset !== null
      })
      offsets.push(offset!)
    }
    return offsets
  }

  /** Waits until the master serves exactly these messages, in any order. */
  async untilServed(expected: readonly string[]): Promise<void> {
    await eventually(() => this.assertServed(expected))
  }

  /** Runs `apogee WORDS` with this site's NameServer. */
  run(...words: string[]): Promise<CommandResult> {
    return apogee(...words, '-n', this.cluster.namesrvAddr)
  }

  /** Runs the command with `--yes`, and retries until it succeeds. */
  async command(...words: string[]): Promise<void> {
    await eventually(async () => {
      const { code, stderr, stdout } = await this.run(...words, '--yes')
      equal(code, 0, `apogee ${words.join(' ')}: ${stdout}${stderr}`)
    }, COMMAND_POLL_MS)
  }

  async untilDoctorReports(problem: RegExp): Promise<void> {
    await eventually(async () => {
      const { code, stdout } = await this.run('doctor', '-o', 'json')
      equal(code === 1 && problem.test(stdout), true, `doctor exits with ${code}: ${stdout}`)
    }, COMMAND_POLL_MS)
  }

  async assertServed(expected: readonly string[]): Promise<void> {
    const found = await served(await this.master())
    const missing = expected.filter((label) => !found.includes(label))
    const text = `${found.length} messages are served instead of ${expected.length}; missing: ${missing.join()}`
    deepEqual(found.toSorted(), expected.toSorted(), text)
  }
}

export function apogee(...words: string[]): Promise<CommandResult> {
  return runCommand({ command: process.execPath, args: [apogeeBin, ...words], timeoutMs: 150_000 })
}

/** Repeats the assertions until they hold. */
export async function eventually(
  assertions: () => Promise<void> | void,
  pollMs = 100,
  waitMs: number = WAIT_MS,
): Promise<void> {
  await until(
    'the expected state',
    waitMs,
    async () => {
      await assertions()
      return true
    },
    { pollMs },
  )
}

export async function request(
  { address }: { address: string },
  code: number,
  fields: Fields,
  body?: Buffer,
): Promise<Frame> {
  const client = await RawClient.connect(address)
  return await client.request(code, fields, body).finally(() => client.close())
}

/** Resolves to the queue offset; null if the broker rejects the message. */
export async function trySend(
  node: BrokerNode,
  label: string,
  topic: string = TOPIC,
): Promise<number | null> {
  const properties = `KEYS\u0001${label}\u0002UNIQ_KEY\u0001${label}\u0002`
  const header = { a: 'producer', b: topic, c: 'TBW102', d: 1, e: 0, f: 0, g: Date.now(), h: 0 }
  const body = Buffer.from(label.padEnd(BODY_BYTES))
  const { code, fields } = await request(
    node,
    codes.sendMessageV2,
    { ...header, i: properties },
    body,
  )
  return code === 0 ? Number(fields['queueOffset']) : null
}

/** Pulls like a consumer, following the broker's `nextBeginOffset`, until the offset stops changing. */
async function pullFrom(
  node: BrokerNode,
  queue: Parameters<typeof pullFields>[0],
  from: number,
): Promise<{ received: string[]; end: number }> {
  const received: string[] = []
  let end = from
  // Allow one pull without progress, because an offset reset can point to the requested offset.
  for (let idle = 0; idle < 2; ) {
    const { body, code, fields } = await request(node, codes.pullMessage, pullFields(queue, end))
    for (const record of code === FOUND ? parseRecords(body) : [])
      received.push(record.body.toString().trimEnd())
    const next = Number(fields['nextBeginOffset'] ?? end)
    idle = next === end ? idle + 1 : 0
    end = next
  }
  return { received, end }
}

export async function served(node: BrokerNode, topic: string = TOPIC): Promise<string[]> {
  return (await pullFrom(node, { topic, queueId: 0, group: 'TOOLS_CONSUMER' }, 0)).received
}

/** Reads from the group's offset to the end of the queue, and commits. */
export async function consume(node: BrokerNode): Promise<string[]> {
  const from = Math.max(0, await committed(node))
  const { end, received } = await pullFrom(node, { ...QUEUE, group: GROUP }, from)
  if (end !== from) await commit(node, end)
  return received
}

export async function commit(
  node: BrokerNode,
  commitOffset: number,
  group: string = GROUP,
): Promise<void> {
  const fields = { ...QUEUE, consumerGroup: group, commitOffset }
  equal((await request(node, codes.updateConsumerOffset, fields)).code, 0)
}

/** Resolves to −1 if the group has no offset. */
export async function committed(node: BrokerNode, group: string = GROUP): Promise<number> {
  const header = { ...QUEUE, consumerGroup: group, setZeroIfNotFound: false }
  return Number((await request(node, codes.queryConsumerOffset, header)).fields['offset'] ?? -1)
}

export async function deleteTopic(node: BrokerNode, topic: string = TOPIC): Promise<void> {
  equal((await request(node, RequestCode.DELETE_TOPIC_IN_BROKER, { topic })).code, 0)
}

export async function findings(
  node: BrokerNode,
): Promise<Pick<DamageSummary, 'repaired' | 'unrepaired'>> {
  const { body } = await request(node, RequestCode.GET_BROKER_RUNTIME_INFO, {})
  const { table } = JSON.parse(body.toString()) as { table: Record<string, string> }
  const { repaired = [], unrepaired = [] } = JSON.parse(
    table[DAMAGE_SUMMARY_KEY] ?? '{}',
  ) as Partial<DamageSummary>
  return { repaired, unrepaired }
}

/** Returns those of the messages that are in the broker's commit log files. */
export function stored({ logDir }: BrokerNode, sent: readonly string[]): string[] {
  const files = filesIn(logDir)
  const log = Buffer.concat(files.list().map((path) => files.read(path)))
  return sent.filter((label) => log.includes(`${label}  `))
}

export function remove({ storeDir }: BrokerNode, ...entries: string[]): void {
  for (const entry of entries) rmSync(join(storeDir, entry), { recursive: true, force: true })
}

/** Leaves an empty mount point in place of the commit log. Returns a function that mounts the volume again. */
export function unmountLog({ dir, logDir }: BrokerNode): () => void {
  const volume = join(dir, 'log-volume')
  renameSync(logDir, volume)
  mkdirSync(logDir)
  return () => {
    rmSync(logDir, { recursive: true })
    renameSync(volume, logDir)
  }
}

/** Flips a bit in the magic number of each message's record. */
export function damage({ storeDir }: BrokerNode, ...damaged: string[]): void {
  const target = new Target(filesIn(storeDir), new Map())
  for (const label of damaged) {
    const { path, position } = target.record(`${label}  `)
    target.flip(path, position + 4)
  }
}

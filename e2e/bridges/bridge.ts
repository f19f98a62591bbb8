// Replicates between a master of one product and a slave of the other one; both are of one product when the suite
// itself is checked. The master is under load. Each acknowledged message is recorded with its position, and compared
// with what a reader finds on the slave.
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { Prng } from '@apogee/base'
import { startApacheNamesrv } from '../harness/apache.ts'
import { startApogeeNamesrv } from '../harness/apogee.ts'
import { BrokerNode } from '../harness/broker-node.ts'
import { freePorts, type RunningProcess } from '../harness/processes.ts'
import { codes, createTopic, type Fields, RawClient, waitForRoute } from '../harness/raw-client.ts'
import type { BrokerConf, TargetKind } from '../harness/target.ts'
import { until } from '../harness/until.ts'
import { History, type Problem } from '../kill/history.ts'
import { Load, type LoadCounts, queues, readAll, topic } from '../kill/load.ts'

const BROKER = 'bridge-a'

interface BridgeOptions {
  dir: string
  namesrv: TargetKind
  master: TargetKind
  slave: TargetKind
  seed: number
  masterConf?: BrokerConf
  slaveConf?: BrokerConf
}

/**
 * The files are small, so that a short run fills several of them. The timeouts are short, so that a slave soon looks
 * for a lost master.
 */
const CONF: BrokerConf = {
  mappedFileSizeCommitLog: 4 << 20,
  mappedFileSizeConsumeQueue: 20 * 3000,
  registerNameServerPeriod: 10_000,
  autoCreateTopicEnable: false,
}
const FILL_BODY_BYTES = 4096
const FILL_BODY = Buffer.alloc(FILL_BODY_BYTES, 'f')
const ASIDE = 'BeforeTheSlave'
const ATTACH_MS = 60_000

function aside(waitStore: boolean): Fields {
  const properties = `UNIQ_KEY\u0001${'0'.repeat(32)}\u0002WAIT\u0001${waitStore}\u0002`
  const names = { a: 'fill', b: ASIDE, c: 'TBW102', d: 4, e: 0, f: 0, g: Date.now(), h: 0 }
  return { ...names, i: properties, j: 0, k: false, l: 0, m: false }
}

export async function startNamesrv(
  kind: TargetKind,
  dir: string,
  port: number,
): Promise<RunningProcess> {
  if (kind === 'apache') return await startApacheNamesrv(dir, port)
  return (await startApogeeNamesrv(dir, port)).running
}

export class Bridge {
  readonly namesrvAddr: string
  readonly master: BrokerNode
  readonly slave: BrokerNode
  readonly history: History = new History()
  readonly counts: LoadCounts = { acknowledged: 0, refused: 0, unanswered: 0, consumed: 0 }
  readonly refusals: Map<string, number> = new Map()
  private readonly namesrv: RunningProcess
  private readonly random: Prng
  private readonly positions = new Map<number, number>()
  private nextId = 0

  private constructor(
    namesrv: RunningProcess,
    namesrvAddr: string,
    nodes: readonly [BrokerNode, BrokerNode],
    seed: number,
  ) {
    this.namesrv = namesrv
    this.namesrvAddr = namesrvAddr
    this.master = nodes[0]
    this.slave = nodes[1]
    this.random = new Prng(seed)
  }

  /** Starts a NameServer and the master. The slave gets its ports and an empty store, but does not run yet. */
  static async start(options: BridgeOptions): Promise<Bridge> {
    const { dir } = options
    const port = await freePorts(1)
    const namesrv = await startNamesrv(options.namesrv, join(dir, 'namesrv'), port)
    const namesrvAddr = `127.0.0.1:${port}`
    const common = { brokerName: BROKER, namesrvAddr }
    const master = await BrokerNode.place({
      ...common,
      kind: options.master,
      dir: join(dir, 'master'),
      brokerId: 0,
      role: 'SYNC_MASTER',
      conf: { ...CONF, ...options.masterConf },
    })
    const slave = await BrokerNode.place({
      ...common,
      kind: options.slave,
      dir: join(dir, 'slave'),
      brokerId: 1,
      role: 'SLAVE',
      conf: { ...CONF, ...options.slaveConf },
    })
    const bridge = new Bridge(namesrv, namesrvAddr, [master, slave], options.seed)
    try {
      await master.start()
      await createTopic(master.address, topic, queues)
      await createTopic(master.address, ASIDE, 1)
      await waitForRoute(namesrvAddr, topic)
    } catch (error) {
      await bridge.end()
      throw error
    }
    return bridge
  }

  /** Sends messages to a topic of its own before the slave exists. They do not ask the broker to wait for a slave. */
  async fill(bytes: number): Promise<void> {
    const client = await RawClient.connect(this.master.address)
    try {
      for (let sent = 0; sent < bytes; sent += FILL_BODY_BYTES) {
        const answer = await client.request(codes.sendMessageV2, aside(false), FILL_BODY)
        if (answer.code !== 0) throw new Error(`fill: ${answer.code} ${answer.remark}`)
      }
    } finally {
      client.close()
    }
  }

  /**
   * Waits until the slave acknowledges what its master sends. Apache's slave needs up to ten seconds for this after it
   * has lost its connection.
   */
  async waitForSlave(): Promise<void> {
    await until('the slave acknowledges', ATTACH_MS, async () => {
      const client = await RawClient.connect(this.master.address)
      try {
        return (await client.request(codes.sendMessageV2, aside(true), FILL_BODY)).code === 0
      } finally {
        client.close()
      }
    })
  }

  /** Sends messages to the master for some time, and runs `event` in the middle, after the first acknowledgement. */
  async underLoad(ms: number, event: () => Promise<void> = async () => {}): Promise<LoadCounts> {
    const load = new Load(this.history, this.random, this.nextId, this.positions)
    await load.start(this.master.address)
    try {
      const state = (): string => JSON.stringify([...load.refusals])
      await until('an acknowledgement', ATTACH_MS, () => load.counts.acknowledged > 0, { state })
      await sleep(ms / 2)
      await event()
      await sleep(ms / 2)
    } finally {
      await load.stop()
    }
    this.nextId = load.nextId
    for (const name of ['acknowledged', 'refused', 'unanswered', 'consumed'] as const) {
      this.counts[name] += load.counts[name]
    }
    for (const [reason, count] of load.refusals) {
      this.refusals.set(reason, (this.refusals.get(reason) ?? 0) + count)
    }
    return load.counts
  }

  /** Compares everything that the master has acknowledged with the messages that a broker delivers. */
  async judge(address: string): Promise<Problem[]> {
    return this.history.judge(await readAll(address))
  }

  async end(): Promise<void> {
    await this.slave.kill()
    await this.master.kill()
    this.namesrv.kill()
    await this.namesrv.exited
  }
}

// Causes random faults in a cluster of three masters, each with a slave and synchronous double write. Each master has a
// raw load with consumers, whose history is compared with the messages on the master and on its slave. Producers and
// consumers of the real clients use all masters, and are judged by what was delivered. The seed decides the order of
// the faults, but not what the brokers are doing at that moment.

import { setTimeout as sleep } from 'node:timers/promises'
import { Prng } from '@apogee/base'
import { judgeWhenDelivered, unsureBodies } from '../client/group-judge.ts'
import { GroupMembers } from '../client/group-members.ts'
import type { BrokerNode } from '../harness/broker-node.ts'
import { rocketmqVersions } from '../harness/builds.ts'
import type { ClientProgram } from '../harness/client-program.ts'
import { Cluster } from '../harness/cluster.ts'
import { startJavaClient } from '../harness/java-client.ts'
import { startApogeeClient, startGoClient } from '../harness/other-clients.ts'
import { History, type Problem } from '../kill/history.ts'
import { Load, queues, readAll, topic } from '../kill/load.ts'
import { assertSameLogs } from './compare-logs.ts'

const MASTERS = 3
const USERS_TOPIC = 'UsersTopic'
const PAUSE_MS_MAX = 2500
const DOWN_MS_MAX = 2000
const CALM_MS_MAX = 2000
const DRAIN_MS = 60_000
/** The cases of `disturb`. A run has each of them, however long they take. */
const KINDS = [0, 1, 2, 3, 4, 5, 6, 7]

interface FaultRunOptions {
  seed: number
  seconds: number
  /** The load continues until each master has acknowledged this many messages. */
  acknowledgedMin: number
  /** Whether the clients for Java and Go take part. */
  others: boolean
  dir: string
  log: (line: string) => void
}

interface MasterReport {
  brokerName: string
  acknowledged: number
  /** Number of sends by answer, for answers other than SEND_OK: refusals, SLAVE_NOT_AVAILABLE and FLUSH_SLAVE_TIMEOUT. */
  answers: Map<string, number>
  unanswered: number
  consumed: number
  /** Number of messages on the master at the end. */
  messages: number
  equalBytes: number
}

interface FaultReport {
  problems: Problem[]
  faults: Map<string, number>
  masters: MasterReport[]
  users: { sent: number; failed: number; delivered: number; repeated: number }
}

/** The load of one master. It needs a new Load after each restart of the master, and keeps one history for all of them. */
class MasterLoad {
  readonly master: BrokerNode
  readonly history: History = new History()
  readonly report: MasterReport
  private readonly random: Prng
  private readonly positions = new Map<number, number>()
  private load: Load | null = null
  private nextId = 0

  constructor(master: BrokerNode, random: Prng) {
    this.master = master
    this.random = random
    this.report = {
      brokerName: master.brokerName,
      acknowledged: 0,
      answers: new Map(),
      unanswered: 0,
      consumed: 0,
      messages: 0,
      equalBytes: 0,
    }
  }

  async start(): Promise<void> {
    this.load = new Load(this.history, this.random, this.nextId, this.positions, LIGHT)
    await this.load.start(this.master.address)
  }

  async waitForTotal(count: number): Promise<void> {
    const load = this.load!
    await load.waitForMore(Math.max(0, count - this.report.acknowledged - load.counts.acknowledged))
  }

  async stop(): Promise<void> {
    const load = this.load
    if (load === null) return
    this.load = null
    await load.stop()
    this.nextId = load.nextId
    const { report } = this
    report.acknowledged += load.counts.acknowledged
    report.unanswered += load.counts.unanswered
    report.consumed += load.counts.consumed
    for (const [answer, count] of load.refusals) {
      report.answers.set(answer, (report.answers.get(answer) ?? 0) + count)
    }
  }
}

/** Six brokers and their clients share two cores. With a light load, the effects of the faults can be seen. */
const LIGHT = { connections: 2, inFlight: 4, bodyBytesMax: 1500 }

export class FaultRun {
  private readonly options: FaultRunOptions
  private readonly random: Prng
  private readonly faults = new Map<string, number>()
  private readonly programs: ClientProgram[] = []
  private cluster!: Cluster
  private loads: MasterLoad[] = []
  private kinds: number[] = []
  private members!: GroupMembers

  constructor(options: FaultRunOptions) {
    this.options = options
    this.random = new Prng(options.seed)
  }

  async run(): Promise<FaultReport> {
    const { dir } = this.options
    const conf = { slaveTimeout: 1000, flushDiskType: 'ASYNC_FLUSH' }
    this.cluster = await Cluster.start({ dir, topology: 'sync-replica', masters: MASTERS, conf })
    try {
      return await this.runOn(this.cluster)
    } finally {
      await this.members?.killAll()
      for (const program of this.programs) await program.kill()
      await this.cluster.kill()
    }
  }

  private async runOn(cluster: Cluster): Promise<FaultReport> {
    await cluster.createTopic(topic, queues)
    await cluster.createTopic(USERS_TOPIC, 4)
    await cluster.waitUntilInSync()
    this.loads = cluster.masters.map((master) => new MasterLoad(master, this.random))
    for (const load of this.loads) await load.start()
    const senders = await this.startUsers()
    const until = Date.now() + this.options.seconds * 1000
    for (let count = 0; count < KINDS.length || Date.now() < until; count++) {
      await this.disturb()
      await sleep(this.random.below(CALM_MS_MAX))
    }
    for (const load of this.loads) await load.waitForTotal(this.options.acknowledgedMin)
    for (const load of this.loads) await load.stop()
    const users = await this.judgeUsers(senders)
    await cluster.waitUntilInSync()
    const problems = [...users.problems]
    for (const load of this.loads) problems.push(...(await this.judge(load)))
    const masters = this.loads.map(({ report }) => report)
    return { problems, faults: this.faults, masters, users: users.counts }
  }

  private async startUsers(): Promise<ClientProgram[]> {
    const { dir, others } = this.options
    const namesrvAddr = this.cluster.namesrv.address
    const group = { namesrvAddr, topic: USERS_TOPIC, group: 'users', orderly: false, dir }
    this.members = new GroupMembers(group)
    await this.members.join('apogee')
    await this.members.join(others ? 'java' : 'apogee')
    const senders = [await startApogeeClient(namesrvAddr, dir, 'sender')]
    if (others) {
      const version = rocketmqVersions.current
      senders.push(await startJavaClient({ version, namesrvAddr, dir }))
      senders.push(await startGoClient(namesrvAddr, this.cluster.master.address, dir))
    }
    this.programs.push(...senders)
    await senders[0]!.run('start-sender', {
      name: 's',
      topic: USERS_TOPIC,
      everyMs: 5,
      prefix: 'ours',
    })
    return senders
  }

  private async judgeUsers(
    senders: readonly ClientProgram[],
  ): Promise<{ problems: Problem[]; counts: FaultReport['users'] }> {
    const { sent, failed } = await senders[0]!.run('stop-sender', { name: 's' })
    const acknowledged = sent.filter(({ status }) => status === 'SEND_OK')
    const unsure = unsureBodies(failed)
    for (const { body, status } of sent) if (status !== 'SEND_OK') unsure.add(body)
    for (const [index, sender] of senders.slice(1).entries()) {
      const more = await sender.run('send', {
        topic: USERS_TOPIC,
        count: 200,
        prefix: `other${index}`,
      })
      acknowledged.push(...more.sent.filter(({ status }) => status === 'SEND_OK'))
    }
    const { deliveries } = this.members
    const verdict = await judgeWhenDelivered(acknowledged, unsure, deliveries, DRAIN_MS)
    const { lost, made, repeated } = verdict
    const problems: Problem[] = [
      ...lost.map((body) => ({ kind: 'lost' as const, detail: `${body} was never delivered` })),
      ...made.map((body) => ({ kind: 'phantom' as const, detail: `${body} was never sent` })),
    ]
    const delivered = deliveries.length
    return { problems, counts: { sent: sent.length, failed: failed.length, delivered, repeated } }
  }

  private async judge({ history, master, report }: MasterLoad): Promise<Problem[]> {
    const [slave] = this.cluster.slavesOf(master)
    const onMaster = await readAll(master.address)
    const onSlave = await readAll(slave!.address)
    report.messages = onMaster.length
    report.equalBytes = assertSameLogs(master.storeDir, slave!.storeDir)
    const named = (where: string) => (problem: Problem) => ({
      ...problem,
      detail: `${master.brokerName}, ${where}: ${problem.detail}`,
    })
    return [
      ...history.judge(onMaster).map(named('on the master')),
      ...history.judge(onSlave).map(named('on the slave')),
    ]
  }

  private async disturb(): Promise<void> {
    const load = this.loads[this.random.below(MASTERS)]!
    const [slave] = this.cluster.slavesOf(load.master)
    const downMs = this.random.below(DOWN_MS_MAX)
    // Each kind of fault comes once before any comes again, so that a short run has all of them.
    if (this.kinds.length === 0) this.kinds = [...KINDS]
    const [kind] = this.kinds.splice(this.random.below(this.kinds.length), 1)
    switch (kind) {
      case 0:
      case 1:
        return await this.killMaster(load, downMs)
      case 2:
        return await this.restart('slave killed', slave!, () => slave!.kill(), downMs)
      case 3:
        return await this.pause('slave paused', slave!)
      case 4:
        return await this.pause('master paused', load.master)
      case 5:
        return await this.restart('slave stopped', slave!, () => slave!.stop(), downMs)
      case 6:
        return await this.killBoth(load, slave!, downMs)
      default:
        this.note('NameServer killed', '')
        await this.cluster.namesrv.kill()
        await sleep(downMs)
        return await this.cluster.namesrv.start()
    }
  }

  private async killMaster(load: MasterLoad, downMs: number): Promise<void> {
    this.note('master killed', load.master.name)
    await load.master.kill()
    await load.stop()
    await sleep(downMs)
    await load.master.start()
    await load.start()
  }

  private async killBoth(load: MasterLoad, slave: BrokerNode, downMs: number): Promise<void> {
    this.note('pair killed', load.master.brokerName)
    await Promise.all([load.master.kill(), slave.kill()])
    await load.stop()
    await sleep(downMs)
    await slave.start()
    await load.master.start()
    await load.start()
  }

  private async restart(
    what: string,
    node: BrokerNode,
    end: () => Promise<void>,
    downMs: number,
  ): Promise<void> {
    this.note(what, node.name)
    await end()
    await sleep(downMs)
    await node.start()
  }

  private async pause(what: string, node: BrokerNode): Promise<void> {
    this.note(what, node.name)
    node.suspend()
    await sleep(this.random.below(PAUSE_MS_MAX))
    node.resume()
  }

  private note(what: string, where: string): void {
    this.faults.set(what, (this.faults.get(what) ?? 0) + 1)
    this.options.log(`${what} ${where}`)
  }
}

/** Prints the faults, the messages of each master and its slave, and all problems. */
export function showReport(report: FaultReport, log: (line: string) => void): void {
  log(`faults: ${[...report.faults].map(([what, count]) => `${what} ${count}x`).join(', ')}`)
  for (const master of report.masters) {
    const { acknowledged, brokerName, consumed, equalBytes, messages, unanswered } = master
    log(
      `${brokerName}: ${acknowledged} SEND_OK, ${unanswered} unanswered, ${consumed} consumed, ${messages} on master and slave, ${equalBytes} bytes equal`,
    )
    for (const [answer, count] of master.answers) log(`${brokerName}: ${count} times ${answer}`)
  }
  const { delivered, failed, repeated, sent } = report.users
  log(`users: ${sent} sent, ${failed} failed, ${delivered} delivered, ${repeated} more than once`)
  for (const { detail, kind } of report.problems.slice(0, 20)) log(`${kind}: ${detail}`)
  log(report.problems.length === 0 ? 'nothing is missing' : `${report.problems.length} problems`)
}

// Runs two data members and a witness. A test can change the settings and the program of each between starts.
import { equal, match, ok } from 'node:assert/strict'
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import type { TestContext } from 'node:test'
import { runCli } from 'apogee/testing'
import { startApogeeNamesrv } from '../harness/apogee.ts'
import { apogeeBin } from '../harness/builds.ts'
import { freePorts, RunningProcess, temporaryFolder } from '../harness/processes.ts'
import { RawClient } from '../harness/raw-client.ts'
import { readQueue } from '../harness/read-queue.ts'
import { ServerProcess } from '../harness/server.ts'
import { type BrokerConf, commonBrokerConf, writeConf } from '../harness/target.ts'
import { until } from '../harness/until.ts'
import { sendWhole } from './one-send.ts'

export const TOPIC = 'orders'
export const WAIT_MS = 30_000

export class Member extends ServerProcess {
  conf: BrokerConf = {}
  command: string[] = [apogeeBin, 'broker']
  readonly id: string
  readonly dir: string
  readonly port: number
  readonly address: string
  readonly peerAddress: string
  readonly storeDir: string

  constructor(id: string, dir: string, port: number) {
    super()
    this.id = id
    this.dir = dir
    this.port = port
    this.address = `127.0.0.1:${port}`
    this.peerAddress = `127.0.0.1:${port + 1}`
    this.storeDir = join(dir, 'store')
  }

  set(conf: BrokerConf): void {
    this.conf = { ...this.conf, ...conf }
  }

  writeConf(): string {
    const { dir, port, storeDir } = this
    const ports = { bindAddress: '127.0.0.1', httpPort: port + 2, grpcServerPort: port - 1 }
    const brokerConf = { brokerName: 'broker-a', ...ports, ...this.conf }
    const conf = commonBrokerConf({ dir, brokerConf }, { namesrv: 0, broker: port }, storeDir)
    return writeConf(dir, 'broker.conf', conf)
  }

  get(path: string): Promise<Response> {
    return fetch(`http://127.0.0.1:${this.port + 2}${path}`)
  }

  async untilAnswers(path: string, text: RegExp): Promise<void> {
    await until(`${path} of ${this.id}`, WAIT_MS, async () => {
      const response = await this.get(path)
      match(`${response.status} ${await response.text()}`, text)
      return true
    })
  }

  async send(body: string): Promise<void> {
    const { code, remark } = await sendWhole(this.address, TOPIC, body)
    equal(code, 0, remark)
  }

  async bodies(): Promise<string[]> {
    const client = await RawClient.connect(this.address)
    const queue = { group: 'billing', topic: TOPIC, queueId: 0 }
    const records = await readQueue(client, queue).finally(() => client.close())
    return records.map(({ body }) => String(body))
  }

  async loseDisk(): Promise<void> {
    await this.kill()
    rmSync(this.storeDir, { recursive: true })
  }

  protected override async launch(): Promise<RunningProcess> {
    const args = [...this.command, '-c', this.writeConf()]
    const logFile = join(this.dir, 'broker.out')
    const running = new RunningProcess({ name: this.id, command: process.execPath, args, logFile })
    await running.waitForLine(/boot success/, 2 * WAIT_MS)
    return running
  }

  protected override async end(running: RunningProcess): Promise<void> {
    equal((await running.stop()).code, 0)
  }
}

export function peersOf(members: readonly Member[]): string {
  return members.map(({ id, peerAddress }) => `${id}-${peerAddress}`).join(';')
}

export class WitnessGroup {
  /** n0, n1 and the witness n2. */
  members!: [Member, Member, Member]
  /** Connection options for each command. */
  flags: string[] = []
  environment: Record<string, string> = {}
  readonly dir: string = temporaryFolder('witness')
  private conf: BrokerConf = {}
  private readonly t: TestContext

  private constructor(t: TestContext) {
    this.t = t
  }

  /** Starts only the NameServer. All servers get the `access` settings. */
  static async place(t: TestContext, access: BrokerConf = {}): Promise<WitnessGroup> {
    const group = new WitnessGroup(t)
    const { ports, running } = await startApogeeNamesrv(join(group.dir, 'namesrv'), 0, access)
    t.after(() => running.kill())
    const namesrvAddr = `127.0.0.1:${ports.namesrv}`
    group.conf = { ...access, namesrvAddr, enableDLegerCommitLog: true, dLegerStopForwardMillis: 0 }
    group.members = [await group.member('n0'), await group.member('n1'), await group.member('n2')]
    group.set({ dLegerPeers: peersOf(group.members), dLegerWitnesses: 'n2' })
    return group
  }

  async member(id: string): Promise<Member> {
    const member = new Member(id, join(this.dir, id), (await freePorts(5)) + 2)
    member.set({ ...this.conf, dLegerSelfId: id })
    this.t.after(() => member.kill())
    return member
  }

  set(conf: BrokerConf): void {
    for (const member of this.members) member.set(conf)
  }

  /** Starts the members that are down, and waits until all are ready. Returns the data members. */
  async start(): Promise<{ leader: Member; follower: Member }> {
    await Promise.all(this.members.map((member) => member.start()))
    for (const member of this.members) await member.untilAnswers('/readyz', /^200/)
    const shown = await this.untilShown('broker members', /leader +up/)
    // The third member can lead too, until it becomes a witness.
    const leader = this.members.find(({ id }) => new RegExp(`${id} +leader +up`).test(shown))
    ok(leader !== undefined, shown)
    return { leader, follower: this.members.find((member) => member !== leader)! }
  }

  /** Returns the output of a command, including its errors. */
  async run(line: string): Promise<string> {
    const environment = { ...this.environment, NAMESRV_ADDR: String(this.conf['namesrvAddr']) }
    const { err, out } = await runCli([...line.split(' '), ...this.flags], { environment })
    return out + err
  }

  async untilShown(line: string, text: RegExp): Promise<string> {
    let shown = ''
    const isShown = async (): Promise<boolean> => {
      shown = await this.run(line)
      return text.test(shown)
    }
    await until(`${line} shows ${text}`, WAIT_MS, isShown, { state: () => shown })
    return shown
  }

  async untilLeads({ id }: Member): Promise<void> {
    await this.untilShown('broker members', new RegExp(`${id} +leader`))
  }
}

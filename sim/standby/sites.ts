import { silentLogger } from '@apogee/base'
import { demand } from '@apogee/base/testing/breach'
import type { BrokerConfigValues } from '@apogee/broker'
import { NAMESRV_PORT, type ServerOptions, ServerWorld, signedClient } from '@apogee/broker/testing'
import { sleep } from '@apogee/env'
import { ApogeeRequestCode, type SiteStatus } from '@apogee/protocol'
import { type ClientRequest, RemotingClient, type Response } from '@apogee/remoting'
import { BrokerProcess } from '../broker-process.ts'
import { Trace } from '../trace.ts'

export const SITE_SHAPES = ['master', 'raft', 'pair', 'witness'] as const
export type SiteShape = (typeof SITE_SHAPES)[number]
type Values = Partial<BrokerConfigValues>

const ONE_WAY_MS = 40
const WAIT_MS = 90_000
const VALUES: Values = {
  mappedFileSizeCommitLog: 1 << 20,
  flushDiskType: 'SYNC_FLUSH',
  haAllowedPeers: '10.0.0.0/8',
}

export function statusOf(process: BrokerProcess): SiteStatus | null {
  return process.isUp ? process.broker!.services!.site.status() : null
}

export class SimSite {
  readonly name: string
  readonly nameServer: string
  readonly processes: BrokerProcess[] = []

  constructor(name: string, nameServer: string) {
    this.name = name
    this.nameServer = nameServer
  }

  get hosts(): string[] {
    return [this.nameServer, ...this.processes.map(({ address }) => address)]
  }

  /** The processes without a witness. */
  get brokers(): BrokerProcess[] {
    return this.processes.filter(
      ({ values }) => (values.dLegerWitnesses ?? null) !== values.dLegerSelfId,
    )
  }

  get master(): BrokerProcess | undefined {
    return this.brokers.find((one) => {
      const services = one.isUp ? one.broker!.services! : null
      return (
        services?.site.source.isMaster &&
        !services.site.writes.isStopped &&
        services.outer.registeredCount > 0
      )
    })
  }

  get isFollowing(): boolean {
    const isPromotable = this.brokers.some((one) => statusOf(one)?.canBePromoted)
    return isPromotable && this.brokers.every((one) => statusOf(one)?.source)
  }
}

/** Two sites with a round trip of 80 ms. `b` starts as the standby of `a`. */
export class Sites extends ServerWorld {
  readonly trace: Trace = new Trace(() => this.world.clock.monotonicMs())
  readonly a: SimSite = new SimSite('a', '10.1.1.1')
  readonly b: SimSite = new SimSite('b', '10.2.1.1')
  private readonly client: RemotingClient

  constructor(seed: number, shapes: readonly [SiteShape, SiteShape], options: ServerOptions = {}) {
    super(seed, { ...options, values: { ...VALUES, ...options.values } })
    const { network } = this.world
    const standbyOf = `${this.a.nameServer}:${NAMESRV_PORT}`
    for (const values of settingsOf(shapes[0], this.a)) this.add(this.a, values)
    for (const values of settingsOf(shapes[1], this.b)) this.add(this.b, { ...values, standbyOf })
    for (const left of this.a.hosts) {
      for (const right of this.b.hosts) {
        network.delay(left, right, ONE_WAY_MS)
        network.delay(right, left, ONE_WAY_MS)
      }
    }
    this.client = options.values?.authenticationEnabled
      ? signedClient(this, '10.9.0.1', 'admin')
      : new RemotingClient({}, { env: this.world.host('10.9.0.1').boot(), log: silentLogger })
  }

  add(site: SimSite, values: Values): BrokerProcess {
    const index = site.processes.length
    const node = this.node(hostOf(site, index), {
      namesrvAddr: `${site.nameServer}:${NAMESRV_PORT}`,
      ...values,
    })
    const deps = { clock: this.world.clock, isDamagedByCuts: false, trace: this.trace }
    site.processes.push(new BrokerProcess(`${site.name}${index}`, node, deps))
    return site.processes[index]!
  }

  async start(): Promise<void> {
    for (const site of [this.a, this.b]) {
      await this.bootNameServer(site.nameServer)
      for (const one of site.processes) one.start()
    }
  }

  /** Resolves to null without a response. */
  async ask(address: string, request: ClientRequest, timeoutMs = 3000): Promise<Response | null> {
    const response = await this.client.invoke(address, request, timeoutMs).catch(() => null)
    // A machine that has lost power has not closed its connections.
    if (response === null) this.client.peek(address)?.abort('silent')
    return response
  }

  sleep(ms: number): Promise<void> {
    return sleep(this.world.clock, ms)
  }

  async waitUntil(what: string, check: () => unknown): Promise<void> {
    const endMs = this.world.clock.monotonicMs() + WAIT_MS
    while (!(await check())) {
      const problems = [...this.a.brokers, ...this.b.brokers].map(
        (one) => statusOf(one)?.problem?.code,
      )
      demand(this.world.clock.monotonicMs() < endMs, `stuck: expected that ${what}`, problems)
      await this.sleep(50)
    }
  }

  /** Sends one SWITCH_SITE, and resolves to the remark of a refusal or to `switched`. */
  async promote({ name, node }: BrokerProcess, acceptLoss: boolean): Promise<string> {
    const fields = new Map([['acceptLoss', String(acceptLoss)]])
    const response = await this.ask(
      node.address,
      { code: ApogeeRequestCode.SWITCH_SITE, fields },
      25_000,
    )
    const outcome = response?.code === 0 ? 'switched' : (response?.remark ?? 'no response')
    this.trace.add('operator', `${name} ${outcome}`)
    return outcome
  }

  /** Repeats the operator's command until the site has a master. */
  async switchTo(site: SimSite, acceptLoss: boolean): Promise<void> {
    await this.waitUntil(`${site.name} becomes the primary`, async () => {
      if (site.brokers.some((one) => statusOf(one)?.role === 'primary')) return site.master
      const candidates = site.brokers.filter((one) => statusOf(one)?.canBePromoted)
      const [best] = candidates.sort((x, y) => statusOf(y)!.logEnd - statusOf(x)!.logEnd)
      if (best !== undefined) await this.promote(best, acceptLoss)
      await this.sleep(200)
      return false
    })
  }
}

function hostOf({ nameServer }: SimSite, index: number): string {
  return nameServer.replace(/1\.1$/, `0.${index + 1}`)
}

function settingsOf(shape: SiteShape, site: SimSite): Values[] {
  if (shape === 'master') return [{}]
  if (shape === 'pair') return [{ brokerRole: 'SYNC_MASTER' }, { brokerRole: 'SLAVE', brokerId: 1 }]
  const ids = ['n0', 'n1', 'n2']
  const dLegerPeers = ids.map((id, index) => `${id}-${hostOf(site, index)}:40911`).join(';')
  const witness = shape === 'witness' ? { dLegerWitnesses: 'n2' } : {}
  return ids.map((dLegerSelfId) => ({
    enableDLegerCommitLog: true,
    dLegerPeers,
    dLegerSelfId,
    ...witness,
  }))
}

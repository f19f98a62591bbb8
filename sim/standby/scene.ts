// Two sites with an operator, for scripted tests.
import { equal } from 'node:assert/strict'
import { test } from 'node:test'
import { Admin } from '@apogee/admin'
import type { BrokerConfigValues, BrokerServices } from '@apogee/broker'
import { type ServerOptions, sendRequest, topicRequest } from '@apogee/broker/testing'
import type { Env } from '@apogee/env'
import type { Response } from '@apogee/remoting'
import type { BrokerProcess } from '../broker-process.ts'
import { breachOf } from '../outcome.ts'
import { type SimSite, type SiteShape, Sites, statusOf } from './sites.ts'

export const servicesOf = ({ broker }: BrokerProcess): BrokerServices => broker!.services!
export const countAt = (one: BrokerProcess): number =>
  one.isUp ? servicesOf(one).store.maxOffset('orders', 0) : -1

export class Scene extends Sites {
  private operator: Env | null = null

  get standby(): BrokerProcess {
    return this.b.processes[0]!
  }

  async ready(): Promise<BrokerProcess> {
    await this.start()
    await this.waitUntil('the standby follows', () => this.a.master && this.b.isFollowing)
    await this.ask(this.a.master!.node.address, topicRequest('orders', 1))
    await this.send(this.a.master!, 'first')
    await this.sleep(2000)
    return this.a.master!
  }

  async send({ node }: BrokerProcess, body = 'x'): Promise<number | undefined> {
    return (await this.ask(node.address, sendRequest({}, body)))?.code
  }

  async call(
    address: string,
    code: number,
    fields: Record<string, string> = {},
    body = '',
  ): Promise<Response> {
    return (await this.ask(
      address,
      { code, fields: new Map(Object.entries(fields)), body: Buffer.from(body) },
      20_000,
    ))!
  }

  /** Returns an admin client on a host that can reach both sites. */
  admin({ nameServer }: SimSite): Admin {
    this.operator ??= this.world.host('10.9.1.1').boot()
    return Admin.connect({ namesrvAddrs: [`${nameServer}:9876`] }, this.operator)
  }

  /** Waits until the standby and the master report exactly these not-ready codes. No codes means that it is ready. */
  notReady(...codes: string[]): Promise<void> {
    const agrees = (one: BrokerProcess | undefined): boolean =>
      one !== undefined &&
      statusOf(one)
        ?.notReady?.map(({ code }) => code)
        .join() === codes.join()
    return this.waitUntil(
      `the reasons are [${codes.join()}]`,
      () => agrees(this.standby) && agrees(this.a.master),
    )
  }

  async restart(one: BrokerProcess, values: Partial<BrokerConfigValues> = {}): Promise<void> {
    one.hold('kill')
    Object.assign(one.values, values)
    one.release()
    await this.waitUntil(`${one.name} is up`, () => one.isUp)
  }

  cut(): void {
    this.world.network.partition(this.a.hosts, this.b.hosts)
  }

  problem(one: BrokerProcess, code: string): Promise<void> {
    return this.waitUntil(code, () => statusOf(one)?.problem?.code === code)
  }

  /** Starts a planned switch, and kills the standby once the primary has stopped its writes. */
  async interruptSwitch(): Promise<void> {
    const master = this.a.master!
    void this.promote(this.standby, false)
    await this.problem(master, 'STANDBY_SWITCH_PENDING')
    this.standby.hold('kill')
    await this.sleep(500)
  }
}

export function scenario(
  title: string,
  shape: SiteShape | readonly [primary: SiteShape, standby: SiteShape],
  play: (scene: Scene) => Promise<void>,
  options?: ServerOptions,
): void {
  const shapes = typeof shape === 'string' ? ([shape, 'master'] as const) : shape
  test(`${title} (${String(shape)})`, async () => {
    const scene = new Scene(1, shapes, options)
    equal(await breachOf(scene, play(scene)), null)
  })
}

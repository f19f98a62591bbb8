// Switches between two sites under traffic, with faults at each step of a switch.
import { demand } from '@apogee/base/testing/breach'
import { topicRequest } from '@apogee/broker/testing'
import { readWhole } from '@apogee/store'
import type { BrokerProcess } from '../broker-process.ts'
import { breachOf, countKinds, type Outcome } from '../outcome.ts'
import { Applications } from './applications.ts'
import type { Fault, Plan, Step } from './plan.ts'
import { type SimSite, Sites } from './sites.ts'

export async function runPlan(plan: Plan, onLine?: (line: string) => void): Promise<Outcome> {
  const sites = new Sites(plan.seed, plan.shapes)
  sites.trace.onLine = onLine ?? null
  const run = new Run(sites)
  const breach = await breachOf(sites, run.play(plan.steps))
  const counts = { ...countKinds(run.events), deliveries: run.applications.acknowledged.length }
  return { breach, hash: sites.trace.digest(), counts }
}

/** Returns the text of the log ranges that a broker has saved permanently. */
export function savedText({ host: { disk } }: BrokerProcess): string {
  const paths = disk.list('/store/diverged').filter((name) => name.endsWith('-kept.log'))
  return paths
    .map((name) =>
      readWhole(disk, `/store/diverged/${name}`, { readOnly: true })!.toString('latin1'),
    )
    .join('')
}

class Run {
  readonly applications: Applications
  readonly events: string[] = []
  private readonly sites: Sites
  private armed: readonly Fault[] = []
  private readonly running: Promise<void>[] = []
  private partitions = 0

  constructor(sites: Sites) {
    this.sites = sites
    this.applications = new Applications(sites)
  }

  async play(steps: readonly Step[]): Promise<void> {
    const { applications, sites } = this
    await sites.start()
    await sites.waitUntil('the standby follows', () => sites.a.master && sites.b.isFollowing)
    await sites.ask(sites.a.master!.node.address, topicRequest('orders', 1))
    await Promise.race([applications.run(), this.playSteps(steps)])
  }

  private async playSteps(steps: readonly Step[]): Promise<void> {
    const { applications, sites } = this
    for (const step of steps) {
      await sites.sleep(1500)
      await this.playStep(step)
    }
    applications.isSending = false
    for (let wait = 0; wait < 60 && applications.missing.length > 0; wait++) await sites.sleep(500)
    demand(
      applications.missing.length === 0,
      'lost: acknowledged, but not received',
      applications.missing,
    )
  }

  private async playStep({ faults, kind }: Step): Promise<void> {
    const { applications, sites } = this
    const old = applications.primary
    const next = old === sites.a ? sites.b : sites.a
    const { master } = old
    const startedMs = sites.world.clock.monotonicMs()
    const trigger = (event: unknown): void => {
      const due = this.armed.filter((fault) => fault.trigger === event || kind === 'no switch')
      this.armed = this.armed.filter((fault) => !due.includes(fault))
      for (const fault of due) {
        const { processes } = fault.target === 'new' ? next : old
        const any = processes[fault.index % processes.length]!
        this.running.push(this.inject(fault, fault.target === 'master' ? (master ?? any) : any))
      }
      demand(event !== 'standby_reseed', 'reseed: a broker needed a full copy')
    }
    sites.trace.add('step', `${kind} from ${old.name}`)
    this.events.push(kind)
    this.armed = faults
    sites.trace.onLog = (fields) => trigger(Reflect.get(fields, 'event'))
    trigger('command')
    if (kind === 'no switch') return await this.recover(old, next)
    const revive = kind === 'planned' ? null : await this.lose(old, kind === 'disaster')
    await sites.switchTo(next, revive !== null)
    const { forkAt } = next.master!.broker!.services!.siteFile.state
    // The consumers are late, so that new messages reuse the offsets that they have read at the old site.
    await sites.sleep(1500)
    applications.primary = next
    revive?.()
    await this.recover(next, old)
    if (revive === null) this.checkOneWriter(old, startedMs)
    else this.excuseTail(old, forkAt)
  }

  private async lose(site: SimSite, losesPower: boolean): Promise<() => void> {
    const heal = this.partition()
    await this.sites.sleep(800)
    const down = losesPower ? site.processes : []
    for (const one of down) one.hold('power-cut')
    return () => {
      heal()
      for (const one of down) one.release()
    }
  }

  private async recover(primary: SimSite, standby: SimSite): Promise<void> {
    const { applications, sites } = this
    await sites.waitUntil(`${standby.name} follows`, () => standby.isFollowing)
    this.armed = []
    await Promise.all(this.running.splice(0))
    const count = applications.acknowledged.length
    await sites.waitUntil('a send is acknowledged', () => applications.acknowledged.length > count)
    const { logOffset } = applications.acknowledged.at(-1)!
    const hasIt = (one: BrokerProcess): boolean =>
      one.isUp && one.broker!.services!.store.commitLog.confirmed > logOffset
    const all = [...primary.brokers, ...standby.brokers]
    await sites.waitUntil(
      'every broker has it',
      () => primary.master && standby.isFollowing && all.every(hasIt),
    )
  }

  private checkOneWriter(old: SimSite, startedMs: number): void {
    const { acknowledged } = this.applications
    const first = acknowledged.find(({ sentMs, site }) => site !== old && sentMs >= startedMs)!
    const late = acknowledged.find(
      ({ sentMs, site }) => site === old && sentMs > first.acknowledgedMs,
    )
    demand(
      late === undefined,
      'two writers: the old site acknowledged after the new one',
      late?.body,
      first.body,
    )
  }

  /** Only messages beyond the reported end may be missing, and the old site must have saved each of them. */
  private excuseTail(old: SimSite, forkAt: number): void {
    const { applications } = this
    const tail = applications.acknowledged.filter(
      ({ logOffset, site }) => site === old && logOffset >= forkAt,
    )
    const saved = old.brokers.map(savedText).join('')
    for (const { body } of tail)
      demand(saved.includes(body), 'unsaved: an unreplicated message is gone', body)
    if (tail.length > 0) this.events.push('saved tail')
    applications.acknowledged = applications.acknowledged.filter((one) => !tail.includes(one))
  }

  private partition(): () => void {
    const { a, b, world } = this.sites
    this.partitions++
    world.network.partition(a.hosts, b.hosts)
    return () => {
      if (--this.partitions === 0) world.network.heal()
    }
  }

  private async inject(
    { afterMs, forMs, kind, trigger }: Fault,
    target: BrokerProcess,
  ): Promise<void> {
    const { sites } = this
    await sites.sleep(afterMs)
    if (kind === 'pause' && !target.host.isRunning) return
    sites.trace.add('fault', `${kind} ${target.name} for ${forMs}`)
    this.events.push(kind, `at ${trigger}`)
    let end = (): void => target.release()
    if (kind === 'partition') end = this.partition()
    else if (kind === 'pause') end = target.pause()
    else target.hold(kind)
    await sites.sleep(forMs)
    end()
  }
}

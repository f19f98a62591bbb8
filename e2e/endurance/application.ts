// An application with its own user, topic, group, filter, producer and consumer.
import { keysOf } from '../access/operator.ts'
import { bodyArguments, digestOf } from '../combinations/bodies.ts'
import type { ClientProgram, CommandArguments } from '../harness/client-program.ts'
import { PATIENCE_MS } from './activities.ts'
import type { Drivers } from './drivers.ts'
import { type Kind, LITE_TOPIC, type Profile } from './profiles.ts'
import {
  createResources,
  deleteResources,
  ignoreNotFound,
  RETRIES_MAX,
  RETRY_MS,
} from './resources.ts'
import type { Site } from './site.ts'

const POLL_MS = 2000

export class Application {
  private readonly site: Site
  private readonly driver: ClientProgram
  private readonly profile: Profile
  private readonly name: string
  private serial = 0

  constructor(site: Site, drivers: Drivers, profile: Profile, suffix: string) {
    this.site = site
    this.driver = drivers[profile.client]
    this.profile = profile
    this.name = [site.name, profile.client, profile.consumer, profile.topicType, suffix].join('-')
  }

  async start(filter: 'TAG' | 'SQL92'): Promise<void> {
    const { name, profile, site } = this
    const { client, consumer } = profile
    await createResources(site, name, profile)
    await site.activities.retry(`${client} start ${consumer} consumer`, () =>
      this.run('subscribe', {
        instance: `${name}-${++this.serial}`,
        consumer,
        from: 'first',
        type: filter,
        expression: filter === 'TAG' ? name : `application = '${name}'`,
        lite: LITE_TOPIC,
        retriesMax: RETRIES_MAX,
        retryMs: RETRY_MS,
      }),
    )
    if (client === 'grpc')
      await site.activities.retry('grpc start producer', () =>
        this.run('start-publisher', { topics: name }),
      )
  }

  /** Sends new messages of this kind until a send is acknowledged. */
  async send(kind: Kind): Promise<void> {
    const { activities, ledger } = this.site
    await activities.retry(`${this.profile.client} send`, async () => {
      const { count = 1, delayMs } = kind
      const names = Array.from({ length: count }, () => `${this.name}-${++this.serial}`)
      const messages = Object.fromEntries(
        names.flatMap((name, index) => this.begin(kind, name, index)),
      )
      const timer = delayMs === undefined ? {} : { deliverAtMs: Date.now() + delayMs }
      try {
        await this.run('publish', { count, ...messages, ...timer, ...kind.args })
      } catch (error) {
        for (const name of names) ledger.abandon(name)
        throw error
      }
      for (const name of names) ledger.acknowledge(name)
    })
  }

  /** Looks up dead letters, and gives up on overdue messages. Returns whether any message was pending. */
  async reconcile(): Promise<boolean> {
    const { activities, admin, ledger, schedule } = this.site
    const pending = ledger.pending().filter(({ group }) => group === this.name)
    for (const { deliveries, fate, kind, name, sentMs } of pending) {
      if (Date.now() - sentMs > PATIENCE_MS) {
        schedule.print(`${name} (${kind}) is overdue after ${deliveries} deliveries`)
        ledger.abandon(name)
      } else if (fate === 'dead-lettered' && deliveries > 0) {
        await activities.attempt('query by key', async () => {
          const found = await admin.messages.byKey(`%DLQ%${this.name}`, name).catch(ignoreNotFound)
          if (found !== null && found.results.length > 0) ledger.finish(name)
        })
      }
    }
    return pending.length > 0
  }

  /** Waits for the pending messages, stops the clients, and deletes everything. */
  async finish(): Promise<void> {
    const { activities, schedule } = this.site
    const { client } = this.profile
    while (await this.reconcile()) await schedule.pause(POLL_MS)
    await Promise.all([
      activities.attempt(`${client} stop consumer`, () => this.run('unsubscribe')),
      activities.attempt(`${client} stop producer`, () => this.run('stop-publisher')),
    ])
    await deleteResources(this.site, this.name)
  }

  /** Enters a message in the ledger, and returns its arguments for `publish`. */
  private begin(kind: Kind, name: string, index: number): [string, CommandArguments[string]][] {
    const { bodyBytes, fate = 'consumed' } = kind
    const body = bodyBytes ?? name
    const activity = `${this.profile.client} message: ${kind.name}`
    this.site.activities.count(activity, 0)
    this.site.ledger.begin({
      name,
      group: this.name,
      kind: activity,
      fate,
      digest: digestOf(body),
      sentMs: Date.now(),
    })
    const fields = {
      ...bodyArguments(body),
      tag: this.name,
      keys: name,
      'property.name': name,
      'property.application': this.name,
      'property.outcome': fate === 'withdrawn' ? 'rollback' : 'commit',
    }
    return Object.entries(fields).map(([key, value]) => [`${index}.${key}`, value])
  }

  private async run(command: string, args: CommandArguments = {}): Promise<void> {
    const { name, site } = this
    const names = { topic: name, group: name, publisher: name, instance: name }
    await this.driver.run(command, { ...site.addresses, ...keysOf(name), ...names, ...args })
  }
}

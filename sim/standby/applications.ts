import { demand } from '@apogee/base/testing/breach'
import { messagesOf, pullRequest, sendRequest } from '@apogee/broker/testing'
import { RequestCode, ResponseCode } from '@apogee/protocol'
import type { SimSite, Sites } from './sites.ts'

const PAUSE_MS = 120
/** Every fifth message waits for a delay level, and every fifth for a timer. */
const PROPERTIES = ['', '', 'DELAY\u00012\u0002', '', 'TIMER_DELAY_MS\u00013000\u0002']

export interface Acknowledged {
  readonly body: string
  readonly site: SimSite
  readonly logOffset: number
  readonly sentMs: number
  readonly acknowledgedMs: number
}

/** A producer at each site, which never stops trying, and two consumers that move with the primary. */
export class Applications {
  acknowledged: Acknowledged[] = []
  /** `running` keeps its position across a switch. `restarted` always resumes from its committed offset. */
  readonly received: Readonly<Record<string, Set<string>>> = {
    running: new Set(),
    restarted: new Set(),
  }
  isSending = true
  primary: SimSite
  private readonly sites: Sites

  constructor(sites: Sites) {
    this.sites = sites
    this.primary = sites.a
  }

  get missing(): string[] {
    const isMissing = (body: string): boolean =>
      Object.values(this.received).some((all) => !all.has(body))
    return this.acknowledged.map(({ body }) => body).filter(isMissing)
  }

  /** Only rejects. */
  run(): Promise<unknown> {
    const producers = [this.sites.a, this.sites.b].map((site) => this.produce(site))
    return Promise.all([
      ...producers,
      ...Object.keys(this.received).map((group) => this.consume(group)),
    ])
  }

  private async produce(site: SimSite): Promise<void> {
    const { sites } = this
    const { clock } = sites.world
    for (let number = 0, failures = 0; this.isSending; number++) {
      const properties = PROPERTIES[number % PROPERTIES.length]!
      const body = `<${site.name} ${number}${properties === '' ? '' : ' late'}>`
      const { node } = site.brokers[failures % site.brokers.length]!
      const sentMs = clock.monotonicMs()
      const response = await sites.ask(node.address, sendRequest({ properties }, body))
      if (response?.code === ResponseCode.SUCCESS) {
        const logOffset = Number.parseInt(response.fields.get('msgId')!.slice(-16), 16)
        this.acknowledged.push({
          body,
          site,
          logOffset,
          sentMs,
          acknowledgedMs: clock.monotonicMs(),
        })
        sites.trace.add('producer', `${body} at ${logOffset}`)
      } else failures++
      await sites.sleep(PAUSE_MS)
    }
  }

  private async consume(consumerGroup: string): Promise<void> {
    const { sites } = this
    const queue = { consumerGroup, topic: 'orders', queueId: '0' }
    for (let queueOffset = 0; ; await sites.sleep(2 * PAUSE_MS)) {
      const address = this.primary.master?.node.address
      if (address === undefined) continue
      if (consumerGroup === 'restarted') {
        const fields = new Map(Object.entries(queue))
        const found = await sites.ask(address, { code: RequestCode.QUERY_CONSUMER_OFFSET, fields })
        if (found?.code !== ResponseCode.SUCCESS && found?.code !== ResponseCode.QUERY_NOT_FOUND)
          continue
        queueOffset = Number(found.fields.get('offset') ?? 0)
      }
      const pulled = await sites.ask(address, pullRequest({ consumerGroup, queueOffset }))
      if (pulled?.fields.has('nextBeginOffset') !== true) continue
      const next = Number(pulled.fields.get('nextBeginOffset'))
      if (next === queueOffset) continue
      sites.trace.add(consumerGroup, `${address} ${queueOffset} to ${next}`)
      if (pulled.code === ResponseCode.SUCCESS)
        for (const { body } of messagesOf(pulled))
          this.receive(consumerGroup, Buffer.from(body).toString())
      queueOffset = next
      const fields = new Map(Object.entries({ ...queue, commitOffset: String(next) }))
      await sites.ask(address, { code: RequestCode.UPDATE_CONSUMER_OFFSET, fields })
    }
  }

  private receive(group: string, body: string): void {
    const received = this.received[group]!
    const own = this.acknowledged.find((one) => one.body === body)
    if (own !== undefined && !received.has(body) && !body.includes('late')) {
      const isLater = (one: Acknowledged): boolean =>
        one.site === own.site && one.sentMs > own.acknowledgedMs
      const later = this.acknowledged.find((one) => isLater(one) && received.has(one.body))
      demand(
        later === undefined,
        'order: a message arrived after a later one',
        group,
        body,
        later?.body,
      )
    }
    received.add(body)
  }
}

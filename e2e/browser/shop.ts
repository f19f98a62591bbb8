// The traffic of a made-up shop, for screenshots: groups that keep up, and one each that is slow, fails or is away.
import { setTimeout as sleep } from 'node:timers/promises'
import { Prng } from '@apogee/base'
import { type Message, RetryLater } from 'apogee'
import type { Scene } from './clusters.ts'

const TOPICS = {
  orders: 4,
  payments: 4,
  shipments: 2,
  'stock-changes': 4,
  'page-views': 8,
  reminders: 2,
}
const CITIES = ['Hangzhou', 'Lisbon', 'Nairobi', 'Osaka', 'Toronto']
const TAGS = ['created', 'paid', 'paid', 'shipped']

/** Runs the shop until the signal is aborted. Resolves, once it is open, to the key of an order that has failed. */
export async function openShop(scene: Scene, signal: AbortSignal): Promise<string> {
  for (const [topic, queues] of Object.entries(TOPICS)) await scene.topic(topic, queues)
  await scene.idleGroup('warehouse-export', 'shipments')
  const consume = async (
    group: string,
    topic: string,
    member: string,
    work?: (body: string) => unknown,
  ): Promise<void> => {
    const options = {
      group,
      subscriptions: { [topic]: '*' },
      from: 'first',
      maxRetries: 2,
      concurrency: 4,
    } as const
    const consumer = await scene.client(member).consumer(options)
    void consumer.run(async ({ body }) => void (await work?.(body.toString())))
  }
  await consume('billing', 'orders', 'billing-1', failsIfVoucher)
  await consume('billing', 'orders', 'billing-2', failsIfVoucher)
  await consume('order-mails', 'orders', 'mailer-1')
  await consume('ledger', 'payments', 'ledger-1')
  await consume('search-index', 'stock-changes', 'indexer-1')
  await consume('analytics', 'page-views', 'analytics-1', () => sleep(9))
  await scene.admin.access.grant(
    'shop',
    { sendsTo: ['orders', 'payments'] },
    { password: 'password-of-the-shop' },
  )
  const reads = [{ topic: 'orders', group: 'billing', deadLetters: true }]
  await scene.admin.access.grant('billing', { reads }, { password: 'password-of-billing' })
  void trade(scene, signal)
  return 'order-48010'
}

function failsIfVoucher(body: string): void {
  if (body.includes('EXPIRED')) throw new RetryLater({ delayLevel: 1 })
}

async function trade(scene: Scene, signal: AbortSignal): Promise<void> {
  const producer = await scene.client('shop-1').producer({ group: 'shop' })
  const random = new Prng(26)
  const send = (message: Message): void => void producer.send(message).catch(() => {})
  for (let step = 0; !signal.aborted; step++) {
    const busy = 1 + 0.45 * Math.sin(step / 170) + 0.2 * Math.sin(step / 47)
    const key = `order-${48_000 + step}`
    const city = CITIES[random.below(CITIES.length)]
    const voucher = step % 150 === 10 ? ', "voucher": "EXPIRED-2030"' : ''
    const items = `[{"sku": "TEA-${100 + random.below(900)}", "count": ${1 + random.below(4)}}]`
    const body = `{"orderId": 91827364550${10_000_000 + step}, "city": "${city}", "total": ${random.below(200)}.50, "items": ${items}${voucher}}`
    send({
      topic: 'orders',
      body,
      keys: [key],
      tag: TAGS[random.below(TAGS.length)]!,
      properties: { channel: 'web' },
    })
    for (const [topic, count] of [
      ['payments', 2],
      ['stock-changes', 9],
      ['page-views', 44],
      ['shipments', 1],
    ] as const) {
      for (let i = 0; i < count * busy; i++)
        send({ topic, body: `{"order": "${key}"}`, keys: [key] })
    }
    if (step % 100 === 0)
      send({ topic: 'reminders', body: `Remind ${key} of its cart`, delayMs: 1_800_000 })
    await sleep(100)
  }
}

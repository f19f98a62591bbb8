// A tour of every page with long names, at the widths of a phone and of a laptop.
import { deepEqual, equal, ok } from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { encodeOrder } from '@apogee/console/testing'
import { type RocketMQ, Unrecoverable } from 'apogee'
import type { Browser } from 'playwright-core'
import { ADMIN } from '../access/conf.ts'
import { until } from '../harness/until.ts'
import { findClipped } from './clipping.ts'
import { type Scene, WAIT_MS } from './clusters.ts'
import { Visitor, WIDTHS } from './visitor.ts'

// Browsers wrap at hyphens, but not at underscores.
const TOPIC = 'PROD_TRADE_ORDER_PAYMENT_STATUS_CHANGED_EU_CENTRAL_V2'
const GROUP = 'GID_nightly_reconciliation_of_orders_and_payments_for_all_regions'
const IDLE = 'GID_warehouse_export_to_the_data_lake_eu_central'
const USER = 'svc_payment_reconciliation_production_eu_central'
const CLIENT = 'payment-reconciliation-7d9f8b6c5d-x2x4q#1893456000123456789'
const TAG = 'PAYMENT_CAPTURED_AFTER_MANUAL_FRAUD_REVIEW'
const KEY = '3f2b8c1e-9a47-4d05-b6e3-71c0a5d98f24'
const REASON =
  'java.sql.SQLIntegrityConstraintViolationException: duplicate entry for key uk_order_id'
const URL_FIELD = `https://shop.example/api/v2/orders/${KEY.replaceAll('-', '')}/payments`
const HEIGHT = 844

/** A page, the texts that show that it has loaded, and the buttons of its dialogs with a text of each. */
type Stop = readonly [view: string, texts: readonly string[], dialogs?: Record<string, string>]

async function populate(scene: Scene, client: RocketMQ): Promise<void> {
  await scene.topic(TOPIC, 2)
  await scene.idleGroup(IDLE, TOPIC)
  await scene.idleGroup(GROUP, TOPIC)
  const roles = { sendsTo: [TOPIC], reads: [{ topic: TOPIC, group: GROUP, deadLetters: true }] }
  await scene.admin.access.grant(USER, roles, { password: 'password-of-the-service' })
  const producer = await client.producer({ group: `PID_${TOPIC}` })
  const body = JSON.stringify({ order: { id: KEY, callback: URL_FIELD, note: REASON } })
  const properties = { 'x-original-request-callback-url': URL_FIELD }
  const message = { topic: TOPIC, tag: TAG, keys: [KEY, 'customer-90071992'], properties, body }
  await producer.send(message)
  await producer.send({ ...message, delayMs: 3_600_000 })
  await producer.send({
    topic: TOPIC,
    tag: 'paid',
    body: encodeOrder({ id: '48010', note: 'gift', state: 'PAID' }),
  })
  const consumer = await client.consumer({
    group: GROUP,
    subscriptions: { [TOPIC]: `${TAG} || paid` },
  })
  await consumer.run(() => Promise.reject(new Unrecoverable(REASON)))
  await until(
    'both messages are dead letters',
    WAIT_MS,
    async () => (await scene.admin.deadLetters.select(GROUP)).total === 2,
  )
}

async function stopsOf({ admin }: Scene): Promise<Record<string, Stop>> {
  const [broker] = await admin.cluster.targets({})
  const { letters } = await admin.deadLetters.newest(await admin.deadLetters.select(GROUP), 2)
  const letter = letters.find(({ tags }) => tags === TAG)!
  const messages = `messages?topic=${TOPIC}`
  return {
    'dead-letters': [`dead-letters/${GROUP}`, [REASON], { 'Resend all open': 'Cancel' }],
    'dead-letter-groups': ['dead-letters', [GROUP]],
    messages: [messages, [TAG]],
    columns: [`${messages}&fields=order.id,order.callback,order.note`, ['order.callback']],
    waiting: [`${messages}&view=waiting`, ['Waits until']],
    tail: [`${messages}&view=tail`, ['Live: ']],
    message: [
      `messages/${letter.brokerName}/${letter.offsetMsgId}`,
      ['Current state'],
      { 'Edit and send again': 'Keys' },
    ],
    groups: ['groups', [GROUP]],
    group: [`groups/${GROUP}`, [CLIENT, TAG]],
    'idle-group': [
      `groups/${IDLE}`,
      ['Skip message'],
      { 'Reset offsets': 'New offset', 'Skip message': TOPIC, 'Delete group': 'to confirm' },
    ],
    topics: ['topics', [TOPIC]],
    topic: [`topics/${TOPIC}`, [GROUP, 'Read queues'], { 'Delete topic': IDLE }],
    cluster: ['cluster', ['Uptime', 'Running']],
    broker: [`cluster/${broker!.address}?q=le`, ['Description']],
    connections: ['connections', [CLIENT, GROUP]],
    events: ['events?log=1', ['Reported by']],
    users: ['users', [USER]],
    user: [`users/${USER}`, [`Group:${GROUP}`], { 'Delete user': 'to confirm' }],
    audit: ['audit', [USER]],
    overview: ['', [IDLE, 'Open dead letters']],
  }
}

/** Returns the clipped elements of all stops. */
async function tour(visitor: Visitor, stops: Record<string, Stop>): Promise<string[]> {
  const { page } = visitor
  const clipped: string[] = []
  const measure = async (name: string): Promise<void> => {
    await page.locator('.loading').first().waitFor({ state: 'detached' })
    for (const width of WIDTHS) {
      await page.setViewportSize({ width, height: HEIGHT })
      for (const one of await findClipped(page)) clipped.push(`${name} at ${width} px: ${one}`)
      await visitor.screenshot(`${name}-${width}`)
    }
  }
  for (const [name, [view, texts, dialogs = {}]] of Object.entries(stops)) {
    await visitor.open(view)
    for (const text of texts) await visitor.sees(text)
    await measure(name)
    for (const [button, text] of Object.entries(dialogs)) {
      await visitor.press(button)
      await page.getByRole('dialog').getByText(text).first().waitFor()
      await measure(`${name}, ${button}`)
      await visitor.press('Cancel')
      await page.locator('dialog').waitFor({ state: 'detached' })
    }
  }
  return clipped
}

/** Declares the layout tests. They need a Raft group with access control. */
export function testLayout(started: () => { scene: Scene; browser: Browser }): void {
  let visitor: Visitor
  let client: RocketMQ
  before(async () => {
    const { browser, scene } = started()
    client = scene.client(CLIENT)
    await populate(scene, client)
    visitor = await Visitor.arrive(browser, scene.url)
    await visitor.logIn(ADMIN)
    await visitor.sees('Log out')
  })
  after(() => Promise.all([visitor.page.context().close(), client.close()]))

  test('no page clips a cell at 390 or 1280 px', async () => {
    deepEqual(await tour(visitor, await stopsOf(started().scene)), [])
    deepEqual(visitor.faults, [])
  })

  test('a phone shows a message on the first screen, also after a filtered search', async () => {
    const { page } = visitor
    const checkFirstScreen = async (summary: string): Promise<void> => {
      await visitor.sees(summary)
      await page.evaluate('scrollTo(0, 0)')
      const { height, y } = (await page.locator('tbody tr').first().boundingBox())!
      ok(y + height < HEIGHT, `the first message ends at ${y + height} px`)
    }
    await page.setViewportSize({ width: 390, height: HEIGHT })
    await visitor.open(`messages?topic=${TOPIC}&fields=order.id`)
    await checkFirstScreen('2 found among all 2.')
    await visitor.press('Filters')
    await visitor.fill('Tag', TAG)
    await visitor.press('Search')
    await checkFirstScreen('1 found among all 2.')
    await visitor.press('Filters (1 set)')
    equal(await page.getByLabel('Tag', { exact: true }).inputValue(), TAG)
    await visitor.check()
  })
}

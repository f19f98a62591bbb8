import { equal } from 'node:assert/strict'
import { after, test } from 'node:test'
import { encodeOrder, SHOP_DESCRIPTOR_SET } from '@apogee/console/testing'
import { Unrecoverable } from 'apogee'
import { endAllProcesses } from '../harness/processes.ts'
import { until } from '../harness/until.ts'
import { startSingle, WAIT_MS } from './clusters.ts'
import { startChromium, Visitor } from './visitor.ts'

const ID = '9007199254740993'
const MARKUP = '<img src=x onerror=alert(1)>'

const [scene, browser] = await Promise.all([startSingle(), startChromium()])
after(async () => {
  await Promise.all([browser.close(), scene.close()])
  await endAllProcesses()
})
for (const topic of ['orders', 'binary', 'payments']) await scene.topic(topic, 1)
const producer = await scene.client('shop').producer({ group: 'shop' })
await producer.send({ topic: 'payments', body: '{"amount":12}' })

test('body fields and an SQL92 condition are kept in the URL and apply to the live tail', async () => {
  const send = (region: string, note: string) => {
    const body = `{"envelope":"${'x'.repeat(600)}","order":{"id":${ID},"note":"${note}"}}`
    return producer.send({ topic: 'orders', body, properties: { region } })
  }
  await send('eu', MARKUP)
  await send('us', 'other')
  const visitor = await Visitor.arrive(browser, `${scene.url}#/messages?topic=orders`)
  await visitor.fill('SQL92 condition on properties', 'region =')
  await visitor.press('Search')
  await visitor.sees(/invalid SQL92 condition.*ADMIN_USAGE/)
  await visitor.fill('SQL92 condition on properties', "region = 'eu'")
  await visitor.press('Search')
  await visitor.page.getByText('Columns and Protobuf').click()
  await visitor.fill('Body fields', 'order.id, order.note')
  await visitor.press('Apply')
  await visitor.page.reload()
  await visitor.seesRow(ID, MARKUP)
  await visitor.sees('1 found among all 2.')
  await visitor.checkWidths()
  await visitor.follow('Live tail')
  await visitor.sees(/^Live: /)
  await send('us', 'other')
  await send('eu', 'marker')
  await visitor.seesRow(ID, 'marker')
  equal(await visitor.page.locator('tbody tr').count(), 1)
  await visitor.page.context().close()
})

test('Protobuf is shown by field number, and by name with a descriptor set', async () => {
  await producer.send({ topic: 'binary', body: 'plain text' })
  await producer.send({
    topic: 'binary',
    body: encodeOrder({ id: ID, note: MARKUP, state: 'PAID' }),
  })
  const visitor = await Visitor.arrive(
    browser,
    `${scene.url}#/messages?topic=binary&type=shop.Order&fields=state`,
  )
  const upload = (buffer: Buffer) =>
    visitor.page
      .getByLabel('Descriptor set')
      .setInputFiles({ name: 'shop.binpb', mimeType: 'application/octet-stream', buffer })
  await visitor.sees(`{"1":${ID},`)
  await visitor.seesRow(/^Protobuf \(guessed\) \{"1":/)
  await visitor.seesRow(/^plain text/)
  await visitor.page.locator('tbody a').first().click()
  await visitor.sees(`"1": ${ID}`)
  await visitor.sees('Protobuf was guessed without a schema.')
  await visitor.page.goBack()
  await visitor.sees('2 found among all 2.')
  await visitor.sees('choose a descriptor set that contains shop.Order')
  await upload(Buffer.from('syntax = "proto3";'))
  await visitor.sees('invalid descriptor set')
  await upload(SHOP_DESCRIPTOR_SET)
  await visitor.seesRow('PAID', /^Protobuf \{"id":/)
  equal(await visitor.page.getByText('guessed').count(), 0)
  await visitor.sees('not a valid shop.Order message [BODY_INVALID]')
  await visitor.checkWidths()
  await visitor.page.locator('tbody a').first().click()
  await visitor.page.reload()
  await visitor.sees(`"id": ${ID}`)
  await visitor.checkWidths()
  await visitor.page.context().close()
})

for (const [group, mode, run, error] of [
  ['billing', 'pull', 'run', new Unrecoverable(`card declined ${MARKUP}`)],
  ['ledger', 'pull', 'runOrdered', new Unrecoverable('余额不足')],
  ['mailer', 'pop', 'run', new Unrecoverable('timed out')],
] as const) {
  test(`a dead letter shows its reason and original topic: ${mode}, ${run}`, async () => {
    const consumer = await scene
      .client(group)
      .consumer({ group, mode, subscriptions: { payments: '*' }, from: 'first', maxRetries: 0 })
    await consumer[run](() => Promise.reject(error))
    await until(
      'the message is dead-lettered',
      WAIT_MS,
      async () => (await scene.admin.deadLetters.select(group)).total > 0,
    )
    const visitor = await Visitor.arrive(
      browser,
      `${scene.url}#/dead-letters/${group}?fields=amount`,
    )
    await visitor.seesRow('12', error.message)
    if (group === 'billing') await visitor.checkWidths()
    await visitor.page.locator('tbody a').first().click()
    await visitor.sees('Original topic')
    await visitor.sees(error.message)
    if (group === 'billing') await visitor.checkWidths()
    await visitor.follow('payments')
    await visitor.sees('Browse messages')
    await visitor.page.context().close()
  })
}

import { deepEqual, equal, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { encodeHeader, NotificationRequestHeader, RequestCode } from '@apogee/protocol'
import { PopConsumer, type PopHeader, popScene } from '../testing/pop.ts'

const tag = (exp: string): Partial<PopHeader> => ({ exp, expType: 'TAG' })
const sql = (color: string): Partial<PopHeader> => ({ exp: `TAGS = '${color}'`, expType: 'SQL92' })

async function scene(retryMaxTimes: number) {
  const { consumer, world } = await popScene({ enablePropertyFilter: true })
  const { groups, store } = world.broker!.services!
  groups.update([{ ...groups.find('g')!, retryMaxTimes }])
  const producer = world.client('10.0.0.9')
  const other = new PopConsumer(world, world.client('10.0.0.4'))
  /** Sends messages with these tags, and lets each fail at a member that asks in this way. */
  const fail = async (tags: readonly string[], asked: Partial<PopHeader> = {}): Promise<void> => {
    for (const [index, one] of tags.entries()) {
      await world.send(producer, 'orders', `${one}${index}`, { properties: [['TAGS', one]] })
    }
    for (const popped of await consumer.pop(asked)) await consumer.change(popped, 1)
    await world.pass(100)
  }
  /** Lets the other member wait for messages for so long. Returns what it has got and acknowledged. */
  const poll = async (asked: Partial<PopHeader>, ms: number): Promise<string[]> => {
    const texts: string[] = []
    const { clock } = world.world
    for (const endMs = clock.monotonicMs() + ms; clock.monotonicMs() < endMs; ) {
      for (const popped of await other.pop({ ...asked, pollTime: 2_000 })) {
        texts.push(popped.text)
        await other.ack(popped)
      }
    }
    return texts
  }
  const dead = (): number => store.maxOffset('%DLQ%g', 0)
  const copies = (): number => store.maxOffset('%RETRY%g+orders', 0)
  return { consumer, copies, dead, fail, other, poll, world }
}

test('a failed message waits for the member that wants it, and loses no attempt', async () => {
  for (const filter of [tag, sql]) {
    for (const order of [false, true]) {
      const { consumer, dead, fail, poll } = await scene(1)
      // Both tags have the same hash.
      await fail(['Aa', 'Aa'], { ...filter('Aa'), order })
      deepEqual(await poll({ ...filter('BB'), order }, 3_000), [])
      deepEqual(await consumer.texts({ ...filter('Aa'), order }), ['Aa0', 'Aa1'])
      equal(dead(), 0)
    }
  }
})

test('waiting members get their own retries at once, whoever has asked first', async () => {
  const { consumer, copies, fail, other, world } = await scene(16)
  const colors = ['red', 'blue', 'red', 'blue']
  await fail(colors)
  const startMs = world.world.clock.monotonicMs()
  const got: string[] = []
  for (let round = 0; round < 2; round++) {
    const blue = other.texts({ ...tag('blue'), pollTime: 4_000 })
    const red = consumer.texts({ ...tag('red'), pollTime: 4_000 })
    got.push(...(await red), ...(await blue))
  }
  deepEqual(got, ['red0', 'blue1', 'red2', 'blue3'])
  ok(world.world.clock.monotonicMs() - startMs < 1_000)
  equal(copies(), colors.length)
})

test('after a change of the filter, failed messages become dead letters and hold up no others', async () => {
  const { copies, dead, fail, poll } = await scene(2)
  await fail(['red', 'blue', 'red', 'blue', 'red'])
  deepEqual(await poll(tag('blue'), 7_000), ['blue1', 'blue3'])
  equal(dead(), 0)
  deepEqual(await poll(tag('blue'), 7_000), [])
  deepEqual([dead(), copies()], [3, 5 + 3])
})

test('after a change of the filter, an ordered queue goes on once its failed messages are dead letters', async () => {
  const { dead, fail, poll, world } = await scene(1)
  await fail(['red', 'blue', 'red'], { order: true })
  const blue = { ...tag('blue'), order: true }
  deepEqual(await poll(blue, 8_000), [])
  deepEqual(await poll(blue, 4_000), ['blue1'])
  deepEqual([dead(), world.broker!.services!.offsets.queryOffset('g', 'orders', 0) >= 2], [2, true])
  deepEqual(await poll({ order: true }, 2_000), [])
})

test('an ordered member that does not want the messages of the retry topic leaves them in their order', async () => {
  const { consumer, copies, fail, poll } = await scene(16)
  await fail(['red', 'blue', 'red'])
  deepEqual(await poll({ ...tag('blue'), order: true }, 7_000), [])
  deepEqual([await consumer.texts({ order: true }), copies()], [['red0', 'blue1', 'red2'], 3])
})

test('without a limit of retries, an unwanted message is copied less and less often [full]', async () => {
  const { consumer, copies, dead, fail, poll, world } = await scene(-1)
  await fail(['red'])
  await poll(tag('blue'), 140_000)
  ok(copies() > 17 && copies() < 22, `${copies()} copies`)
  await world.pass(50_000)
  deepEqual([await consumer.texts(tag('red')), dead()], [['red0'], 0])
})

test('a notification does not announce a message that waits for another member', async () => {
  const { fail, other, world } = await scene(16)
  await fail(['red'])
  await other.pop(tag('blue'))
  const hasMessage = async (exp: string): Promise<string | undefined> => {
    const header = { consumerGroup: 'g', topic: 'orders', queueId: -1, pollTime: 0, exp }
    const fields = encodeHeader(NotificationRequestHeader, header)
    return (await world.ask(other.client, { code: RequestCode.NOTIFICATION, fields })).fields.get(
      'hasMsg',
    )
  }
  deepEqual([await hasMessage('blue'), await hasMessage('red')], ['false', 'true'])
})

test('a smaller ordered batch does not let the filter skip the failed messages behind it', async () => {
  const { consumer, fail, other } = await scene(16)
  await fail(['blue', 'red'], { order: true })
  const blue = { ...tag('blue'), order: true, maxMsgNums: 1 }
  await other.ack((await other.pop(blue))[0]!)
  deepEqual(await other.texts(blue), [])
  deepEqual(await consumer.texts({ order: true }), ['red1'])
})

test('an acknowledged message of an ordered batch does not come again after a filter has skipped it', async () => {
  const { consumer, other, world } = await scene(16)
  const producer = world.client('10.0.0.8')
  for (const [index, one] of ['blue', 'red', 'blue'].entries()) {
    await world.send(producer, 'orders', `${one}${index}`, { properties: [['TAGS', one]] })
  }
  const ordered = { order: true, invisibleTime: 1000 }
  await consumer.ack((await consumer.pop(ordered))[1]!)
  await world.pass(1100)
  deepEqual(await other.texts({ ...ordered, ...tag('blue') }), ['blue0', 'blue2'])
  await world.pass(1100)
  deepEqual(await consumer.texts(ordered), ['blue0', 'blue2'])
})

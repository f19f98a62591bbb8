import { deepEqual, equal, match } from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { encodeBatch, RequestCode, ResponseCode } from '@apogee/protocol'
import { Application, type Properties } from '../testing/application.ts'
import { sendRequest } from '../testing/requests.ts'

let app: Application
const logEnd = (): number => app.world.broker!.services!.store.maxPhysicalOffset

before(async () => {
  app = await Application.start()
  await app.configure('lite', '+message.type=LITE')
})

after(() => app.world.stop())

const NEVER_HONORED: [Properties, RegExp][] = [
  [{ DELAY: 'soon' }, /delay level must be a number/],
  [{ TIMER_DELAY_SEC: '1', TIMER_DELIVER_MS: 'soon' }, /timer message illegal/],
  [{ __STARTDELIVERTIME: 'soon' }, /timer message illegal/],
  [{ TIMER_DEL_UNIQKEY: 'id' }, /timer message illegal/],
  [{ _SYS_MSG_PRIORITY_: 'high' }, /priority must be a number/],
  [{ _SYS_MSG_PRIORITY_: '1', __SHARDINGKEY: 'k' }, /both a priority and a sharding key/],
  [{ __LITE_TOPIC: 'a', DELAY: '1' }, /lite topic cannot be delayed/],
  [{ __LITE_TOPIC: 'a', TRAN_MSG: 'true' }, /lite topic cannot be delayed or part of/],
  [{ INNER_MULTI_DISPATCH: '%LMQ%a' }, /INNER_MULTI_DISPATCH is not supported/],
  [{ INNER_NUM: '2' }, /inner batches/],
]

const NOT_IN_A_BATCH: [Properties, RegExp][] = [
  [{ DELAY: '1' }, /cannot be delayed/],
  [{ TIMER_DELAY_MS: '500' }, /cannot be delayed/],
  [{ TRAN_MSG: 'true' }, /cannot be part of a transaction/],
  [{ _SYS_MSG_PRIORITY_: '1' }, /priority cannot be sent in a batch/],
  [{ __LITE_TOPIC: 'a' }, /lite topic cannot be sent in a batch/],
]

for (const [properties, remark] of NEVER_HONORED) {
  test(`a message with ${JSON.stringify(properties)} is refused`, async () => {
    const end = logEnd()
    const response = await app.send('lite', properties)
    deepEqual([response.code, logEnd()], [ResponseCode.MESSAGE_ILLEGAL, end])
    match(response.remark!, remark)
  })
}

for (const [properties, remark] of [...NEVER_HONORED, ...NOT_IN_A_BATCH]) {
  test(`a batch whose last message has ${JSON.stringify(properties)} is refused whole`, async () => {
    const end = logEnd()
    const entries = [{}, properties].map((one) => {
      return { flag: 0, body: Buffer.from('x'), properties: new Map(Object.entries(one)) }
    })
    const header = { topic: 'lite', batch: true }
    const request = sendRequest(header, encodeBatch(entries), RequestCode.SEND_BATCH_MESSAGE)
    const response = await app.world.ask(app.client, request)
    deepEqual([response.code, logEnd()], [ResponseCode.MESSAGE_ILLEGAL, end])
    match(response.remark!, remark)
  })
}

test('options that ask for nothing are stored as they are', async () => {
  const options = { DELAY: '0', TIMER_DELIVER_MS: '1', TRAN_MSG: 'false', __STARTDELIVERTIME: '0' }
  await app.publish('orders', options)
  const { properties } = await app.receiveOne('orders')
  for (const [name, value] of Object.entries(options)) equal(properties.get(name), value)
})

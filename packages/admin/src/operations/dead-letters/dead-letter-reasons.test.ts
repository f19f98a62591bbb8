import { deepEqual, equal } from 'node:assert/strict'
import { test } from 'node:test'
import { credentialsFor, SECURED } from '@apogee/broker/testing'
import { ConsumerSendMsgBackRequestHeader, RequestCode } from '@apogee/protocol'
import { Admin } from '../../admin.ts'
import { DeadLetterWorld } from '../../testing/dead-letter-world.ts'
import { deadLetterReasons } from './dead-letter-reasons.ts'

/** Dead-letters the same message once for each reason. */
async function withReasons(reasons: readonly (string | null)[]) {
  const world = new DeadLetterWorld(1, SECURED, undefined, {
    namesrv: SECURED,
    keys: credentialsFor('admin'),
  })
  await world.startNameServer()
  await world.startBroker(1)
  await world.prepare()
  await world.send('orders', 1)
  const { messages, search, transport } = world.admin
  const { physicalOffset: offset } = await world.settle(
    messages.byOffset('orders', 'broker-1', 0, 0),
  )
  for (const deadLetterReason of reasons) {
    const values = { group: 'billing', offset, delayLevel: -1, deadLetterReason }
    await world.settle(
      transport.call(world.address, {
        code: RequestCode.CONSUMER_SEND_MSG_BACK,
        header: ConsumerSendMsgBackRequestHeader,
        values,
      }),
    )
  }
  await world.pass(1000)
  return {
    world,
    letters: (await world.settle(search.newest('%DLQ%billing', { fromOffset: 0 }))).results,
  }
}

test('each dead letter has its own reason, which consumers do not receive', async () => {
  const { letters, world } = await withReasons([null, 'card declined', null, '卡'.repeat(600)])
  const reasons = await world.settle(deadLetterReasons(world.admin, letters))
  deepEqual(
    letters.map((one) => reasons.get(one)),
    [undefined, 'card declined', undefined, '卡'.repeat(512)],
  )
  const pulled = await world.pull('%DLQ%billing')
  equal(pulled.length, 4)
  deepEqual(pulled[1]!.properties, pulled[0]!.properties)
})

test('a Deny on the original topic hides the reason', async () => {
  const { letters, world } = await withReasons(['secret'])
  const keys = credentialsFor('auditor')
  const user = keys.accessKey
  await world.run('createUser', { user, password: keys.secretKey })
  await world.run('access grant', { user, administers: true })
  const auditor = new Admin(world.admin.transport.signingWith(keys))
  equal((await world.settle(deadLetterReasons(auditor, letters))).size, 1)
  await world.run('acl set', { user, resources: 'Topic:orders', actions: 'All', decision: 'Deny' })
  equal((await world.settle(deadLetterReasons(auditor, letters))).size, 0)
})

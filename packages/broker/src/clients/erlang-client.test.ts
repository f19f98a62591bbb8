// The requests of EMQX's Erlang client, rocketmq-client-erl, which only produces.
import { deepEqual, equal } from 'node:assert/strict'
import { test } from 'node:test'
import { silentLogger } from '@apogee/base'
import { LanguageCode, RequestCode, ResponseCode } from '@apogee/protocol'
import { RemotingClient } from '@apogee/remoting'
import { BrokerWorld } from '../testing/broker-world.ts'
import { messagesOf, pullRequest } from '../testing/requests.ts'

/** The total size excludes its own four bytes, and the last property has no separator after it. */
function entry(body: string, properties: string): Buffer {
  const bytes = Buffer.alloc(22 + body.length + properties.length)
  bytes.writeInt32BE(bytes.length - 4)
  bytes.writeInt32BE(body.length, 16)
  bytes.write(body, 20)
  bytes.writeInt16BE(properties.length, 20 + body.length)
  bytes.write(properties, 22 + body.length)
  return bytes
}

test('each message of an Erlang batch keeps its own tag and key', async (t) => {
  const world = new BrokerWorld(1, {})
  await world.start()
  t.after(() => world.stop())
  const env = world.world.host('10.0.0.2').boot()
  const options = { language: LanguageCode.ERLANG, version: 401 }
  const client = new RemotingClient(options, { env, log: silentLogger })
  const first = 'KEYS\x01k1\x02TAGS\x01paid'
  const target = { a: 'p', b: 'orders', c: 'TBW102', d: '8', e: '0', g: '1' }
  const header = { ...target, f: '0', h: '0', i: first, j: '0', k: 'false', m: 'true' }
  const response = await world.ask(client, {
    code: RequestCode.SEND_BATCH_MESSAGE,
    fields: new Map(Object.entries(header)),
    body: Buffer.concat([entry('a', first), entry('b', ''), entry('c', 'TAGS\x01sent')]),
  })
  equal(response.code, ResponseCode.SUCCESS, response.remark ?? '')
  const messages = messagesOf(await world.ask(client, pullRequest({})))
  deepEqual(
    messages.map(({ body, properties }) => [
      Buffer.from(body).toString(),
      properties.get('TAGS'),
      properties.get('KEYS'),
    ]),
    [
      ['a', 'paid', 'k1'],
      ['b', undefined, undefined],
      ['c', 'sent', undefined],
    ],
  )
})

// The Go client takes every response to a send-back for a success, so no path may give it an error.
import { equal, notEqual, ok, rejects } from 'node:assert/strict'
import { test } from 'node:test'
import { type Logger, silentLogger } from '@apogee/base'
import { messagesOf } from '@apogee/broker/testing'
import { LanguageCode, RequestCode, ResponseCode } from '@apogee/protocol'
import { type ClientRequest, RemotingError } from '@apogee/remoting'
import { PROXY, pullFrom, RelayWorld, sendTo } from './testing/relay-world.ts'

const NO_RECORD = 2 ** 40
const TIMEOUT = { code: RemotingError.TIMEOUT }
const STABLE = { dLegerClientAddress: '10.0.7.1:10915', dLegerClientPort: 10_915 }

function sendBack(offset: number): ClientRequest {
  const fields = new Map(Object.entries({ offset: String(offset), group: 'g', delayLevel: '1' }))
  return { code: RequestCode.CONSUMER_SEND_MSG_BACK, fields }
}

test('a failed send-back gets no response in Go, directly, forwarded or relayed', async () => {
  const world = await new RelayWorld().start(0)
  await world.addRaftGroup(STABLE)
  const [java, go] = [world.client(), world.client({ language: LanguageCode.GO })]
  await world.call(java, sendTo('group'))
  const [message] = messagesOf(await world.call(java, pullFrom('group')))
  const ports = world.nodes.flatMap(({ host }) => [`${host}:10911`, `${host}:10915`])
  for (const address of [...ports, PROXY]) {
    equal((await world.ask(java, sendBack(NO_RECORD), address)).code, ResponseCode.SYSTEM_ERROR)
    await rejects(world.ask(go, sendBack(NO_RECORD), address), TIMEOUT, address)
    await world.call(go, sendBack(message!.physicalOffset), address)
  }
  equal(world.metric('kept_bytes'), 0, 'the proxy awaits no response')
})

test('a proxy withholds its own refusal of a send-back from Go, but not that of a send', async (t) => {
  const world = new RelayWorld()
  const warn = t.mock.fn<Logger['warn']>()
  world.log = { ...silentLogger, warn }
  await world.start(1)
  const go = world.client({ language: LanguageCode.GO })
  world.nodes[0]!.kill()
  await world.pass(6000)
  await rejects(world.ask(go, sendBack(0)), TIMEOUT)
  ok(warn.mock.calls.some((call) => call.arguments[0].event === 'proxy_request_refused'))
  notEqual((await world.ask(go, sendTo('broker-1'))).code, ResponseCode.SUCCESS)
})

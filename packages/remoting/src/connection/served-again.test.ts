import { equal } from 'node:assert/strict'
import { test } from 'node:test'
import { silentLogger as log } from '@apogee/base'
import { drainPromises, SimWorld } from '@apogee/env/sim'
import { Frame, FrameScanner, RequestCode } from '@apogee/protocol'
import {
  type FrameHandler,
  HandlerRegistry,
  handler,
  RemotingClient,
  RemotingServer,
  success,
} from '../mod.ts'

const ADDRESS = '10.0.0.1:10911'
const KEPT = RequestCode.GET_KV_CONFIG

/** Keeps each request for a moment, and has it served then, as if a client at another address had sent it. */
function keeper(registry: HandlerRegistry, later: (work: () => void) => void): FrameHandler {
  const told = handler({
    code: KEPT,
    lane: 'admin',
    header: {},
    handle: ({ connection: { remoteAddress, remoteHost, remotePort } }) =>
      success(Buffer.from(`${remoteAddress} ${remoteHost.join('.')} ${remotePort}`)),
  })
  const handleFrame: FrameHandler['handleFrame'] = (frame, connection) => {
    const scanner = new FrameScanner()
    scanner.push(Buffer.from(frame.buffer.subarray(frame.start, frame.end)))
    const kept = new Frame()
    scanner.next(kept)
    const own = connection.remoteAddress
    later(() => {
      registry.replace(told)
      connection.serve(kept, '10.9.9.9:77')
      equal(connection.remoteAddress, own)
    })
  }
  return { code: KEPT, lane: 'admin', handleFrame }
}

test('a kept request is answered to its connection, and its handler sees the client that is named', async () => {
  const world = new SimWorld(1)
  const env = world.host('10.0.0.1').boot()
  const registry = new HandlerRegistry()
  registry.add(keeper(registry, (work) => env.clock.after(50, work)))
  void new RemotingServer({ host: '10.0.0.1', port: 10911 }, { env, registry, log }).start()
  const client = new RemotingClient({}, { env: world.host('10.0.0.2').boot(), log })
  const ask = async (): Promise<string> => {
    const answer = client.invoke(ADDRESS, { code: KEPT }, 3000)
    return (await world.clock.settle(answer, drainPromises)).body.toString()
  }
  equal(await ask(), '10.9.9.9:77 10.9.9.9 77')
  const { localAddress } = [...client.connections][0]!
  equal(await ask(), `${localAddress} ${localAddress.replace(':', ' ')}`)
})

import { deepEqual, equal, rejects } from 'node:assert/strict'
import { test } from 'node:test'
import { drainPromises, SimClock } from '@apogee/env/sim'
import { ResponseCode } from '@apogee/protocol'
import type { Response } from './connection/requests-in-flight.ts'
import { type NameServerAnswer, NameServerFailover } from './name-server-failover.ts'

const { SUCCESS, SYSTEM_BUSY, TOPIC_NOT_EXIST } = ResponseCode

/** A number is the response code of the server. */
type Behaviour = 'dead' | 'hung' | 'fatal' | number

class Servers {
  readonly clock = new SimClock()
  readonly failover = new NameServerFailover(this.clock)
  /** The attempts of the last request, each as "address timeoutMs". */
  attempts: string[] = []

  ask(servers: Record<string, Behaviour>): Promise<NameServerAnswer> {
    this.attempts = []
    const answer = this.failover.ask(Object.keys(servers), 3_000, {
      send: (address, timeoutMs) => this.send(address, servers[address]!, timeoutMs),
      isFatal: (error) => String(error).endsWith('fatal'),
      allFailed: (errors) => new AggregateError(errors),
    })
    return this.clock.settle(answer, drainPromises)
  }

  private async send(address: string, behaviour: Behaviour, timeoutMs: number): Promise<Response> {
    this.attempts.push(`${address} ${timeoutMs}`)
    if (behaviour === 'hung') await new Promise<void>((done) => this.clock.after(timeoutMs, done))
    if (typeof behaviour === 'string') throw new Error(`${address} ${behaviour}`)
    return { code: behaviour, remark: null, fields: new Map(), body: Buffer.alloc(0) }
  }
}

test('a dead server leaves its share of the timeout to the others', async () => {
  const servers = new Servers()
  equal((await servers.ask({ a: 'dead', b: 'dead', c: SUCCESS })).address, 'c')
  deepEqual(servers.attempts, ['a 1000', 'b 1500', 'c 3000'])
})

test('a hung server consumes only its share of the timeout', async () => {
  const servers = new Servers()
  equal((await servers.ask({ a: 'hung', b: 'hung', c: SUCCESS })).address, 'c')
  deepEqual(servers.attempts, ['a 1000', 'b 1000', 'c 1000'])
})

test('a busy server is skipped, and any other refusal is returned', async () => {
  const { FLOW_CONTROL, GO_AWAY, SERVICE_NOT_AVAILABLE } = ResponseCode
  for (const code of [SYSTEM_BUSY, SERVICE_NOT_AVAILABLE, FLOW_CONTROL, GO_AWAY]) {
    const { address, response } = await new Servers().ask({
      a: code,
      b: TOPIC_NOT_EXIST,
      c: SUCCESS,
    })
    deepEqual([address, response.code], ['b', TOPIC_NOT_EXIST])
  }
})

test('the last busy response is returned when no server serves the request', async () => {
  const servers = new Servers()
  const { address, response } = await servers.ask({ a: SYSTEM_BUSY, b: SYSTEM_BUSY, c: 'dead' })
  deepEqual([address, response.code, servers.failover.current], ['b', SYSTEM_BUSY, ''])
})

test('the server that answered is tried first until it fails or leaves the list', async () => {
  const servers = new Servers()
  const changes: string[] = []
  servers.failover.onChange = (address) => changes.push(address)
  await servers.ask({ a: 'dead', b: SUCCESS })
  await servers.ask({ a: SUCCESS, b: SUCCESS })
  deepEqual(servers.attempts, ['b 1500'])
  await servers.ask({ a: SUCCESS, b: 'dead', c: 'dead' })
  deepEqual(servers.attempts, ['b 1000', 'c 1500', 'a 3000'])
  await servers.ask({ d: SUCCESS, e: SUCCESS })
  deepEqual(changes, ['b', 'a', 'd'])
})

test('the caller gets the error of every attempt when all servers fail', async () => {
  const errors = [new Error('a hung'), new Error('b dead')]
  await rejects(new Servers().ask({ a: 'hung', b: 'dead' }), { errors })
  await rejects(new Servers().ask({}), { errors: [] })
})

test('a fatal error ends the failover', async () => {
  await rejects(new Servers().ask({ a: 'fatal', b: SUCCESS }), { message: 'a fatal' })
})

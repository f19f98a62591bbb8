import { deepEqual, equal, match, rejects } from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:https'
import type { AddressInfo } from 'node:net'
import { test } from 'node:test'
import { silentLogger } from '@apogee/base'
import type { Clock } from '@apogee/env'
import { type AddressResponse, startAddressServer } from '../testing/address-server.ts'
import { issue } from '../testing/certificates.ts'
import { fetchNameServers } from './fetch-name-servers.ts'
import { NameServerPoller } from './name-server-poller.ts'

const code = 'NAMESRV_LOOKUP_FAILED'

test('the list is the first line of the response', async (t) => {
  const { url } = await startAddressServer(t, '\ufeff a:1; b.example:9876;[::1]:2;a:1;\r\nc:3\n')
  deepEqual(await fetchNameServers(url), ['a:1', 'b.example:9876', '[::1]:2'])
})

test('a response that is not a complete list of addresses is rejected', async (t) => {
  const server = await startAddressServer(t, '')
  const many = Array.from({ length: 65 }, (_, at) => `ns${at}:9876`).join(';')
  const cases: [AddressResponse, RegExp][] = [
    ['', /lists no NameServer/],
    [' ;\n', /lists no NameServer/],
    ['<html><body>ns:9876</body></html>', /"<html>.*is not a valid address/],
    ['a:1;b', /"b" is not a valid address/],
    ['a:0', /not a valid address/],
    ['a:65536', /not a valid address/],
    [server.url, /not a valid address/],
    [many, /more than 64 NameServers/],
    [`a:1\n${' '.repeat(65_536)}`, /exceeds 65536 bytes/],
    [(response) => response.writeHead(500).end('a:1'), /status is 500$/],
    [(response) => response.writeHead(302, { location: '/other' }).end(), /not followed/],
    [
      (response) =>
        response.writeHead(200, { 'content-length': 6 }).write('a:98', () => response.destroy()),
      /aborted|hang up|ECONNRESET/,
    ],
  ]
  for (const [response, message] of cases) {
    server.response = response
    await rejects(fetchNameServers(server.url, { timeoutMs: 60_000 }), { code, message })
  }
  equal(server.paths.length, cases.length)
})

test('the timeout covers a server that is silent, and one that stops in the body', async (t) => {
  const responses: AddressResponse[] = [() => {}, (response) => response.write('a:98')]
  for (const response of responses) {
    const { url } = await startAddressServer(t, response)
    const message = /no complete response in 50 ms/
    await rejects(fetchNameServers(url, { timeoutMs: 50 }), { code, message })
  }
})

test('the certificate of an https URL is verified', async (t) => {
  const { cert, key } = issue('addresses')
  const server = createServer({ cert, key }, (_, response) => response.end('a:1'))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.after(() => server.close())
  const url = `https://127.0.0.1:${(server.address() as AddressInfo).port}/nsaddr`
  await rejects(fetchNameServers(url, { timeoutMs: 60_000 }), { code, message: /self-signed/ })
})

test('the poller retries until it has a list, keeps it after failures and unusable lists, and logs each change once', async (t) => {
  const server = await startAddressServer(t, '')
  const events: unknown[] = []
  const record = ({ event }: { event?: unknown }): number => events.push(event)
  const log = { ...silentLogger, info: record, warn: record }
  let isCancelled = false
  let next = Promise.withResolvers<{ delayMs: number; fire: () => void }>()
  const after = (delayMs: number, fire: () => void): object => {
    next.resolve({ delayMs, fire })
    return { cancel: () => (isCancelled = true) }
  }
  const poller = new NameServerPoller(server.url, { clock: { after } as Clock, log })
  const changes: string[] = []
  poller.onChange = (addresses) => changes.push(addresses.join(';'))
  /** Polls once, and returns the delay before the following request. */
  const poll = async (response: string): Promise<number> => {
    const { fire } = await next.promise
    next = Promise.withResolvers()
    server.response = response
    fire()
    return (await next.promise).delayMs
  }
  await poller.start()
  match(poller.notReady()!, /has no NameServers yet: .*lists no NameServer/)
  equal(await poll(''), 1000)
  equal(await poll('a:1;b:1'), 10_000)
  await poll('b:1;a:1')
  await poll('<html>')
  await poll('<html>')
  deepEqual([poller.addresses, poller.notReady()], [['a:1', 'b:1'], null])
  await poll('c:1')
  deepEqual(changes, ['a:1;b:1', 'c:1'])
  const pair = ['address_server_failed', 'name_servers_fetched']
  deepEqual(events, [...pair, ...pair])

  poller.isUsable = (addresses) => addresses.includes('d:1')
  for (const list of ['typo:1', 'typo:1', 'typo:1', 'typo:2', 'd:1']) await poll(list)
  deepEqual(changes.slice(2), ['c:1;typo:1', 'c:1;typo:2', 'd:1'])
  equal(events.filter((event) => event === 'name_servers_unusable').length, 1)
  poller.stop()
  equal(isCancelled, true)
})

test('the timeout can exceed 2^32 ms', async (t) => {
  const { url } = await startAddressServer(t, 'a:1')
  deepEqual(await fetchNameServers(url, { timeoutMs: 2 ** 33 }), ['a:1'])
})

import { once } from 'node:events'
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import type { TestContext } from 'node:test'

/** A list of NameServers, or a function that writes the response. */
export type AddressResponse =
  | string
  | ((response: ServerResponse, request: IncomingMessage) => void)

export interface AddressServer {
  /** host:port on loopback. */
  readonly domain: string
  readonly url: string
  /** The path of each request so far. */
  readonly paths: string[]
  response: AddressResponse
}

/** Starts an HTTP server that returns NameServers. It stops after the test. */
export async function startAddressServer(
  t: TestContext,
  first: AddressResponse,
): Promise<AddressServer> {
  const server = createServer((request, response) => {
    state.paths.push(request.url!)
    if (typeof state.response === 'string') response.end(state.response)
    else state.response(response, request)
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.after(() => server.close().closeAllConnections())
  const domain = `127.0.0.1:${(server.address() as AddressInfo).port}`
  const url = `http://${domain}/rocketmq/nsaddr`
  const state: AddressServer = { domain, url, paths: [], response: first }
  return state
}

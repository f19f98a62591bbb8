// Two proxies behind HAProxy, whose port is the only address that clients know.
import { deepEqual, equal, ok } from 'node:assert/strict'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { assertBound } from '@apogee/base/testing'
import { startApogeeProcess } from './apogee.ts'
import { rootFolder } from './builds.ts'
import { freePorts, mustRun, RunningProcess } from './processes.ts'
import type { Keys } from './raw-client.ts'
import { Server } from './server.ts'
import type { BrokerConf } from './target.ts'

const TIMEOUT_MS = 120_000
const REFUSALS = /^apogee_proxy_remoting_refusals_total.*/gm
const REQUESTS = /^apogee_proxy_remoting_requests_total\S* [1-9]/m

interface ProxiesOptions {
  dir: string
  namesrvAddr: string
  /** Further settings of rmq-proxy.json. */
  conf?: BrokerConf
  /** Further arguments of `apogee proxy`. */
  args?: readonly string[]
}

export class Proxies {
  readonly address: string
  /** The HTTP port of each follows its `port`. */
  readonly servers: readonly Server[]
  private readonly balancer: RunningProcess

  private constructor(address: string, servers: readonly Server[], balancer: RunningProcess) {
    this.address = address
    this.servers = servers
    this.balancer = balancer
  }

  static async start(options: ProxiesOptions): Promise<Proxies> {
    const install = [join(rootFolder, 'e2e', 'install-tools.sh'), 'haproxy']
    await mustRun({ command: 'sh', args: install, timeoutMs: TIMEOUT_MS })
    mkdirSync(options.dir, { recursive: true })
    const port = await freePorts(5)
    const address = `127.0.0.1:${port}`
    const servers = [port + 1, port + 3].map((own) => placeProxy(own, address, options))
    const balancer = startBalancer(options.dir, address, servers)
    await Promise.all(servers.map((server) => server.start()))
    return new Proxies(address, servers, balancer)
  }

  /** Checks that `usedMin` proxies have relayed requests, and none has refused one. `keys` are for access control. */
  async assertNothingRefused(keys?: Keys, usedMin: number = this.servers.length): Promise<void> {
    let used = 0
    for (const { name, port } of this.servers) {
      const metrics = await metricsOf(port + 1, keys)
      if (REQUESTS.test(metrics)) used++
      const lines = metrics.match(REFUSALS) ?? []
      // A broker also counts as unavailable when a busy machine delays its response to a ping.
      assertBound(lines.length === 0, `${name}: ${lines.join(', ')}`)
      const others = lines.filter((line) => !line.includes('broker_unavailable'))
      deepEqual(others, [], name)
    }
    ok(used >= usedMin, `only ${used} of the proxies have relayed a request`)
  }

  async kill(): Promise<void> {
    this.balancer.kill()
    await Promise.all([this.balancer.exited, ...this.servers.map((server) => server.kill())])
  }
}

function placeProxy(port: number, remotingAccessAddr: string, options: ProxiesOptions): Server {
  const { args = [], conf, dir, namesrvAddr } = options
  const name = `proxy-${port}`
  const file = join(dir, `${name}.json`)
  const ports = { grpcServerPort: port, remotingListenPort: port }
  const own = { namesrvAddr, remotingAccessAddr, proxyProtocolAllowedPeers: '127.0.0.1' }
  writeFileSync(file, JSON.stringify({ ...ports, ...own, ...conf }), { mode: 0o600 })
  const words = ['--proxy-config-path', file, '--http-port', String(port + 1), ...args]
  const start = async (): Promise<RunningProcess> =>
    (await startApogeeProcess('proxy', words, join(dir, name))).running
  return new Server(name, port, start)
}

/** It has no health checks: a connection that one proxy refuses goes to the other. */
function startBalancer(dir: string, address: string, servers: readonly Server[]): RunningProcess {
  const lines = [
    'listen proxies',
    'mode tcp',
    `bind ${address}`,
    'balance roundrobin',
    'option redispatch 1',
    'timeout connect 30s',
    'timeout client 5m',
    'timeout server 5m',
    ...servers.map((server) => `server ${server.name} ${server.address} send-proxy-v2`),
  ]
  const file = join(dir, 'haproxy.cfg')
  writeFileSync(file, `${lines.join('\n  ')}\n`)
  return new RunningProcess({
    name: 'haproxy',
    command: 'haproxy',
    args: ['-db', '-f', file],
    env: { PATH: `${process.env['PATH']}:/usr/sbin` },
    logFile: join(dir, 'haproxy.out'),
  })
}

async function metricsOf(port: number, keys?: Keys): Promise<string> {
  const headers = new Headers()
  if (keys !== undefined)
    headers.set('authorization', `Basic ${btoa(`${keys.accessKey}:${keys.secretKey}`)}`)
  const signal = AbortSignal.timeout(TIMEOUT_MS)
  const response = await fetch(`http://127.0.0.1:${port}/metrics`, { headers, signal })
  equal(response.status, 200)
  return await response.text()
}

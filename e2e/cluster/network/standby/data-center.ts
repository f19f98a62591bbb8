// The servers of one site. They share a network namespace, and have access control and enforced, verified TLS.
import { equal } from 'node:assert/strict'
import { once } from 'node:events'
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { connect } from 'node:tls'
import { RequestCode, SITE_STATUS_KEY, type SiteStatus } from '@apogee/protocol'
import { type Admin, connectAdmin } from 'apogee'
import { ADMIN, accessConf, apacheProxyAccessConf } from '../../../access/conf.ts'
import { untilBooted } from '../../../harness/apogee.ts'
import { BrokerNode, type Host } from '../../../harness/broker-node.ts'
import { apogeeBin } from '../../../harness/builds.ts'
import { mustRun, RunningProcess } from '../../../harness/processes.ts'
import { RawClient } from '../../../harness/raw-client.ts'
import { Server } from '../../../harness/server.ts'
import { type BrokerConf, writeNamesrvConf } from '../../../harness/target.ts'
import { until } from '../../../harness/until.ts'

export const WAIT_MS = 120_000
export const NAMESRV_PORT = 9876
export const PROXY_PORT = 9080
const FIRST_BROKER_PORT = 10_911
const PORTS_PER_BROKER = 10

interface DataCenterOptions {
  readonly dir: string
  readonly host: Host
  /** Settings for all brokers. */
  readonly conf: BrokerConf
  /** A self-signed certificate for both sites. */
  readonly certFile: string
  readonly keyFile: string
}

export class DataCenter {
  readonly host: Host
  readonly namesrv: Server
  readonly brokers: BrokerNode[] = []
  private readonly proxies: Server[] = []
  private readonly options: DataCenterOptions
  private readonly ca: string
  private readonly clients = new Map<BrokerNode, RawClient>()

  constructor(options: DataCenterOptions) {
    mkdirSync(options.dir, { recursive: true })
    this.options = options
    this.host = options.host
    this.ca = readFileSync(options.certFile, 'utf8')
    const conf = { ...accessConf, bindAddress: this.host.address, listenPort: NAMESRV_PORT }
    this.namesrv = this.server('namesrv', NAMESRV_PORT, ['-c', writeNamesrvConf(options.dir, conf)])
  }

  /** The broker runs after the next `start`. The brokers of each name are called n0, n1 and so on. */
  async placeBroker(brokerName: string): Promise<BrokerNode> {
    const name = `n${this.brokersOf(brokerName).length}`
    const node = await BrokerNode.place({
      kind: 'apogee',
      dir: join(this.options.dir, `${brokerName}-${name}`),
      name,
      brokerName,
      brokerId: 0,
      role: 'ASYNC_MASTER',
      namesrvAddr: this.namesrv.address,
      host: this.host,
      port: FIRST_BROKER_PORT + PORTS_PER_BROKER * this.brokers.length,
      usesProductDefaults: true,
      conf: { ...accessConf, ...this.options.conf },
    })
    node.command = this.command('broker')
    this.brokers.push(node)
    return node
  }

  placeProxy(remotingAccessAddr: string): void {
    const file = join(this.options.dir, 'rmq-proxy.json')
    const conf = {
      ...apacheProxyAccessConf,
      namesrvAddr: this.namesrv.address,
      grpcServerPort: PROXY_PORT,
      remotingListenPort: PROXY_PORT,
      remotingAccessAddr,
    }
    writeFileSync(file, JSON.stringify(conf), { mode: 0o600 })
    const args = ['--proxy-config-path', file, '--host', this.host.address]
    this.proxies.push(this.server('proxy', PROXY_PORT, args))
  }

  brokersOf(name: string): BrokerNode[] {
    return this.brokers.filter(({ brokerName }) => brokerName === name)
  }

  /** Starts the servers that are down. */
  async start(): Promise<void> {
    await this.namesrv.start()
    const down = [...this.brokers, ...this.proxies].filter(({ isRunning }) => !isRunning)
    const starts = down.map((server) => server.start())
    await Promise.allSettled(starts)
    await Promise.all(starts)
  }

  async kill(): Promise<void> {
    await Promise.all([...this.brokers, ...this.proxies, this.namesrv].map((one) => one.kill()))
  }

  /** Runs the CLI at this site, so that it reaches the other one only over the link. Rejects if it fails. */
  apogee(words: string): Promise<string> {
    const [command, ...args] = [...this.host.command, process.execPath, apogeeBin]
    args.push(...words.split(' '), '-n', this.namesrv.address, '--tls-ca', this.options.certFile)
    const env = { APOGEE_ACCESS_KEY: ADMIN.accessKey, APOGEE_SECRET_KEY: ADMIN.secretKey }
    return mustRun({ command, args, env, timeoutMs: WAIT_MS })
  }

  /** Returns the rows of a command's table. */
  async rows<Row>(words: string): Promise<Row[]> {
    return (JSON.parse(await this.apogee(`${words} -o json`)) as { items: Row[] }).items
  }

  connectAdmin(): Promise<Admin> {
    return connectAdmin({
      nameservers: this.namesrv.address,
      credentials: ADMIN,
      tls: { ca: this.ca },
      requestTimeoutMs: WAIT_MS,
    })
  }

  /** Returns the administrator's connection to a broker. It stays open until the broker closes it. */
  async client(node: BrokerNode): Promise<RawClient> {
    const known = this.clients.get(node)
    if (known?.isClosed === false) return known
    const socket = connect({ host: this.host.address, port: node.port, ca: this.ca }).setNoDelay()
    const client = new RawClient(socket)
    await once(socket, 'secureConnect', { signal: AbortSignal.timeout(WAIT_MS) })
    client.keys = ADMIN
    this.clients.set(node, client)
    return client
  }

  /** Rejects if the broker knows no other site. */
  async status(node: BrokerNode): Promise<SiteStatus> {
    const { table } = await this.ask<{ table: Record<string, string> }>(
      node,
      RequestCode.GET_BROKER_RUNTIME_INFO,
    )
    return JSON.parse(table[SITE_STATUS_KEY]!) as SiteStatus
  }

  async leader(brokerName: string): Promise<BrokerNode> {
    let leader!: BrokerNode
    await until(`${brokerName} has a leader`, WAIT_MS, async () => {
      for (leader of this.brokersOf(brokerName)) {
        const status = await this.ask<{ master: boolean }>(leader, RequestCode.GET_BROKER_HA_STATUS)
        if (status.master) return true
      }
      return false
    })
    return leader
  }

  /** Waits until the brokers are standbys that are less than a second behind. */
  async untilFollowing(brokers: readonly BrokerNode[] = this.brokers): Promise<void> {
    for (const node of brokers) {
      let status: SiteStatus | undefined
      const isFollowing = async (): Promise<boolean> => {
        status = await this.status(node)
        const { canBePromoted, lag, problem, source } = status
        return canBePromoted && source !== null && problem === null && lag !== null && lag.ms < 1000
      }
      await until(`${node.address} follows`, WAIT_MS, isFollowing, {
        state: () => JSON.stringify(status),
      })
    }
  }

  private async ask<Body>(node: BrokerNode, request: number): Promise<Body> {
    const { body, code, remark } = await (await this.client(node)).request(request, {})
    equal(code, 0, `${node.address}: ${remark}`)
    return JSON.parse(body.toString()) as Body
  }

  private command(server: string): string[] {
    const { certFile, keyFile } = this.options
    const identity = ['--tls-cert', certFile, '--tls-key', keyFile]
    return [apogeeBin, server, ...identity, '--tls-peer-ca', certFile, '--tls-mode', 'enforcing']
  }

  private server(name: string, port: number, own: readonly string[]): Server {
    const { dir, host } = this.options
    const [command, ...args] = [...host.command, process.execPath, ...this.command(name), ...own]
    const options = { name, command: command!, args, cwd: dir, logFile: join(dir, `${name}.out`) }
    return new Server(name, port, () => untilBooted(new RunningProcess(options)), host.address)
  }
}

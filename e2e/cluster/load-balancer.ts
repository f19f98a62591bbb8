// Runs HAProxy in front of three Raft members, with the shipped configuration moved to loopback ports.
import { match } from 'node:assert/strict'
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { connect } from 'node:net'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { isTimingRun } from '@apogee/base/testing'
import { rootFolder } from '../harness/builds.ts'
import { freePorts, mustRun, RunningProcess } from '../harness/processes.ts'
import type { BrokerConf } from '../harness/target.ts'
import { until } from '../harness/until.ts'

const CONFIGURATION = join(rootFolder, 'deploy', 'compose', 'haproxy.cfg')
const TIMEOUT_MS = 120_000
/** The balancer and each member get a block of adjacent ports, which replace these ports in this order. */
const PORTS = { vip: '10913', grpc: '8081', client: '10915', http: '8082' }
const BLOCK = Object.values(PORTS)

const portIn = (block: number, shipped: string): number => block + BLOCK.indexOf(shipped)
const addressIn = (block: number, shipped: string): string => `127.0.0.1:${portIn(block, shipped)}`

/**
 * A member that shares its cores with all clients can stall for a second. The shipped checks then close its connections,
 * as for a hung member. Only the timing run has an idle machine.
 */
const CHECK_TIMEOUT = isTimingRun() ? '' : '  timeout check 2s\n'

function configurationOf(own: number, members: readonly number[]): string {
  return readFileSync(CONFIGURATION, 'utf8')
    .replace(/^defaults\n/m, `$&${CHECK_TIMEOUT}`)
    .replaceAll(/^resolvers .*\n( .*\n)*| resolvers \w+/gm, '')
    .replaceAll(/bind :(\d+)/g, (_, port: string) => `bind ${addressIn(own, port)}`)
    .replaceAll(/broker-(\d):(\d+)/g, (_, index: string, port: string) => {
      const block = members[Number(index)]!
      return `${addressIn(block, port)} port ${portIn(block, PORTS.http)}`
    })
    .concat(`global\n  stats socket ${addressIn(own, PORTS.http)} level admin\n`)
}

function memberConfOf(stableAddress: string, block: number): BrokerConf {
  return {
    dLegerClientAddress: stableAddress,
    dLegerClientPort: portIn(block, PORTS.client),
    grpcServerPort: portIn(block, PORTS.grpc),
    httpPort: portIn(block, PORTS.http),
  }
}

export class LoadBalancer {
  readonly grpcAddress: string
  /** The settings that put each member behind this balancer. */
  readonly memberConfs: readonly BrokerConf[]
  private readonly running: RunningProcess
  private readonly adminPort: number
  private readonly stableAddress: string

  private constructor(running: RunningProcess, own: number, members: readonly number[]) {
    this.running = running
    this.adminPort = portIn(own, PORTS.http)
    this.grpcAddress = addressIn(own, PORTS.grpc)
    // The Helm chart and the compose file use a host name, to which Java reacts differently.
    this.stableAddress = `localhost:${portIn(own, PORTS.client)}`
    this.memberConfs = members.map((block) => memberConfOf(this.stableAddress, block))
  }

  static async start(dir: string): Promise<LoadBalancer> {
    const install = [join(rootFolder, 'e2e', 'install-tools.sh'), 'haproxy']
    await mustRun({ command: 'sh', args: install, timeoutMs: TIMEOUT_MS })
    const own = await freePorts(4 * BLOCK.length)
    const members = [1, 2, 3].map((index) => own + index * BLOCK.length)
    const file = join(dir, 'haproxy.cfg')
    mkdirSync(dir, { recursive: true })
    writeFileSync(file, configurationOf(own, members))
    const running = new RunningProcess({
      name: 'haproxy',
      command: 'haproxy',
      args: ['-db', '-f', file],
      env: { PATH: `${process.env['PATH']}:/usr/sbin` },
      logFile: join(dir, 'haproxy.out'),
    })
    return new LoadBalancer(running, own, members)
  }

  /** Directs the connections that are opened during `work` to one member. They stay there afterwards. */
  async through(member: number, work: () => Promise<void>): Promise<void> {
    let servers: string[][] = []
    await until('HAProxy reports all members as up', TIMEOUT_MS, async () => {
      const rows = (await this.ask('show stat')).split('\n').map((line) => line.split(','))
      servers = rows.filter(([, name = '']) => /^n\d$/.test(name))
      return servers.length > 0 && servers.every((fields) => fields.includes('UP'))
    })
    const weighOthers = async (weight: number): Promise<void> => {
      for (const [backend, name] of servers) {
        if (name === `n${member}`) continue
        const error = await this.ask(`set weight ${backend}/${name} ${weight}`)
        if (error !== '') throw new Error(`HAProxy: ${error}`)
      }
    }
    await weighOthers(0)
    await work()
    await weighOthers(1)
  }

  async untilReady(member: number): Promise<void> {
    const url = `http://127.0.0.1:${this.memberConfs[member]!['httpPort']}/readyz`
    await until(`member ${member} is ready`, TIMEOUT_MS, async () => {
      const response = await fetch(url, { signal: AbortSignal.timeout(TIMEOUT_MS) })
      await response.arrayBuffer()
      return response.ok
    })
  }

  /** Returns the settings of a new member, which gets connections after `replace`. */
  async newMemberConf(): Promise<BrokerConf> {
    return memberConfOf(this.stableAddress, await freePorts(BLOCK.length))
  }

  /** Directs new remoting connections to the member with these settings, instead of the one at that position. */
  async replace(member: number, { dLegerClientPort, httpPort }: BrokerConf): Promise<void> {
    const server = `set server remoting/n${member}`
    await this.ask(`${server} check-port ${httpPort}`)
    await this.ask(`${server} addr 127.0.0.1 port ${dLegerClientPort}`)
    const ports = new RegExp(` ${dLegerClientPort} .* ${httpPort} `)
    match(await this.ask('show servers state remoting'), ports)
  }

  async kill(): Promise<void> {
    this.running.kill()
    await this.running.exited
  }

  private async ask(command: string): Promise<string> {
    const signal = AbortSignal.timeout(TIMEOUT_MS)
    const socket = connect({ host: '127.0.0.1', port: this.adminPort, signal })
    socket.write(`${command}\n`)
    return (await text(socket)).trim()
  }
}

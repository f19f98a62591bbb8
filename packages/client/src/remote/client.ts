import type { Env } from '@apogee/env'
import {
  addressBytes,
  encodeBody,
  HeartbeatData,
  RequestCode,
  UniqKeySource,
} from '@apogee/protocol'
import {
  type ClientRequest,
  type RemotingClientOptions,
  remotingClientDefaults,
  routePing,
  Signer,
} from '@apogee/remoting'
import { checkObject, checkOptions, checkTls, warnOfUnusedTls } from '../api/check-options.ts'
import type { ClientLogger, RocketMQOptions } from '../api/options.ts'
import { type Surroundings, secureContextOf, surroundings } from '../default-env.ts'
import { clientLog, LineLog } from '../observe/client-log.ts'
import { StatusHub } from '../observe/status-hub.ts'
import type { Client } from './contract.ts'
import { MemberTable } from './member-table.ts'
import { instanceOf, NameServers, nameServerAddresses } from './name-servers.ts'
import { Reconnector } from './reconnector.ts'
import { RemoteCalls } from './remote-calls.ts'
import { RouteTable } from './route-table.ts'
import { serverRequests } from './server-requests.ts'
import { startTimeout } from './start-wait.ts'

/** Range of the random number in the default of `instanceName`. */
const INSTANCE_RANDOM_BOUND = 0x7fff_ffff

/** Instance name in the paths of local offsets when the user has set none, as in Java. */
const DEFAULT_INSTANCE = 'DEFAULT'

/**
 * The connections, routes and heartbeats that the producers and consumers of a RocketMQ object share (Java:
 * MQClientInstance).
 */
export class ClientInstance implements Client {
  readonly clientId: string
  readonly env: Env
  readonly log: ClientLogger
  readonly namespace: string | null
  readonly unitName: string | null
  readonly requestTimeoutMs: number
  readonly startTimeoutMs: number
  readonly homeFolder: string
  readonly localName: string
  readonly offsetFolders: Set<string>
  readonly uniqKeys: UniqKeySource
  /** Keeps the process alive until the returned function is called. */
  readonly holdProcess: () => () => void
  readonly status: StatusHub = new StatusHub()
  readonly remote: RemoteCalls
  readonly nameServers: NameServers
  readonly routes: RouteTable
  readonly members: MemberTable
  private readonly reconnector: Reconnector
  isClosing = false
  private closing: Promise<void> | null = null

  /** Makes the client without connecting to a server. Throws RMQ_INVALID_ARGUMENT. */
  constructor(options: RocketMQOptions, around: Surroundings) {
    const { env } = around
    const addresses = nameServerAddresses(options.nameservers ?? around.namesrvAddr ?? undefined)
    this.namespace = options.namespace ?? instanceOf(addresses)
    const clientIp = options.clientIp ?? around.clientIp
    const random = env.random.below(INSTANCE_RANDOM_BOUND)
    this.env = env
    this.log = clientLog(options.logger, env.clock, around.writeLine)
    checkOptions('new RocketMQ', options, this.log)
    if (options.tls && options.tls !== true) warnOfUnusedTls(options.tls, this.log)
    this.unitName = options.unitName ?? null
    this.requestTimeoutMs = options.requestTimeoutMs ?? 3_000
    this.startTimeoutMs = startTimeout(options.startTimeoutMs ?? 30_000)
    this.homeFolder = around.homeFolder
    this.holdProcess = around.holdProcess ?? (() => () => undefined)
    this.offsetFolders = around.offsetFolders
    const { instanceName } = options
    this.clientId = clientIdOf(clientIp, instanceName ?? `${around.processId}#${random}`, options)
    this.localName = clientIdOf(clientIp, instanceName ?? DEFAULT_INSTANCE, options)
    const ip = addressBytes(clientIp) ?? new Uint8Array(4)
    this.uniqKeys = new UniqKeySource(ip, around.processId, random, around.zoneOffsetMs)
    const { status, log } = this
    const signer = options.credentials === undefined ? null : new Signer(options.credentials)
    const registry = serverRequests(() => this.members, log)
    const ping = (address: string): ClientRequest => this.ping(address)
    this.remote = new RemoteCalls(remotingOptions(options), {
      env,
      log,
      registry,
      status,
      signer,
      ping,
    })
    const { remote } = this
    this.nameServers = new NameServers(addresses, { remote, env, status })
    const { nameServers, requestTimeoutMs } = this
    this.routes = new RouteTable(
      { pollIntervalMs: options.pollNameServerIntervalMs ?? 30_000, timeoutMs: requestTimeoutMs },
      { env, log, status, nameServers },
    )
    this.members = this.createMembers(options)
    this.reconnector = new Reconnector({ env, remote, wanted: () => this.members.brokersWanted() })
    this.listen()
  }

  /**
   * Closes all connections. The owner has to close producers and consumers first. Further calls return the same
   * promise.
   */
  close(): Promise<void> {
    this.isClosing = true
    this.closing ??= this.closeNow()
    return this.closing
  }

  private async closeNow(): Promise<void> {
    this.reconnector.close()
    this.members.close()
    this.routes.close()
    await this.remote.close()
    this.status.close()
    if (this.log instanceof LineLog) this.log.flush()
  }

  private createMembers(options: RocketMQOptions): MemberTable {
    const { clientId, env, log, remote, routes } = this
    const heartbeatIntervalMs = options.heartbeatBrokerIntervalMs ?? 30_000
    return new MemberTable(
      { clientId, heartbeatIntervalMs, timeoutMs: this.requestTimeoutMs },
      { env, log, remote, routes, isNameServer: (address) => this.isOnlyNameServer(address) },
    )
  }

  /** A proxy is both the NameServer and every broker. */
  private isOnlyNameServer(address: string): boolean {
    return this.nameServers.has(address) && this.routes.brokerNameOf(address) === null
  }

  private listen(): void {
    const { members, remote, routes } = this
    remote.listen({
      opened: (connection) => members.connectionOpened(connection),
      lost: (address) => routes.refreshTopicsOf(address),
    })
    routes.listen({
      added: (addresses) => members.brokersAdded(addresses),
      removed: (addresses) => {
        for (const address of addresses) remote.drop(address)
      },
    })
  }

  /**
   * Makes the request that tests whether a server is alive. Brokers get a heartbeat without producers and consumers,
   * which changes nothing there. NameServers get a request with a short answer.
   */
  private ping(address: string): ClientRequest {
    if (this.isOnlyNameServer(address)) return routePing(address)
    const body = encodeBody(HeartbeatData, {
      clientID: this.clientId,
      producerDataSet: [],
      consumerDataSet: [],
      heartbeatFingerprint: 0,
      withoutSub: false,
    })
    return { code: RequestCode.HEART_BEAT, fields: new Map(), body }
  }
}

/**
 * Makes a client. If the user has given no logger, the client writes warnings and errors to stderr when `isTelling` is
 * set, and logs nothing otherwise.
 */
export function createClient(options: RocketMQOptions, isTelling = false): ClientInstance {
  checkObject('new RocketMQ', options)
  if (options.tls && options.tls !== true) checkTls(options.tls, secureContextOf)
  const around = surroundings(options.env)
  return new ClientInstance(options, isTelling ? around : { ...around, writeLine: null })
}

function clientIdOf(ip: string, instance: string, options: RocketMQOptions): string {
  const unit = options.unitName === undefined ? '' : `@${options.unitName}`
  return `${ip}@${instance}${unit}`
}

function remotingOptions(options: RocketMQOptions): Partial<RemotingClientOptions> {
  const { tls, connectTimeoutMs = 3_000, headers = 'binary' } = options
  return {
    connectTimeoutMs,
    liveness: { idleMs: options.pingIdleMs ?? 5_000, timeoutMs: options.pingTimeoutMs ?? 3_000 },
    // The answer to a batch has the ids of all its messages in its header. Java accepts headers up to the length of a
    // frame.
    headerSizeMax: remotingClientDefaults.frameSizeMax,
    serializeType: headers === 'json' ? 0 : 1,
    ...(tls === undefined ? {} : { tls: tls === true ? {} : tls }),
  }
}

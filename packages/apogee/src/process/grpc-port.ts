import { ApogeeError, type Logger } from '@apogee/base'
import type { Listener, ProxyHeaderOptions, Socket } from '@apogee/env'
import { proxyHeaderOptions } from '@apogee/ha/peer-filter'
import type { ProxyAddresses } from '@apogee/protocol'
import type { ServedGrpc } from '@apogee/proxy'
import { hostAndPort, parseAddress } from '@apogee/remoting'
import { defaultIdentity } from '../tls/self-signed.ts'
import { LazyServer, type SocketServer } from './lazy-server.ts'
import { ProtocolSwitch } from './protocol-switch.ts'
import type { Part, PartDeps } from './server-process.ts'

interface GrpcPortOptions {
  host: string
  /** 0 = any free port, -1 = none. */
  port: number
  /** Whether the user has named the port. Only then does the start fail when it is taken. */
  isPortAsked: boolean
  /** The port that serves remoting clients as well. */
  remoting?: RemotingPort
  /** Address for the banner, when clients are told another one than `host`. */
  advertisedHost?: string
  /** The value of proxyProtocolAllowedPeers. */
  balancers?: string
}

export interface RemotingPort {
  /** The value of remotingListenPort. 0 = any free port, -1 = none. */
  port: number
  /** Whether the start fails when the port is taken. */
  isRequired: boolean
  /** The value of remotingAccessAddr. */
  accessAddress: string
  load(): Promise<SocketServer>
}

type GrpcPortDeps = Pick<PartDeps, 'env' | 'tls'> & { log: Logger }

/**
 * Listens for gRPC clients, and on remotingListenPort also for remoting clients. `load` is called with the first gRPC
 * client and brings the code that serves them. Returns null when no port is open. Rejects with GRPC_BIND_FAILED or
 * PROXY_BIND_FAILED.
 */
export async function startGrpcPort(
  options: GrpcPortOptions,
  deps: GrpcPortDeps,
  load: () => Promise<ServedGrpc>,
): Promise<Part | null> {
  const { advertisedHost, host, port, remoting } = options
  const servers = new ProxyPorts(options, deps, load)
  const ports: Part['ports'] = {}
  const addresses: { what: string; address: string }[] = []
  const isShared = port > 0 && port === remoting?.port
  const grpc = port < 0 ? null : await servers.openGrpc(isShared)
  if (grpc !== null) {
    ports.grpc = grpc
    addresses.push({ what: 'grpc', address: `${advertisedHost ?? host}:${grpc}` })
  }
  if (remoting !== undefined && remoting.port >= 0) {
    const second = isShared && grpc !== null ? grpc : await servers.openRemoting(remoting)
    if (second !== null) {
      ports.grpcSecond = second
      const given = remoting.accessAddress || (advertisedHost ?? host)
      const address = parseAddress(given) === null ? hostAndPort(given, second) : given
      addresses.push({ what: 'proxy', address })
    }
  }
  if (addresses.length === 0) return null
  return {
    name: 'grpc',
    addresses,
    host,
    ports,
    store: null,
    notReady: () => null,
    metrics: () => servers.all.flatMap(({ served }) => [...(served?.metrics() ?? [])]),
    isIdle: () => servers.all.every(({ isIdle }) => isIdle),
    leave: () => servers.grpc.served?.leave(),
    stop: (graceMs) => servers.stop(graceMs),
  }
}

/** Returns the addresses of a part that `startGrpcPort` has started. */
export function proxyAddressesOf({ addresses }: Part): ProxyAddresses {
  const find = (kind: string): string | null =>
    addresses.find(({ what }) => what === kind)?.address ?? null
  return { grpcAddress: find('grpc'), remotingAddress: find('proxy') }
}

class ProxyPorts {
  readonly grpc: LazyServer<ServedGrpc>
  readonly all: LazyServer<SocketServer>[]
  private readonly options: GrpcPortOptions
  private readonly deps: GrpcPortDeps
  private readonly proxyHeader: ProxyHeaderOptions
  private readonly listeners: Listener[] = []
  private readonly protocols: ProtocolSwitch | null = null

  constructor(options: GrpcPortOptions, deps: GrpcPortDeps, load: () => Promise<ServedGrpc>) {
    const { env, log } = deps
    this.options = options
    this.deps = deps
    this.proxyHeader = proxyHeaderOptions(options.balancers ?? '', env, log)
    this.grpc = new LazyServer(load, (err) => {
      log.error(
        { event: 'grpc_failed', err },
        'The gRPC server could not be loaded; its pending connections were closed',
      )
    })
    this.all = [this.grpc]
    const port = options.remoting
    if (port === undefined) return
    const remoting = new LazyServer(
      () => port.load(),
      (err) => {
        log.error(
          { event: 'remoting_proxy_failed', err },
          'The proxy for remoting clients could not be loaded; its pending connections were closed',
        )
      },
    )
    this.all.push(remoting)
    this.protocols = new ProtocolSwitch(env.clock, { grpc: this.grpc, remoting })
  }

  /** Resolves to the port, or to null when it is taken and was not asked for. */
  async openGrpc(isShared: boolean): Promise<number | null> {
    const { host, isPortAsked, port } = this.options
    try {
      return await this.listen(port, isShared ? this.protocols! : this.grpc)
    } catch (cause) {
      const { message } = cause as Error
      const text = `cannot listen on ${host}:${port} for gRPC clients: ${message}`
      if (isPortAsked) throw new ApogeeError('GRPC_BIND_FAILED', text, { cause })
      this.deps.log.warn(
        { event: 'grpc_port_taken', port },
        `The default gRPC port cannot be opened, so gRPC clients are not served: ${message}`,
      )
      return null
    }
  }

  /** Resolves to the port, or to null when it is taken and not required. */
  async openRemoting({ isRequired, port }: RemotingPort): Promise<number | null> {
    try {
      return await this.listen(port, this.protocols!)
    } catch (err) {
      if (isRequired) {
        await this.stop(0)
        const text = `cannot listen on ${this.options.host}:${port} for remotingListenPort: ${(err as Error).message}`
        throw new ApogeeError('PROXY_BIND_FAILED', text, { cause: err })
      }
      this.deps.log.warn(
        { event: 'grpc_second_port_taken', port, err },
        'remotingListenPort cannot be opened, so the proxy serves only gRPC clients, on grpcServerPort',
      )
      return null
    }
  }

  async stop(graceMs: number): Promise<void> {
    for (const listener of this.listeners) listener.close()
    this.protocols?.close()
    await Promise.all(this.all.map((server) => server.stop(graceMs)))
  }

  /** Resolves to the port that was opened. */
  private async listen(port: number, server: { accept(socket: Socket): void }): Promise<number> {
    // Most gRPC clients use TLS unless they are told otherwise, so this port offers it in every mode.
    const { env, tls = defaultIdentity } = this.deps
    const { proxyHeader } = this
    await new Promise<void>((resolve, reject) => {
      const listener = env.net.listen(
        { host: this.options.host, port, tls, tlsProtocols: ['h2'], proxyHeader },
        (socket) => server.accept(socket),
        (error) => (error === null ? resolve() : reject(error)),
      )
      this.listeners.push(listener)
    })
    return this.listeners.at(-1)!.port
  }
}

import type {
  Clock,
  ConnectOptions,
  Listener,
  ListenOptions,
  LookupDone,
  Net,
  Socket,
} from '@apogee/env'
import { type Cable, CableSocket } from './cable-socket.ts'
import { type Cables, CLIENTS, connectionKey } from './cables.ts'
import type { FaultRules } from './fault-rules.ts'
import { FaultSocket } from './fault-socket.ts'

/** The faults that are planned in a cluster. */
export interface FaultPlan {
  readonly rules: FaultRules
  readonly cables: Cables
}

/**
 * The network of a node's process, with the planned faults. Rules for requests apply to the connections that the node
 * accepts. Cuts and delays apply at one end of each connection: at the end that connects when both are nodes, else at
 * the node.
 */
export class FaultNet implements Net {
  private readonly net: Net
  private readonly node: string
  private readonly plan: FaultPlan
  private readonly clock: Clock
  private readonly sockets = new Set<CableSocket>()
  /** The `connectionKey` of each connection that this node has opened. */
  private readonly dialled = new Map<Socket, string>()
  private readonly forgetCables: () => void

  constructor(net: Net, node: string, plan: FaultPlan, clock: Clock) {
    this.net = net
    this.node = node
    this.plan = plan
    this.clock = clock
    this.forgetCables = plan.cables.onChange(() => {
      for (const socket of this.sockets) socket.changed()
    })
  }

  listen(
    options: ListenOptions,
    accept: (socket: Socket) => void,
    ready: (error: Error | null, port: number) => void,
  ): Listener {
    const { cables, rules } = this.plan
    const withFaults = (socket: Socket): void => {
      const cabled = this.cabled(socket, this.toClients(socket))
      // Replication connections carry the log, which has no requests that rules could match.
      const isLog = cables.isReplication(socket.localPort)
      accept(isLog ? cabled : new FaultSocket(cabled, this.node, rules, this.clock))
    }
    return this.net.listen(options, withFaults, (error, port) => {
      if (error === null) cables.listens(this.node, port)
      ready(error, port)
    })
  }

  lookup(host: string, done: LookupDone): void {
    this.net.lookup(host, done)
  }

  connect(options: ConnectOptions): Socket {
    const { cables } = this.plan
    const inner = this.net.connect(options)
    const socket = this.cabled(inner, this.toNode(options.port))
    const { events } = inner
    inner.events = {
      ...events,
      connected: () => {
        const connection = connectionKey(inner.localPort, options.port)
        this.dialled.set(inner, connection)
        cables.connected(connection)
        events.connected?.()
      },
    }
    return socket
  }

  /** Drops what waits in the connections, because the process has ended. */
  close(): void {
    this.forgetCables()
    for (const socket of this.sockets) socket.forget()
    this.sockets.clear()
    for (const connection of this.dialled.values()) this.plan.cables.closed(connection)
    this.dialled.clear()
  }

  private cabled(inner: Socket, cable: Cable): CableSocket {
    const socket = new CableSocket(inner, cable, this.clock, () => {
      this.sockets.delete(socket)
      const connection = this.dialled.get(inner)
      if (connection !== undefined) this.plan.cables.closed(connection)
      this.dialled.delete(inner)
    })
    this.sockets.add(socket)
    return socket
  }

  private toNode(port: number): Cable {
    const { node } = this
    const { cables } = this.plan
    return {
      get isOutCut() {
        return cables.isCut(node, cables.ownerOf(port))
      },
      get isInCut() {
        return cables.isCut(cables.ownerOf(port), node)
      },
      get delayMs() {
        return cables.isReplication(port) ? cables.delayMs(node, cables.ownerOf(port)) : 0
      },
    }
  }

  private toClients(socket: Socket): Cable {
    const { node } = this
    const { cables } = this.plan
    const connection = connectionKey(socket.remotePort, socket.localPort)
    // A connection between two nodes is cut at the end that connects.
    const isClient = (): boolean => !cables.isFromNode(connection)
    return {
      get isOutCut() {
        return !cables.isWhole && isClient() && cables.isCut(node, CLIENTS)
      },
      get isInCut() {
        return !cables.isWhole && isClient() && cables.isCut(CLIENTS, node)
      },
      delayMs: 0,
    }
  }
}

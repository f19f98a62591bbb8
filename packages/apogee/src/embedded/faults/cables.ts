import { ApogeeError } from '@apogee/base'

/** Stands for everything outside of the cluster: the clients of the test and of other processes. */
export const CLIENTS = 'clients'

/** Identifies a connection by both ports, because the system reuses a source port for different destinations. */
export function connectionKey(sourcePort: number, destinationPort: number): string {
  return `${sourcePort}>${destinationPort}`
}

/** An injected network partition or replication delay. */
export interface LinkFault {
  /** Removes the fault and delivers the data that was held back. */
  heal(): void
}

interface Cut extends LinkFault {
  readonly from: ReadonlySet<string>
  readonly to: ReadonlySet<string>
  readonly oneWay: boolean
}

interface Slow extends LinkFault {
  readonly node: string
  readonly delayMs: number
}

/**
 * The network links between the nodes of a cluster, and between nodes and clients: which links are cut, which are slow,
 * and which node owns which port. As with TCP, a cut link loses nothing: bytes, and the news that a connection was
 * closed, wait until the link is healed.
 */
export class Cables {
  private cuts: Cut[] = []
  private slow: Slow[] = []
  private readonly nodes: () => readonly string[]
  private readonly listeners = new Set<() => void>()
  /** Node by the port that it listens on. A killed node keeps its ports. */
  private readonly listening = new Map<number, string>()
  /** The connections that nodes have made: see `connectionKey`. */
  private readonly dialled = new Set<string>()
  private readonly replicationPorts = new Set<number>()

  /** `nodes` returns the names of all nodes. */
  constructor(nodes: () => readonly string[]) {
    this.nodes = nodes
  }

  /** Whether no link is cut. */
  get isWhole(): boolean {
    return this.cuts.length === 0
  }

  /** Whether no link is cut or slow. */
  get isSound(): boolean {
    return this.isWhole && this.slow.length === 0
  }

  /** Calls `listener` when a link is cut, slowed down or healed. Returns a function that removes the listener. */
  onChange(listener: () => void): () => void {
    this.listeners.add(listener)
    return () => this.listeners.delete(listener)
  }

  listens(node: string, port: number): void {
    this.listening.set(port, node)
  }

  /** Marks a port on which slaves copy the log: the bytes there are not frames of the remoting protocol. */
  replicates(port: number): void {
    this.replicationPorts.add(port)
  }

  isReplication(port: number): boolean {
    return this.replicationPorts.has(port)
  }

  connected(connection: string): void {
    this.dialled.add(connection)
  }

  closed(connection: string): void {
    this.dialled.delete(connection)
  }

  /** Name of the node that listens on a port; CLIENTS when no node does. */
  ownerOf(port: number): string {
    return this.listening.get(port) ?? CLIENTS
  }

  /** Whether a node has made this connection, rather than a client. */
  isFromNode(connection: string): boolean {
    return this.dialled.has(connection)
  }

  /** Whether bytes sent by `from` do not arrive at `to`. */
  isCut(from: string, to: string): boolean {
    if (this.cuts.length === 0) return false
    return this.cuts.some(
      (cut) =>
        (cut.from.has(from) && cut.to.has(to)) ||
        (!cut.oneWay && cut.from.has(to) && cut.to.has(from)),
    )
  }

  /** Delay of the log between a master and its slave, ms. The longest delay of the two nodes counts. */
  delayMs(a: string, b: string): number {
    const found = this.slow.filter(({ node }) => node === a || node === b)
    return found.reduce((most, { delayMs }) => Math.max(most, delayMs), 0)
  }

  /** Cuts the links between two sides. Throws CLUSTER_OPTION_INVALID for an unknown node. */
  cut(from: readonly string[], to: readonly string[], oneWay: boolean): LinkFault {
    for (const name of [...from, ...to]) this.check(name)
    const cut: Cut = {
      from: new Set(from),
      to: new Set(to),
      oneWay,
      heal: () => {
        this.cuts = this.cuts.filter((other) => other !== cut)
        this.changed()
      },
    }
    this.cuts.push(cut)
    this.changed()
    return cut
  }

  /** Delays the replication from or to a node. Throws CLUSTER_OPTION_INVALID for an unknown node or a negative delay. */
  slowDown(node: string, delayMs: number): LinkFault {
    this.check(node)
    if (!(delayMs >= 0))
      throw new ApogeeError('CLUSTER_OPTION_INVALID', `lag must be at least 0, got ${delayMs} ms`)
    const slow: Slow = {
      node,
      delayMs,
      heal: () => {
        this.slow = this.slow.filter((other) => other !== slow)
        this.changed()
      },
    }
    this.slow.push(slow)
    this.changed()
    return slow
  }

  /** Heals all links. */
  healAll(): void {
    this.cuts = []
    this.slow = []
    this.changed()
  }

  private changed(): void {
    for (const listener of this.listeners) listener()
  }

  private check(name: string): void {
    const names = this.nodes()
    if (name === CLIENTS || names.includes(name)) return
    const text = `${name} is not one of ${[...names, CLIENTS].join(', ')}`
    throw new ApogeeError('CLUSTER_OPTION_INVALID', text)
  }
}

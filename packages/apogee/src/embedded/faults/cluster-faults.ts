import { Cables, type LinkFault } from './cables.ts'
import {
  type FaultMatch,
  type FaultRule,
  FaultRules,
  type Refusal,
  refusal,
} from './fault-rules.ts'

/**
 * Plans faults in a running cluster. Here the broker refuses the first send, and the client tries again:
 *
 *     const rule = cluster.faults.refuse({ code: 'SEND_MESSAGE_V2', topic: 'orders', times: 1 })
 *     await producer.send({ topic: 'orders', body: 'one' })
 *     console.log(rule.hits) // → 1
 *
 * The methods that take a FaultMatch make a rule for requests: for those that reach NameServers and brokers, and for
 * those that brokers send to clients, such as `CHECK_TRANSACTION_STATE`. When several rules match a request, the one
 * that was planned first applies. A request that a broker sends to a client is lost with `drop`, `dropReply` and
 * `refuse` alike, and is late with `delay` and `delayReply` alike.
 *
 * Calls of the cluster itself, such as `messages` and `lag`, are not affected. The name of a code that RocketMQ does
 * not have throws CLUSTER_OPTION_INVALID.
 */
export interface ClusterFaults {
  /** Loses the request on its way: the server does nothing, and the sender times out. */
  drop(match: FaultMatch): FaultRule
  /**
   * Loses the reply: the server carries out the request, but the sender does not hear of it. A sender that tries again
   * makes a duplicate.
   */
  dropReply(match: FaultMatch): FaultRule
  /** Delivers the request `delayMs` later. Requests behind it can overtake it. */
  delay(match: FaultMatch, delayMs: number): FaultRule
  /** Delivers the reply `delayMs` later. The server carries out the request at once. */
  delayReply(match: FaultMatch, delayMs: number): FaultRule
  /** Answers the request with a response code and a remark. The server does not carry out the request. */
  refuse(match: FaultMatch, refusal?: Refusal): FaultRule
  /** Closes the connection in place of an answer. The server does not carry out the request. */
  disconnect(match: FaultMatch): FaultRule
  /**
   * Closes the connections that the node `broker` has accepted, or without it those of all nodes. Returns how many it
   * closed.
   */
  cutConnections(match?: { broker?: string }): number
  /**
   * Splits the network between two sides. A side is a node (`'broker-a'`, `'namesrv-1'`), several nodes, or `'clients'`,
   * which means everything outside of the cluster. With `oneWay`, only what `from` sends does not arrive.
   *
   * As with TCP, nothing is lost: what is sent waits until the partition is healed. Until then connections stay, unless
   * one of their ends closes them after a timeout, and new ones are not established. Throws CLUSTER_OPTION_INVALID for
   * an unknown node.
   */
  partition(from: Side, to: Side, options?: { oneWay?: boolean }): LinkFault
  /** Ends all partitions and lags. */
  heal(): void
  /**
   * Delays by `delayMs` what a slave copies from its master's log. With the name of a master, delays all its slaves.
   * Throws CLUSTER_OPTION_INVALID for an unknown node.
   */
  lag(node: string, delayMs: number): LinkFault
  /** Ends all rules, partitions and lags. Requests and replies that were delayed already still arrive late. */
  clear(): void
}

/** One side of a partition: the name of a node, several names, or `'clients'` for everything outside of the cluster. */
export type Side = string | readonly string[]

/**
 * The faults of one cluster. `cut` closes the connections that a node has accepted, or without a name those of all
 * nodes; `nodes` returns the names of all nodes.
 */
export class PlannedFaults implements ClusterFaults {
  readonly rules: FaultRules = new FaultRules()
  readonly cables: Cables
  private readonly cut: (node: string | undefined) => number

  constructor(cut: (node: string | undefined) => number, nodes: () => readonly string[]) {
    this.cut = cut
    this.cables = new Cables(nodes)
  }

  drop(match: FaultMatch): FaultRule {
    return this.rules.add(match, { kind: 'drop' })
  }

  dropReply(match: FaultMatch): FaultRule {
    return this.rules.add(match, { kind: 'drop-reply' })
  }

  delay(match: FaultMatch, delayMs: number): FaultRule {
    return this.rules.add(match, { kind: 'delay', delayMs })
  }

  delayReply(match: FaultMatch, delayMs: number): FaultRule {
    return this.rules.add(match, { kind: 'delay-reply', delayMs })
  }

  refuse(match: FaultMatch, answer: Refusal = {}): FaultRule {
    return this.rules.add(match, refusal(answer))
  }

  disconnect(match: FaultMatch): FaultRule {
    return this.rules.add(match, { kind: 'disconnect' })
  }

  cutConnections({ broker }: { broker?: string } = {}): number {
    return this.cut(broker)
  }

  partition(from: Side, to: Side, { oneWay = false }: { oneWay?: boolean } = {}): LinkFault {
    return this.cables.cut([from].flat(), [to].flat(), oneWay)
  }

  heal(): void {
    this.cables.healAll()
  }

  lag(node: string, delayMs: number): LinkFault {
    return this.cables.slowDown(node, delayMs)
  }

  clear(): void {
    this.rules.clear()
    this.cables.healAll()
  }
}

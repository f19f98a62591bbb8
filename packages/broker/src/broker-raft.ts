// Connects the ports of a broker with its role in a Raft group.

import { proxyHeaderOptions } from '@apogee/ha/peer-filter'
import type { HandlerRegistry, RemotingServer, RemotingServerOptions } from '@apogee/remoting'
import type { BrokerDeps } from './broker-deps.ts'
import { clientOptions } from './broker-options.ts'
import { rewindAsLeader } from './broker-rewind.ts'
import type { BrokerServices } from './broker-services.ts'
import { ClientPort } from './replication/client-port/client-port.ts'
import { PollRestarts } from './replication/client-port/poll-restarts.ts'
import { relayHandler } from './replication/client-port/relay-handler.ts'
import { RequestForwarder } from './replication/raft/request-forwarder.ts'
import { RoleChanges, type RoleChangesDeps } from './replication/raft/role-changes.ts'

export interface RaftPortsDeps
  extends Omit<RoleChangesDeps, 'clock' | 'forwarder' | 'rewindReturned'> {
  services: BrokerServices
  /** The handlers and the server of the main port. */
  registry: HandlerRegistry
  server: RemotingServer
  /** Makes another server for `registry`. */
  newServer: (port: number, options: Partial<RemotingServerOptions>) => RemotingServer
}

export interface RaftPorts {
  readonly roles: RoleChanges
  /** Null without dLegerClientPort. */
  readonly clientPort: ClientPort | null
}

/** Makes the handlers and the client port follow the broker's role. The caller starts the port and the Raft node. */
export function raftPorts(deps: RaftPortsDeps, brokerDeps: BrokerDeps): RaftPorts {
  const { log, member, registry, server, services } = deps
  const { clock } = brokerDeps.env
  const restarts = new PollRestarts({ ...services, clock, node: member.node })
  const handlers = deps.handlers.map((one) => restarts.extend(one))
  const forwarding = { ...services, clock, log, member, handlers }
  const forwarder = new RequestForwarder(services.config, forwarding)
  const rewindReturned = (isOver: () => boolean): Promise<void> =>
    rewindAsLeader(services, { clock, isOver, log, member })
  const roles = new RoleChanges({ ...deps, clock, forwarder, handlers, rewindReturned })
  const isMember = (host: string): boolean => member.node.isAllowed(host)
  const isServing = (): boolean => roles.isServing
  registry.add(forwarder.handler, relayHandler({ isMember, isServing, server }))
  const clientPort = clientPortOf(deps, brokerDeps, roles, restarts)
  roles.onServingChanged = () => clientPort?.followLeader()
  member.changed = () => {
    roles.reconcileRole()
    // No message would wake the pulls that wait here. They are refused now.
    if (member.node.isStranded) services.longPolling.resumeWhere(() => true)
    clientPort?.followLeader()
  }
  return { roles, clientPort }
}

function clientPortOf(
  { member: { node }, newServer, registry, services }: RaftPortsDeps,
  { clientTls, env, log, tls }: BrokerDeps,
  roles: RoleChanges,
  restarts: PollRestarts,
): ClientPort | null {
  const { values } = services.config
  if (values.dLegerClientPort === 0) return null
  const proxyHeader = proxyHeaderOptions(values.proxyProtocolAllowedPeers, env, log)
  return new ClientPort({
    env,
    log,
    tls,
    registry,
    server: newServer(values.dLegerClientPort, { proxyHeader }),
    restarts,
    own: services,
    leader: () => (node.role === 'leader' && !roles.isServing ? null : node.leaderAddress),
    isLeader: () => roles.isServing,
    requests: services.requests,
    refusePolls: (client) => services.longPolling.dropAll(client),
    clientOptions: clientOptions(values, clientTls),
    signer: services.access?.signer ?? null,
    otherHost: (address) => services.client.otherHost(address),
  })
}

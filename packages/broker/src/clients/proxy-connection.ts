import type { Env } from '@apogee/env'
import { LocalSocket } from '@apogee/env/local'
import { PeerFilter } from '@apogee/ha/peer-filter'
import { ApogeeRequestCode, RAFT_MEMBER, ResponseCode } from '@apogee/protocol'
import { type Handler, handler, parseAddress, type RemotingServer, refuse } from '@apogee/remoting'
import type { BrokerConfig } from '../config/broker-config.ts'
import type { Role } from '../config/role.ts'

interface ProxyConnectionDeps {
  env: Pick<Env, 'clock' | 'net'>
  config: BrokerConfig
  role: Role
  /** The server of the main port. */
  server: () => Pick<RemotingServer, 'attribute'>
}

/**
 * PROXY_CONNECTION: a proxy dedicates a connection to one remoting client. Only a trusted proxy may name the client's
 * address. Without access control, any other proxy is served under its own.
 */
export function proxyConnectionHandler({
  config,
  env,
  role,
  server,
}: ProxyConnectionDeps): Handler {
  const { proxyProtocolAllowedPeers } = config.values
  const trusted = new PeerFilter(proxyProtocolAllowedPeers.split(/[,;]/), env)
  const fields = new Map(role.isElected ? [[RAFT_MEMBER, 'true']] : [])
  return handler({
    code: ApogeeRequestCode.PROXY_CONNECTION,
    lane: 'heartbeat',
    access: 'super',
    bindsConnection: true,
    mainPortOnly: true,
    header: { client: 'string' } as const,
    handle({ caller, connection, header }) {
      const client = parseAddress(header.client)
      if (client === null) return refuse(ResponseCode.INVALID_PARAMETER, 'client must be host:port')
      if (connection.isIndirect) {
        return refuse(ResponseCode.INVALID_PARAMETER, 'a proxy must connect to the broker directly')
      }
      const { socket } = connection
      const isTrusted =
        caller.isSuper || socket instanceof LocalSocket || trusted.allows(socket.remoteAddress)
      if (isTrusted && !server().attribute(connection, client)) {
        return refuse(
          ResponseCode.SYSTEM_BUSY,
          `${client.host} has reached connectionsPerAddressMax`,
        )
      }
      connection.isIndirect = true
      connection.isRelayed = true
      connection.isProxied = true
      return { code: ResponseCode.SUCCESS, fields }
    },
  })
}

import {
  ApogeeRequestCode,
  encodeBody,
  PROXY_REGISTRATION_INTERVAL_MS,
  ProxyList,
  RegisterProxyHeader,
  ResponseCode,
} from '@apogee/protocol'
import {
  CLUSTER_GET,
  CLUSTER_UPDATE,
  type Connection,
  type Handler,
  handler,
  hostAndPort,
  parseAddress,
  refuse,
  success,
} from '@apogee/remoting'
import type { NamesrvServices } from './services.ts'

export const PROXIES_MAX = 1024
const ADDRESS_LENGTH_MAX = 300
const SETTINGS_LENGTH_MAX = 4096
const EXPIRY_MS = 3 * PROXY_REGISTRATION_INTERVAL_MS
const WILDCARD = /^(?:0\.0\.0\.0|\[?::\]?):(\d+)$/

/** REGISTER_PROXY and GET_PROXIES. The list is only displayed: no server or tool connects to its addresses. */
export function proxyHandlers({ clock }: Pick<NamesrvServices, 'clock'>): Handler[] {
  const registered = new Map<Connection, { proxy: ProxyList['proxies'][number]; seenMs: number }>()
  return [
    handler({
      code: ApogeeRequestCode.REGISTER_PROXY,
      lane: 'heartbeat',
      access: CLUSTER_UPDATE,
      header: RegisterProxyHeader,
      handle({ connection, header }) {
        const isNew = !registered.has(connection)
        if (isNew && registered.size >= PROXIES_MAX)
          return refuse(ResponseCode.SYSTEM_BUSY, `${PROXIES_MAX} proxies are already registered`)
        const host = parseAddress(connection.remoteAddress)?.host ?? connection.remoteAddress
        const shown = (address: string | null): string | null =>
          address
            ?.slice(0, ADDRESS_LENGTH_MAX)
            .replace(WILDCARD, (_, port) => hostAndPort(host, Number(port))) ?? null
        const proxy = {
          host,
          grpcAddress: shown(header.grpcAddress),
          remotingAddress: shown(header.remotingAddress),
          unsupportedSettings: header.unsupportedSettings?.slice(0, SETTINGS_LENGTH_MAX) ?? null,
        }
        registered.set(connection, { proxy, seenMs: clock.monotonicMs() })
        if (isNew) connection.onClose(() => registered.delete(connection))
        return success()
      },
    }),
    handler({
      code: ApogeeRequestCode.GET_PROXIES,
      lane: 'admin',
      access: CLUSTER_GET,
      header: {},
      handle() {
        const live = [...registered.values()].filter(
          ({ seenMs }) => clock.monotonicMs() - seenMs < EXPIRY_MS,
        )
        return success(encodeBody(ProxyList, { proxies: live.map(({ proxy }) => proxy) }))
      },
    }),
  ]
}

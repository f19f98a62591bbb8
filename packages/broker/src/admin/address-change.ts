// The part of UPDATE_BROKER_CONFIG that changes the addresses which a broker advertises.

import { ResponseCode } from '@apogee/protocol'
import { type Answer, isLoopbackHost, parseAddress, type Request, refuse } from '@apogee/remoting'
import type { BrokerConfig } from '../config/broker-config.ts'
import { brokerConfigTable } from '../config/config-table.ts'

export interface AddressChangeDeps {
  config: BrokerConfig
  advertised: { readonly listenPort: number; readonly port: number }
}

/**
 * Returns the entries of a request without the addresses that the broker advertises already. A valid `listenPort` becomes
 * `advertisedPort`: set-ups for containers send it to name the port that is mapped to the broker's own.
 */
export function withAddressChanges(
  entries: ReadonlyMap<string, string>,
  { advertised, config }: AddressChangeDeps,
): Map<string, string> {
  const changes = new Map(entries)
  const parsed = (key: string): unknown => {
    const found = changes.has(key) ? brokerConfigTable.check(key, changes.get(key)!) : null
    return found?.row ? found.value : undefined
  }
  const listenPort = parsed('listenPort')
  if (typeof listenPort === 'number') {
    changes.delete('listenPort')
    const port = listenPort === advertised.listenPort ? 0 : listenPort
    if (!changes.has('advertisedPort')) changes.set('advertisedPort', String(port))
  }
  const port = parsed('advertisedPort')
  if ((port === 0 ? advertised.listenPort : port) === advertised.port)
    changes.delete('advertisedPort')
  for (const key of ['brokerIP1', 'externalAddress', 'remotingAccessAddr'] as const) {
    if (parsed(key) === config.values[key]) changes.delete(key)
  }
  return changes
}

/**
 * Returns the refusal of a caller who may not change what the broker advertises, or null. The change sends all clients to
 * another address, so it needs a Super user or, without access control, a caller on the broker's own machine.
 */
export function addressRefusal(
  { caller, connection }: Request<unknown>,
  { values }: BrokerConfig,
): Answer | null {
  if (values.authenticationEnabled) return caller.superRefusal(true)
  const host = parseAddress(connection.remoteAddress)?.host ?? ''
  const isLocal = isLoopbackHost(host) || host === parseAddress(connection.localAddress)?.host
  if (isLocal && !connection.isIndirect) return null
  const remark = `[ADDRESS_CHANGE_NOT_LOCAL] without access control, an advertised address can be changed only from the broker's own machine or container, but this request comes from ${host}: send it locally, or enable access control and sign it as a Super user`
  return refuse(ResponseCode.NO_PERMISSION, remark)
}

import type { ExtFields } from '@apogee/protocol'

const BROKER_NAME = 'bname'

/**
 * Adds the name of the broker to the fields of a request, as Java's client has done since version 5.0
 * (RpcRequestHeader). Apache's proxy needs the name, because one address stands for all its brokers. Apogee's broker
 * refuses a request that names another one.
 */
export function forBroker(brokerName: string, fields: ExtFields): ExtFields {
  return fields.set(BROKER_NAME, brokerName)
}

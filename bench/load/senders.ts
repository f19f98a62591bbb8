import { NatsSender } from './nats-connections.ts'
import type { LoadOptions } from './options.ts'
import { type Sender, type SendListener, sendConnections } from './send-connection.ts'

/** Returns the connections of a producer in the protocol of the options, not opened yet. */
export function senders(options: LoadOptions, listener: SendListener): Sender[] {
  if (options.protocol === 'remoting') return sendConnections(options, listener)
  return Array.from({ length: options.connections }, () => new NatsSender(options, listener))
}

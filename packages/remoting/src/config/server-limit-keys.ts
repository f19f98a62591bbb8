import type { RemotingServerOptions } from '../options.ts'
import type { ConfigValuesOf } from './config-key.ts'

/** The keys that broker and NameServer have in common: the limits on what clients may take from them. */
export const serverLimitKeys = {
  connectionsMax: {
    type: 'int',
    default: 16_000,
    min: 16,
    reloadable: true,
    own: true,
    help: 'Maximum number of connections per port. Additional connections are closed; the log and the response to a first remoting request mention this setting. Each connection uses a file descriptor, so ulimit -n must be higher.',
  },
  connectionsPerAddressMax: {
    type: 'int',
    default: 8000,
    min: 16,
    reloadable: true,
    own: true,
    why: 'This keeps one machine from using up all connections. Behind a NAT gateway or on a Kubernetes node, many clients share one address.',
    help: 'Maximum number of connections per port from one address. Additional connections are refused as with connectionsMax.',
  },
  connectionMemoryMax: {
    type: 'long',
    default: 100_663_296,
    min: 33_554_432,
    unit: 'bytes',
    reloadable: true,
    own: true,
    help: 'Maximum total memory for queued requests, incomplete frames and unsent responses. Above it, the connections that have held the most memory for the longest are closed, and the log mentions this setting. The remoting ports share this limit, and the gRPC port has a separate limit of the same size.',
  },
} as const

/** Beyond this part of connectionMemoryMax the connections with the most memory are paused, before any has to be closed. */
const PAUSE_PART = 0.75

/** Converts the values of these keys to options of a server. Each of them may change while the server runs. */
export function serverLimits(
  values: ConfigValuesOf<typeof serverLimitKeys>,
): Pick<
  RemotingServerOptions,
  'connectionsMax' | 'connectionsPerAddressMax' | 'inFlightBytesMax' | 'inFlightCloseBytes'
> {
  const { connectionMemoryMax, connectionsMax, connectionsPerAddressMax } = values
  return {
    connectionsMax,
    connectionsPerAddressMax,
    inFlightBytesMax: connectionMemoryMax * PAUSE_PART,
    inFlightCloseBytes: connectionMemoryMax,
  }
}

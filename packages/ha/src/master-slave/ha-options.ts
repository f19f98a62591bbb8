import type { Logger } from '@apogee/base'
import type { Env } from '@apogee/env'
import type { HaStoreNote } from '@apogee/protocol'
import type { LogReplication } from '@apogee/store'
import type { TrustOptions } from '../peer-trust.ts'
import type { Anchor } from './core/prefix-search.ts'

/** The dependencies of masters and slaves: the ports to the outside world, a logger, and the store's commit log. */
export interface HaDeps {
  readonly env: Env
  readonly log: Logger
  readonly replication: LogReplication
  /** Describes this broker's store to the other side. Without it, a connection has no STORE and VERDICT frames. */
  readonly storeNote?: (() => HaStoreNote) | undefined
}

/**
 * Returns a logger that writes info and warnings at debug level. It serves the connections on which a master copies the
 * lost end of its log from a slave: the two have changed places there, so that their usual events would mislead operators.
 * The code that starts such a connection logs the result.
 */
export function quietLogger(log: Logger): Logger {
  const debug: Logger['debug'] = (fields, text) => log.debug(fields, text)
  return { debug, info: debug, warn: debug, error: (fields, text) => log.error(fields, text) }
}

/** Replication protocol of a connection: Apogee's own, or Apache's (DefaultHAService). */
export type HaProtocol = 'apogee' | 'apache'

/** Identity of a broker. Both sides of a connection must have the same clusterName and brokerName. */
export interface HaIdentity {
  /** brokerClusterName. */
  clusterName: string
  /** brokerName, which a master and its slaves share. */
  brokerName: string
  /** 0 on the master. */
  brokerId: number
}

/** Options of masters and slaves. A name at the beginning of a comment is the option's key in broker.conf. */
export interface HaCommonOptions extends TrustOptions {
  /**
   * True when a master copies the lost end of its log from a slave: the copying side then has brokerId 0. Default false.
   */
  isReversed?: boolean
  /** True on both sides of a standby's connection. Default false. */
  isStandby?: boolean
  identity: HaIdentity
  /** haSendHeartbeatInterval, ms. */
  heartbeatMs: number
  /** haHousekeepingInterval: a connection that was silent for this long is closed, ms. */
  housekeepingMs: number
}

/** Returns the common options for a connection on which a master copies the lost end of its log from a slave. */
export function reversed(options: HaCommonOptions): HaCommonOptions {
  const { heartbeatMs, housekeepingMs, identity, sharedSecret, trust } = options
  return { isReversed: true, identity, sharedSecret, trust, heartbeatMs, housekeepingMs }
}

export interface HaMasterOptions extends HaCommonOptions {
  /** bindAddress and haListenPort (0 = any). */
  host: string
  port: number
  /** haAllowedPeers: addresses, and networks as a.b.c.d/n, that may connect. */
  allowedPeers: readonly string[]
  /** Acknowledgements wait for `inSyncReplicas` − 1 slaves (inSyncReplicas counts the master). 1 on an ASYNC_MASTER. */
  inSyncReplicas: number
  /** slaveTimeout, ms: a slave that acknowledges nothing for this long, while something waits for it, is not in sync. */
  slaveTimeoutMs: number
  /** haMaxGapNotInSync: a slave further behind is not in sync, bytes. */
  gapMax: number
  /** haTransferBatchSize: most bytes of one frame to an Apache slave. */
  apacheFrameBytes: number
  /** Most bytes of one frame to an Apogee slave. */
  frameBytes: number
  /** maxHaTransferByteInSecond with haFlowControlEnable; Infinity without: bytes per second to each slave. */
  bytesPerSecondMax: number
  /** haTransferFromLastFile: an Apache slave with an empty log gets the last file only, as from Apache's master. */
  fromLastFile: boolean
  /** Most connections at a time, including those whose peers have not shown who they are. */
  connectionsMax: number
  /**
   * Time within which a peer must show who it is, ms. Without a secret, a peer that has sent nothing at all may be a slave
   * of Apache's, which says nothing before its heartbeat is due: it has haHousekeepingInterval, if that is longer.
   */
  handshakeTimeoutMs: number
}

export interface HaSlaveOptions extends HaCommonOptions {
  /** How long after a lost or refused connection the next one is tried, ms. */
  retryMs: number
  connectTimeoutMs: number
  /**
   * haDivergedTailMax, bytes: a log that would have to be cut by more than this is not cut. The slave reports
   * HA_DIVERGED_TOO_FAR, and tries again later. A log that continues that of a master which takes it back is never cut.
   */
  divergedTailMax: number
  /** syncFromLastFile: an empty slave starts at the master's last file, not at its first message. */
  fromLastFile: boolean
  /** Returns the anchor for a comparison with this broker; see PrefixBounds. */
  anchorFor?: (brokerId: number) => Anchor | undefined
}

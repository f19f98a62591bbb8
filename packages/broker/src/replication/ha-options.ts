import type {
  HaCommonOptions,
  HaMasterOptions,
  HaSlaveOptions,
  TailFetcherOptions,
} from '@apogee/ha'
import type { HaStoreNote } from '@apogee/protocol'
import type { BrokerConfigValues } from '../config/config-table.ts'
import { allowedNetworks } from '../config/contradictions.ts'
import type { ReplicaOwners } from './replica-owners.ts'

const MIB = 1 << 20
/**
 * Bytes in one frame to an Apogee slave: large enough that the cost per frame does not matter, small enough for a slow
 * slave.
 */
const FRAME_BYTES = MIB / 4
/** Connections to one master: slaves, and peers that have not identified themselves yet. */
const CONNECTIONS_MAX = 64
const HANDSHAKE_TIMEOUT_MS = 5000
/** How long after a lost connection a slave tries again. */
const RETRY_MS = 1000
/** An HaStoreNote must fit in HA_NOTE_MAX bytes. It lists only the last holes, because logs are compared from their end. */
const NOTED_HOLES_MAX = 32

/** Returns the options of a master's replication port. */
export function haMasterOptions(values: BrokerConfigValues): HaMasterOptions {
  const isSync = values.brokerRole === 'SYNC_MASTER'
  return {
    ...common(values),
    host: values.bindAddress,
    port: values.haListenPort,
    allowedPeers: allowedNetworks(values),
    inSyncReplicas: isSync ? values.inSyncReplicas : 1,
    slaveTimeoutMs: values.slaveTimeout,
    gapMax: values.haMaxGapNotInSync,
    apacheFrameBytes: values.haTransferBatchSize,
    frameBytes: FRAME_BYTES,
    bytesPerSecondMax: values.haFlowControlEnable
      ? values.maxHaTransferByteInSecond
      : Number.POSITIVE_INFINITY,
    fromLastFile: values.haTransferFromLastFile,
    connectionsMax: CONNECTIONS_MAX,
    handshakeTimeoutMs: HANDSHAKE_TIMEOUT_MS,
  }
}

/** Returns the options for a master that takes back the lost end of its log. */
export function lostTailOptions(
  values: BrokerConfigValues,
  plan: Pick<TailFetcherOptions, 'known' | 'needed' | 'waitMs'>,
): TailFetcherOptions {
  return {
    ...common(values),
    ...plan,
    host: values.bindAddress,
    port: values.haListenPort,
    allowedPeers: allowedNetworks(values),
    connectTimeoutMs: HANDSHAKE_TIMEOUT_MS,
  }
}

/** Returns the description of this broker's store for the other side of a replication connection. */
export function storeNoteOf(
  owners: Pick<ReplicaOwners, 'identity' | 'logBreaks' | 'missingLog' | 'store'>,
  address: string,
  takesBack: boolean,
): HaStoreNote {
  const { identity, logBreaks, missingLog, store } = owners
  const { replicaSetId, storeId } = identity
  const holes = store.replication.holes?.slice(-NOTED_HOLES_MAX) ?? []
  return {
    storeId,
    replicaSetId,
    address,
    takesBack,
    expiredBelow: store.expiredBelow,
    losses: logBreaks.losses,
    ...(!missingLog.isEmpty && { skipped: missingLog.noted }),
    ...(holes.length > 0 && { holes: holes.map(({ from, storeMs, to }) => [from, to, storeMs]) }),
  }
}

/** Returns the options of a slave's connection to its master. */
export function haSlaveOptions(values: BrokerConfigValues): HaSlaveOptions {
  return {
    ...common(values),
    retryMs: RETRY_MS,
    connectTimeoutMs: values.connectTimeoutMillis,
    divergedTailMax: values.haDivergedTailMax,
    fromLastFile: values.syncFromLastFile,
  }
}

function common(values: BrokerConfigValues): HaCommonOptions {
  const { brokerClusterName, brokerId, brokerName } = values
  return {
    identity: { clusterName: brokerClusterName, brokerName, brokerId },
    sharedSecret: values.haSharedSecret,
    heartbeatMs: values.haSendHeartbeatInterval,
    housekeepingMs: values.haHousekeepingInterval,
  }
}

import { ApogeeError } from '@apogee/base'
import { addressBytes, type DelayLevels } from '@apogee/protocol'
import {
  idleLimits,
  type Lane,
  type RemotingClientOptions,
  type RemotingServerOptions,
  serverLimits,
} from '@apogee/remoting'
import {
  type MessageStoreOptions,
  messageStoreDefaults,
  type RetentionOptions,
} from '@apogee/store'
import type { BrokerConfig } from './config/broker-config.ts'
import type { BrokerConfigValues } from './config/config-table.ts'
import { storeBuffers } from './store-buffers.ts'

/** Facts about the machine that the broker cannot find out by itself. */
export interface BrokerMachine {
  /** The process id: written into the abort file, and part of unique keys. */
  processId?: number
  /**
   * Local time minus UTC at the start, ms; for the hours of deleteWhen, the days of totals, the months in unique keys.
   * Default 0.
   */
  zoneOffsetMs?: number
  /**
   * Memory that the process may use, bytes. A consumer that is behind by more than accessMessageInMemoryMaxRatio percent of
   * it is sent to a slave. Without this value no consumer is. The buffers of the store shrink when it is small.
   */
  memoryBytes?: number
  /** The IPv4 address in message ids when brokerIP1 is a host name. Default 127.0.0.1. */
  hostAddress?: string
  /** The version and commit of the program, which the broker reports in its runtime info. */
  build?: { readonly version: string; readonly commit: string }
}

const HOUR_MS = 3_600_000
const DAY_MS = 24 * HOUR_MS
const LOOPBACK = new Uint8Array([127, 0, 0, 1])

/**
 * Bytes at the end of the log that Apache's broker takes to be in memory: a share of the physical memory, but never less
 * than on a machine of 2.5 GiB.
 */
function recentBytes(values: BrokerConfigValues, { memoryBytes = 0 }: BrokerMachine): number {
  const inMemory = (memoryBytes * values.accessMessageInMemoryMaxRatio) / 100
  return Math.max(messageStoreDefaults.recentBytes, inMemory)
}

/** The store's options. `storePort` is the advertised port. */
export function storeOptions(
  config: BrokerConfig,
  levels: DelayLevels,
  storePort: number,
  machine: BrokerMachine,
): MessageStoreOptions {
  const { values } = config
  const zoneOffsetMs = machine.zoneOffsetMs ?? 0
  const delays = Array.from({ length: levels.maxLevel }, (_, i) => levels.delayMs(i + 1))
  return {
    ...messageStoreDefaults,
    ...storeBuffers(values.maxMessageSize, machine.memoryBytes),
    root: values.storePathRootDir,
    recentBytes: recentBytes(values, machine),
    commitLogFolder: values.storePathCommitLog,
    commitLogFileSize: values.mappedFileSizeCommitLog,
    consumeQueueFileSize: values.mappedFileSizeConsumeQueue,
    flushDiskType: values.flushDiskType,
    replica: values.brokerRole === 'SLAVE',
    processId: machine.processId ?? 0,
    storeHost: storeAddress(values, machine),
    storePort,
    maxMessageSize: values.maxMessageSize,
    delayMs: delays,
    indexEnabled: values.messageIndexEnable,
    indexSlots: values.maxHashSlotNum,
    indexEntries: values.maxIndexNum,
    pendingAgeMaxMs: values.osPageCacheBusyTimeOutMills,
    flushIntervalMs: values.flushIntervalCommitLog,
    cleanIntervalMs: values.cleanResourceInterval,
    ...runtimeStoreOptions(config),
    hourOf: (wallMs) => Math.floor((wallMs + zoneOffsetMs) / HOUR_MS) % 24,
  }
}

/** The store's options that can change at runtime. */
export function runtimeStoreOptions(
  config: BrokerConfig,
): Pick<
  MessageStoreOptions,
  | 'retention'
  | 'syncFlushTimeoutMs'
  | 'flushThoroughMs'
  | 'checkpointIntervalMs'
  | 'scalesCheckpointInterval'
  | 'scrubBytesPerSecond'
  | 'scrubIntervalMs'
> {
  const { values } = config
  return {
    retention: retentionOptions(values),
    syncFlushTimeoutMs: values.syncFlushTimeout,
    flushThoroughMs: values.flushCommitLogThoroughInterval,
    checkpointIntervalMs: values.flushIntervalConsumeQueue,
    scalesCheckpointInterval: !config.isSet('flushIntervalConsumeQueue'),
    scrubBytesPerSecond: values.scrubBytesPerSecond,
    scrubIntervalMs: values.scrubIntervalMs,
  }
}

function retentionOptions(values: BrokerConfigValues): RetentionOptions {
  return {
    ...messageStoreDefaults.retention,
    deleteWhen: hours(values.deleteWhen),
    reservedMs: values.fileReservedTime * HOUR_MS,
    usedRatioMax: values.diskMaxUsedSpaceRatio / 100,
    forcedRatio: values.diskSpaceCleanForciblyRatio / 100,
    fullRatio: values.diskSpaceWarningLevelRatio / 100,
    forcibly: values.cleanFileForciblyEnable,
  }
}

/** Parses the hours of deleteWhen: `04` or `04;16`. */
function hours(deleteWhen: string): number[] {
  return deleteWhen
    .split(';')
    .filter((hour) => hour.trim() !== '')
    .map(Number)
}

/** The broker's address in records and message ids. Clients connect to it to look up a message by its id. */
export function storeAddress(
  { brokerIP1 }: BrokerConfigValues,
  { hostAddress = '' }: BrokerMachine,
): Uint8Array {
  return addressBytes(brokerIP1) ?? addressBytes(hostAddress) ?? LOOPBACK
}

/** Returns a function that gives the number of the local day in which a wall time lies. */
export function dayOf(machine: BrokerMachine): (wallMs: number) => number {
  const zoneOffsetMs = machine.zoneOffsetMs ?? 0
  return (wallMs) => Math.floor((wallMs + zoneOffsetMs) / DAY_MS)
}

export function serverOptions(
  values: BrokerConfigValues,
  port: number,
): Partial<RemotingServerOptions> & { host: string; port: number } {
  return {
    host: values.bindAddress,
    port,
    ...runtimeServerOptions(values),
  }
}

/** The options of both servers that can change at runtime. */
export function runtimeServerOptions(values: BrokerConfigValues): Partial<RemotingServerOptions> {
  return {
    ...serverLimits(values),
    ...idleLimits(values.serverChannelMaxIdleTimeSeconds * 1000),
    laneAgeLimitMs: laneLimits(values),
  }
}

function laneLimits(values: BrokerConfigValues): Record<Lane, number> {
  const limit = (ms: number): number =>
    values.brokerFastFailureEnable ? ms : Number.POSITIVE_INFINITY
  return {
    send: limit(values.waitTimeMillsInSendQueue),
    pull: limit(values.waitTimeMillsInPullQueue),
    ack: limit(values.waitTimeMillsInAckQueue),
    heartbeat: limit(values.waitTimeMillsInHeartbeatQueue),
    route: limit(values.waitTimeMillsInAdminBrokerQueue),
    admin: limit(values.waitTimeMillsInAdminBrokerQueue),
  }
}

/**
 * Shortest idle time of a connection to a NameServer. It is longer than the longest time between two registrations, since
 * a NameServer forgets a broker whose connection is closed.
 */
const NAMESRV_IDLE_MIN_S = 90

/** `given` goes before `useTLS`. With `useTLS` alone, NameServers need certificates signed by a public authority. */
export function clientOptions(
  values: BrokerConfigValues,
  given: RemotingClientOptions['tls'],
): Partial<RemotingClientOptions> {
  const tls = given ?? (values.useTLS ? {} : undefined)
  return {
    connectTimeoutMs: values.connectTimeoutMillis,
    liveness: {
      idleMs: 2 * values.brokerHeartbeatInterval,
      timeoutMs: values.brokerNotActiveTimeoutMillis / 2,
    },
    idleMs: Math.max(values.clientChannelMaxIdleTimeSeconds, NAMESRV_IDLE_MIN_S) * 1000,
    ...(tls === undefined ? {} : { tls }),
  }
}

/**
 * The fast port: two below the main port, where clients with vipChannelEnabled look for it. With listenPort=0 the system
 * chooses both.
 */
export function fastPort(port: number, asked: number): number {
  if (asked === 0) return 0
  if (port > 2) return port - 2
  throw new ApogeeError(
    'CONFIG_BAD_VALUE',
    `listenPort=${port} is too low: the VIP channel uses listenPort - 2`,
  )
}

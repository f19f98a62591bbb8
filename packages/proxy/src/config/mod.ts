import { type AccessValues, accessKeys, providerKeys } from '@apogee/access'
import {
  ConfigTable,
  type ConfigValuesOf,
  exporterKeys,
  httpKeys,
  usedKeys,
  zoneKeys,
} from '@apogee/remoting'
import type { ProxyLimits } from '../options.ts'
import { proxyInertKeys } from './proxy-inert-keys.ts'
import { addressKeys, atStart, connectionKeys, limitKeys } from './proxy-keys.ts'

/** The values of all used keys, by name. */
export type ProxyConfig = ConfigValuesOf<
  typeof addressKeys &
    typeof connectionKeys &
    typeof limitKeys &
    typeof zoneKeys &
    typeof httpKeys &
    typeof exporterKeys
> &
  AccessValues

/** Every key of Apache's rmq-proxy.json (ProxyConfig), and ours. */
export const proxyConfigTable: ConfigTable = new ConfigTable([
  ...usedKeys('Addresses and files', { ...addressKeys, ...zoneKeys }),
  ...usedKeys('Access control', accessKeys).map(atStart),
  ...usedKeys('Limits for clients', limitKeys),
  ...usedKeys('Connections', connectionKeys),
  ...usedKeys('Probes and metrics', { ...httpKeys, ...exporterKeys }),
  ...providerKeys,
  ...proxyInertKeys,
])

/** Returns the limits of the proxy that a configuration sets. */
export function proxyLimitsOf(config: ProxyConfig): Partial<ProxyLimits> {
  return {
    clientIdleMs: config.grpcClientExpiredMillis,
    topicsMax: config.topicRouteServiceCacheMaxNum,
    refreshMs: config.topicRouteServiceCacheRefreshSeconds * 1000,
    bodySizeMax: positive(config.maxMessageSize),
    userPropertiesSizeMax: positive(config.maxUserPropertySize),
    userPropertiesMax: positive(config.userPropertyMaxNum),
    messageGroupSizeMax: positive(config.maxMessageGroupSize),
    delayMaxMs: config.maxDelayTimeMills,
    transactionRecoveryMaxMs: config.maxTransactionRecoverySecond * 1000,
    invisibleMinMs: config.minInvisibleTimeMillsForRecv,
    invisibleMaxMs: config.maxInvisibleTimeMills,
    checksMessageType: config.enableTopicMessageTypeCheck,
    sendAttemptsMax: config.grpcClientProducerMaxAttempts,
    sendBackoffInitialMs: config.grpcClientProducerBackoffInitialMillis,
    sendBackoffMaxMs: config.grpcClientProducerBackoffMaxMillis,
    sendBackoffMultiplier: config.grpcClientProducerBackoffMultiplier,
    receiveBatchSize: config.grpcClientConsumerLongPollingBatchSize,
    pushInvisibleMs: config.defaultInvisibleTimeMills,
    renewsMessages: config.enableProxyAutoRenew,
    renewMaxMs: config.renewMaxTimeMillis,
    pollingMinMs: config.grpcClientConsumerMinLongPollingTimeoutMillis,
    pollingMaxMs: config.grpcClientConsumerMaxLongPollingTimeoutMillis,
  }
}

/** Returns the limits of the gRPC port that a configuration sets. */
export function grpcLimitsOf(config: ProxyConfig): { messageBytesMax: number; streamsMax: number } {
  const ceiling = limitKeys.grpcMaxConcurrentCallsPerConnection.default
  return {
    messageBytesMax: config.grpcMaxInboundMessageSize,
    streamsMax: Math.min(config.grpcMaxConcurrentCallsPerConnection, ceiling),
  }
}

/** Zero and negative numbers stand for no limit. */
function positive(value: number): number {
  return value > 0 ? value : 0x7fff_ffff
}

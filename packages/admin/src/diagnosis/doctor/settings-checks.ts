// Finds settings that would change what applications observe, but do not take effect.
import { type ClusterInfo, decodeSettingList, RequestCode } from '@apogee/protocol'
import { tryEach } from '../../operations/answers.ts'
import { registeredProxies } from '../../operations/cluster-servers.ts'
import { configAt } from '../../operations/server-config.ts'
import type { AdminTransport } from '../../transport/admin-transport.ts'
import { brokerTarget, type Check, type ConfiguredBroker, problem, warning } from './check.ts'
import type { RuntimeInfo } from './runtime-checks.ts'

const INT_MAX = 2 ** 31 - 1
const isTrue = (text: string): boolean => text.toLowerCase() === 'true'
const isPositive = (text: string): boolean => Number(text) > 0

/**
 * The setting, the values that request a missing feature, and what Apogee does instead. Settings that prevent a start
 * without the operator's consent are not listed, nor are those that apply only together with such a setting.
 */
const UNSUPPORTED: readonly (readonly [string, (text: string) => boolean, string])[] = [
  [
    'coldDataFlowControlEnable',
    isTrue,
    'groups that read old messages are not throttled; use max.receive.tps',
  ],
  ['disableConsumeIfConsumerReadSlowly', isTrue, 'groups that fall behind keep consuming'],
  ['disappearTimeAfterStart', isPositive, 'a broker gets traffic as soon as it has started'],
  [
    'enableMultiDispatch',
    isTrue,
    'producers cannot send to light message queues (LMQ); lite topics work without it',
  ],
  ['filterServerNums', isPositive, 'class filters do not run'],
  ['filterSupportRetry', isTrue, 'retries are delivered even if they no longer match the filter'],
  ['maxMsgsNumBatch', (text) => Number(text) > 64, 'a query by key returns at most 64 messages'],
  ['readUnCommitted', isTrue, 'consumers receive only confirmed messages'],
  [
    'timerCongestNumEachSlot',
    (text) => Number(text) < INT_MAX,
    'only timerMessagesMax limits timer messages',
  ],
  ['timerStopEnqueue', isTrue, 'timer messages are still delivered'],
  // Proxy
  ['enableMessageBodyEmptyCheck', (text) => !isTrue(text), 'empty bodies are rejected'],
  [
    'maxLiteRenewNumPerChannel',
    (text) => Number(text) < 100,
    'it does not limit unacknowledged lite messages',
  ],
  [
    'maxLiteTopicSize',
    (text) => Number(text) !== 64,
    'the limit for the name of a lite topic is 64 characters',
  ],
  [
    'maxSyncLiteSubscriptionRate',
    (text) => Number(text) < 5000,
    'lite subscriptions are not throttled',
  ],
  ['metricCollectorMode', (text) => /^(?:on|proxy)$/i.test(text), 'gRPC SDKs export no metrics'],
  ['sendLatencyEnable', isTrue, 'the proxy does not avoid slow brokers'],
  ['useDelayLevel', isTrue, 'delays are exact instead of being rounded to a level'],
  // NameServer
  ['clusterTest', isTrue, 'unknown topics are not looked up in another environment'],
  // Java property
  ['com.rocketmq.remoting.frameMaxLength', isPositive, 'frames are limited to 16 MiB'],
]

/** An ignored setting or Java property, the setting that applies instead, and the value reported if it is unset. */
const REPLACED: readonly (readonly [key: string, replacement: string, unset?: string])[] = [
  ['rocketmq.broker.diskSpaceCleanForciblyRatio', 'diskSpaceCleanForciblyRatio'],
  ['rocketmq.broker.diskSpaceWarningLevelRatio', 'diskSpaceWarningLevelRatio'],
  ['rocketmq.broker.rebalance.lockMaxLiveTime', 'rebalanceLockMaxLiveTime'],
  ['waitTimeMillsInLitePullQueue', 'waitTimeMillsInPullQueue', '5000'],
  ['waitTimeMillsInTransactionQueue', 'waitTimeMillsInAckQueue', '3000'],
]

/** Checks an Apogee broker with its `runtime`, or an Apache broker that Apogee is to replace. */
export function checkUnsupportedSettings(broker: ConfiguredBroker, runtime?: RuntimeInfo): Check[] {
  const ofProcess = decodeSettingList(runtime?.get('unsupportedSettings') ?? '')
  const settings = new Map([...broker.config, ...ofProcess])
  // Apache's broker also needs this for lite topics, so `migrate check` looks for its light queues instead.
  if (runtime === undefined) settings.delete('enableMultiDispatch')
  const target = brokerTarget(broker)
  // For Apache's broker, `migrate check` reports these among the warnings of a start.
  const replaced = runtime === undefined ? [] : checkReplacedSettings(target, settings)
  return [...checkServerSettings(target, settings), ...replaced]
}

function checkReplacedSettings(target: string, settings: ReadonlyMap<string, string>): Check[] {
  return REPLACED.flatMap(([key, replacement, unset]) => {
    const value = settings.get(key)
    const applied = settings.get(replacement)
    if (value === undefined || applied === undefined || value === unset || value === applied)
      return []
    const text = `${key}=${value} has no effect in Apogee: ${replacement}=${applied} applies instead`
    const hint = `remove it, set ${replacement} if you need another value, and restart the broker`
    return warning('settings', target, text, hint)
  })
}

/** Checks Apogee's NameServers and their standalone proxies. Other checks report a server that fails or denies access. */
export async function examineOtherSettings(
  transport: AdminTransport,
  nameservers: readonly { address: string; info: ClusterInfo }[],
): Promise<Check[]> {
  const ofApogee = nameservers.filter(({ info }) => info.knownBrokers !== undefined)
  const addresses = ofApogee.map(({ address }) => address)
  const [own, lists] = await Promise.all([
    tryEach(addresses, String, async (address) =>
      checkServerSettings(
        address,
        await configAt(transport, address, RequestCode.GET_NAMESRV_CONFIG),
      ),
    ),
    tryEach(addresses, String, (address) => registeredProxies(transport, address)),
  ])
  const proxies = lists.results.flatMap((list) => list.proxies)
  const distinct = new Map(proxies.map((one) => [JSON.stringify(one), one]))
  const ofProxies = [...distinct.values()].flatMap(({ grpcAddress, host, unsupportedSettings }) =>
    checkServerSettings(
      `proxy ${grpcAddress ?? host}`,
      decodeSettingList(unsupportedSettings ?? ''),
    ),
  )
  return [...own.results.flat(), ...ofProxies]
}

/** Checks the settings of a broker, proxy or NameServer. */
export function checkServerSettings(
  target: string,
  settings: ReadonlyMap<string, string>,
): Check[] {
  return UNSUPPORTED.flatMap(([key, isRequested, consequence]) => {
    const value = settings.get(key)
    if (value === undefined || !isRequested(value)) return []
    // This pair selects Apache's RocksDB timer engine, and pauses nothing.
    if (key === 'timerStopEnqueue' && settings.get('timerRocksDBEnable') === 'true') return []
    const text = `${key}=${value} has no effect in Apogee: ${consequence}`
    const hint =
      'make sure that no application relies on it, then remove the setting and restart the server'
    return problem('settings', target, text, hint)
  })
}

/** Compares each broker's zone with the registered one of its replica set. Apache's brokers do not report theirs. */
export function checkZones(view: ClusterInfo, brokers: readonly ConfiguredBroker[]): Check[] {
  return brokers.flatMap((broker) => {
    const zone = broker.config.get('zone')
    const registered = view.brokerAddrTable.get(broker.brokerName)?.zoneName ?? ''
    const target = brokerTarget(broker)
    if (zone === '' && broker.config.get('zoneMode') === 'true')
      return warning(
        'settings',
        target,
        'zoneMode has no effect without a zone',
        'set zone or ROCKETMQ_ZONE',
      )
    if (zone === undefined || zone.toLowerCase() === registered.toLowerCase()) return []
    const text = `has the zone "${zone}", but its replica set is registered with "${registered}"`
    const hint =
      'set the same zone on every member, or clients in zone mode lose the replica set after a failover'
    return warning('settings', target, text, hint)
  })
}

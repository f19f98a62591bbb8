import type { Clock, Disk } from '@apogee/env'
import { CURRENT_VERSION, SEND_OBSTACLE_KEY, Version, WRITE_REFUSAL_KEY } from '@apogee/protocol'
import type { RehearsalMark } from '@apogee/store'
import type { Role } from '../config/role.ts'
import { smallVolume, spaceOf } from '../config/volume-size.ts'
import { type ReplicationInfoDeps, replicationInfo } from '../replication/replication-info.ts'
import type { ScheduleMessageService } from '../schedule/schedule-message-service.ts'
import { sendObstacle } from '../send/send-obstacle.ts'
import type { BrokerStats } from '../stats/broker-stats.ts'
import { rateText } from '../stats/rate-ring.ts'
import type { RequestMetrics } from '../stats/request-metrics.ts'
import type { TimerMessageService } from '../timer/timer-message-service.ts'
import { scrubInfo } from './scrub-health.ts'

export interface RuntimeInfoDeps extends ReplicationInfoDeps {
  role: Role
  clock: Clock
  disk: Disk
  /** The version and commit of the program, if it has given them. */
  build: { readonly version: string; readonly commit: string } | undefined
  rehearsal: RehearsalMark | null
  stats: BrokerStats
  schedule: ScheduleMessageService
  timers: TimerMessageService
  requests: RequestMetrics
  topics: { readonly retirementStage: number }
}

/** Thread pools that Apache's broker reports. This broker has none, and always reports empty queues for them. */
const POOLS = ['send', 'pull', 'litePull', 'query', 'ack'] as const
const POOL_CAPACITY = 10_000

/**
 * Returns the table for GET_BROKER_RUNTIME_INFO (28). It has the keys of Apache's broker, because mqadmin's clusterList and
 * brokerStatus and the Prometheus exporter read them. Java: AdminBrokerProcessor.prepareRuntimeInfo,
 * StoreStatsService.getRuntimeInfo.
 */
export async function runtimeInfo(deps: RuntimeInfoDeps): Promise<Map<string, string>> {
  const { config, schedule, store } = deps
  return new Map([
    ...storeStats(deps),
    ...store.runtimeInfo(),
    ...schedule.runtimeInfo(),
    ...dayTotals(deps.stats),
    // A slave is not active: it neither delivers delayed messages nor checks transactions.
    ['brokerActive', String(deps.role.isMaster)],
    // Apache's brokers have not sent this key since 5.4, but RocketMQ's Prometheus exporter fails without it.
    ['brokerVersion', String(CURRENT_VERSION)],
    ['brokerVersionDesc', versionDesc(CURRENT_VERSION)],
    ...buildInfo(deps),
    ['pageCacheLockTimeMills', '0'],
    ['earliestMessageTimeStamp', String(await store.earliestStoreTime())],
    ['startAcceptSendRequestTimeStamp', String(config.values.startAcceptSendRequestTimeStamp)],
    ...sendInfo(deps),
    ...space(deps),
    ['unrepairedRecords', String(store.damage.found - store.damage.repaired)],
    ...scrubInfo(deps),
    ...timerInfo(deps),
    ...pools(),
    ...replicationInfo(deps),
    ...(deps.rehearsal
      ? [['rehearsalCopyTimestamp', String(deps.rehearsal.copiedAtMs)] as const]
      : []),
  ])
}

/** Apogee's own version. `brokerVersion` is that of the remoting protocol, by which clients choose their requests. */
function buildInfo({ build }: RuntimeInfoDeps): [string, string][] {
  if (build === undefined) return []
  return [
    ['apogeeVersion', build.version],
    ['apogeeCommit', build.commit],
  ]
}

function sendInfo(deps: RuntimeInfoDeps): [string, string][] {
  const { role, topics } = deps
  const obstacle = sendObstacle(deps)
  return [
    [SEND_OBSTACLE_KEY, obstacle === null ? '' : `${obstacle.kind}: ${obstacle.reason}`],
    [WRITE_REFUSAL_KEY, role.isMaster ? (role.writeRefusal(true)?.remark ?? '') : ''],
    ['retirementStage', String(topics.retirementStage)],
  ]
}

function storeStats({ clock, requests, stats }: RuntimeInfoDeps): [string, string][] {
  const total = stats.put.total
  const { putTimes } = requests
  return [
    ['bootTimestamp', String(stats.startedMs)],
    ['runtime', duration(clock.wallMs() - stats.startedMs)],
    ['putMessageEntireTimeMax', String(Math.round(putTimes.max))],
    ['putMessageTimesTotal', String(Math.max(1, total))],
    ['putMessageFailedTimes', String(stats.putFailed)],
    ['putMessageSizeTotal', String(stats.putBytes)],
    ['putMessageDistributeTime', distribution(putTimes.counts)],
    ['putMessageAverageSize', String(stats.putBytes / Math.max(1, total))],
    ['dispatchMaxBuffer', '0'],
    ['getMessageEntireTimeMax', String(Math.round(requests.pullTimeMax))],
    ['putTps', stats.put.text()],
    ['getFoundTps', stats.found.text()],
    ['getMissTps', stats.miss.text()],
    ['getTotalTps', rateText(stats.found, stats.miss)],
    ['getTransferredTps', stats.transferred.text()],
    // RocketMQ 4.x spells the key with one r.
    ['getTransferedTps', stats.transferred.text()],
    ['putLatency99', putTimes.quantile(0.99).toFixed(2)],
    ['putLatency999', putTimes.quantile(0.999).toFixed(2)],
  ]
}

/** Ranges of put times, written as by RocketMQ, because the exporter splits the line at blanks and colons. */
const PUT_RANGES: readonly string[] = [
  '<=0ms',
  '0~10ms',
  '10~50ms',
  '50~100ms',
  '100~200ms',
  '200~500ms',
  '500ms~1s',
  '1~2s',
  '2~3s',
  '3~4s',
  '4~5s',
  '5~10s',
  '10s~',
]

function distribution(counts: Float64Array): string {
  return PUT_RANGES.map((range, place) => `[${range}]:${counts[place] ?? 0} `).join('')
}

function dayTotals({ put, totals, transferred }: BrokerStats): [string, string][] {
  return [
    ['msgPutTotalYesterdayMorning', String(totals.yesterday[0])],
    ['msgPutTotalTodayMorning', String(totals.today[0])],
    ['msgPutTotalTodayNow', String(put.total)],
    ['msgGetTotalYesterdayMorning', String(totals.yesterday[1])],
    ['msgGetTotalTodayMorning', String(totals.today[1])],
    ['msgGetTotalTodayNow', String(transferred.total)],
  ]
}

function space({ config, disk, store }: RuntimeInfoDeps): [string, string][] {
  const { total, free } = spaceOf(disk, config.values.storePathRootDir)
  const { appended, flushed } = store.watermarks
  const capacity = `Total : ${readableBytes(total)}, Free : ${readableBytes(free)}.`
  const small = smallVolume(config.values, disk)
  return [
    ['commitLogDirCapacity', capacity],
    ['followsFileSize', String(!config.isSet('mappedFileSizeCommitLog'))],
    ...Object.entries(small === null ? {} : { volumeTooSmall: small }),
    ['remainTransientStoreBufferNumbs', String(2_147_483_647)],
    ['remainHowManyDataToFlush', readableBytes(appended - flushed)],
  ]
}

function timerInfo({ stats, timers }: RuntimeInfoDeps): [string, string][] {
  const { behindMs, unread } = timers.lag
  return [
    ['timerReadBehind', String(Math.floor(behindMs / 1000))],
    ['timerOffsetBehind', String(unread)],
    ['timerCongestNum', String(timers.count)],
    ['timerEnqueueTps', stats.timersStored.rate(1).toFixed(1)],
    ['timerDequeueTps', stats.timersDelivered.rate(1).toFixed(1)],
  ]
}

function pools(): [string, string][] {
  const lines: [string, string][] = []
  for (const pool of POOLS) {
    lines.push([`${pool}ThreadPoolQueueSize`, '0'])
    lines.push([`${pool}ThreadPoolQueueCapacity`, String(POOL_CAPACITY)])
    lines.push([`${pool}ThreadPoolQueueHeadWaitTimeMills`, '0'])
  }
  lines.push(['EndTransactionQueueSize', '0'])
  lines.push(['EndTransactionThreadPoolQueueCapacity', String(POOL_CAPACITY)])
  return lines
}

/** Returns the name of a version, for example `V5_3_3`, for its ordinal (Java: MQVersion.getVersionDesc). */
export function versionDesc(version: number): string {
  for (const [name, ordinal] of Object.entries(Version)) if (ordinal === version) return name
  return `UNKNOWN_${version}`
}

/** Formats a size, for example as `1.5 GiB` (Java: MixAll.humanReadableByteCount). */
function readableBytes(bytes: number): string {
  if (bytes < 1024) return `${bytes} B`
  const exponent = Math.min(6, Math.floor(Math.log2(bytes) / 10))
  return `${(bytes / 1024 ** exponent).toFixed(1)} ${'KMGTPE'[exponent - 1]}iB`
}

function duration(ms: number): string {
  const seconds = Math.floor(ms / 1000)
  const [days, hours] = [Math.floor(seconds / 86_400), Math.floor(seconds / 3600) % 24]
  const minutes = Math.floor(seconds / 60) % 60
  return `[ ${days} days, ${hours} hours, ${minutes} minutes, ${seconds % 60} seconds ]`
}

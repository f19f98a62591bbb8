import { type BrokerStatsData, SystemTopic } from '@apogee/protocol'
import { askServers } from '../../operations/answers.ts'
import {
  type RuntimeInfo,
  runtimeDifference,
  runtimeNumber,
  runtimeRate,
} from '../../operations/runtime-values.ts'
import { kindOf } from '../../operations/topic/topic-settings.ts'
import { versionName } from '../../operations/version-name.ts'
import type { BrokerTarget } from '../../operations/where.ts'
import { type AdminCommand, type CommandContext, command } from '../command.ts'
import { CLUSTER_NAME } from '../shared/options.ts'
import { FILE_PATH, writeExport } from './write-export.ts'

interface Options {
  readonly clusterName: string
  readonly filePath?: string
}

interface Metrics {
  readonly name: string
  readonly tps: Readonly<Record<string, number>>
  readonly oneDayNum: Readonly<Record<string, number>>
  readonly report: Readonly<Record<string, unknown>>
}

/** Java: ExportMetricsCommand. Codes 106, 28, 26, 21, 201, 305, 315 and those of `group list`. */
export const exportMetrics: AdminCommand = command<Options>({
  name: 'exportMetrics',
  path: ['export', 'metrics'],
  summary: "Export a cluster's load, sizes and client versions as JSON",
  options: [{ ...CLUSTER_NAME, help: 'cluster name', required: true }, FILE_PATH],
  examples: ['exportMetrics -c DefaultCluster -f /tmp/export'],
  async run(context, { clusterName, filePath }) {
    const targets = await context.admin.cluster.targets({ clusterName })
    const { results, problems } = await askServers(targets, (broker) => metricsOf(context, broker))
    const value = {
      evaluateReport: Object.fromEntries(results.map(({ name, report }) => [name, report])),
      totalData: {
        totalTps: totals(results.map(({ tps }) => tps)),
        totalOneDayNum: totals(results.map(({ oneDayNum }) => oneDayNum)),
      },
    }
    return writeExport(context, value, filePath, 'metrics.json', problems)
  },
})

async function metricsOf(context: CommandContext, broker: BrokerTarget): Promise<Metrics> {
  const { admin } = context
  const where = { brokerAddr: broker.address }
  const runtime = (await admin.brokers.status(where)).results[0]?.value ?? null
  const config = (await admin.brokers.config(where)).results[0]?.value
  const system = new Set(await admin.topics.systemTopics(broker.address))
  const topics = await admin.topics.configs(broker.address)
  const groups = await admin.groups.configs(broker.address)
  const { tps, oneDayNum } = await loadOf(context, broker, runtime)
  const report = {
    runtimeEnv: {
      cpuNum: config?.get('clientCallbackExecutorThreads') ?? null,
      totalMemKBytes: runtimeNumber(runtime, 'totalMemKBytes'),
    },
    runtimeQuota: {
      diskRatio: {
        commitLogDiskRatio: runtimeNumber(runtime, 'commitLogDiskRatio'),
        consumeQueueDiskRatio: runtimeNumber(runtime, 'consumeQueueDiskRatio'),
      },
      tps,
      oneDayNum,
      messageAverageSize: runtimeNumber(runtime, 'putMessageAverageSize'),
      topicSize: topics.filter(({ topicName }) => kindOf(topicName, system) === 'normal').length,
      groupSize: groups.length,
    },
    runtimeVersion: {
      rocketmqVersion: runtime?.get('brokerVersionDesc') ?? null,
      clientInfo: await clientVersions(context, broker),
    },
  }
  return { name: broker.brokerName || broker.address, tps, oneDayNum, report }
}

async function loadOf(
  context: CommandContext,
  broker: BrokerTarget,
  runtime: RuntimeInfo,
): Promise<Pick<Metrics, 'tps' | 'oneDayNum'>> {
  const half = await putsOf(context, broker, SystemTopic.TRANS_HALF)
  const schedule = await putsOf(context, broker, SystemTopic.SCHEDULE)
  const yesterday = (what: 'Put' | 'Get'): number =>
    runtimeDifference(runtime, `msg${what}TotalTodayMorning`, `msg${what}TotalYesterdayMorning`) ??
    0
  return {
    tps: {
      normalInTps: runtimeRate(runtime, 'putTps') ?? 0,
      normalOutTps: runtimeRate(runtime, 'getTransferredTps') ?? 0,
      transInTps: half.tps,
      scheduleInTps: schedule.tps,
    },
    oneDayNum: {
      normalOneDayInNum: yesterday('Put'),
      normalOneDayOutNum: yesterday('Get'),
      transOneDayInNum: half.today,
      scheduleOneDayInNum: schedule.today,
    },
  }
}

async function putsOf(
  { admin }: CommandContext,
  { address }: BrokerTarget,
  topic: string,
): Promise<{ tps: number; today: number }> {
  const stats: BrokerStatsData | null = await admin.brokers.stats(address, 'TOPIC_PUT_NUMS', topic)
  if (stats === null) return { tps: 0, today: 0 }
  const today = stats.statsDay.sum || stats.statsHour.sum || stats.statsMinute.sum
  return { tps: stats.statsMinute.tps, today }
}

/** Returns the language and version of each connected consumer, such as `JAVA%V5_3_3`, without duplicates. */
async function clientVersions(
  { admin }: CommandContext,
  { address }: BrokerTarget,
): Promise<string[]> {
  const { results } = await admin.groups.list({ brokerAddr: address }, { connections: true })
  const names = results.flatMap(({ connections }) =>
    connections!.clients.map(({ language, version }) => `${language}%${versionName(version)}`),
  )
  return [...new Set(names)].sort()
}

/** Adds up the members of all parts. The sum of `normalInTps` is called `totalNormalInTps`. */
function totals(parts: readonly Readonly<Record<string, number>>[]): Record<string, number> {
  const sums: Record<string, number> = {}
  for (const part of parts) {
    for (const [key, value] of Object.entries(part)) {
      const name = `total${key[0]!.toUpperCase()}${key.slice(1)}`
      sums[name] = (sums[name] ?? 0) + value
    }
  }
  return sums
}

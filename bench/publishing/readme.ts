// The table of both READMEs. A row comes from one scenario, and names only the products that ran in it.
import type { ScenarioResult } from '../report/result.ts'
import { rounded, table } from './markdown.ts'
import { figureOf, hasFailed, hasResult } from './results.ts'
import { MEMORY, PRODUCTS, productNames, SINGLE, STABLE, type Workload } from './workloads.ts'

const ROWS: readonly (Workload & { zh: string })[] = [
  {
    en: 'Raft leader killed, with the recommended stable address: pause in sends, ms',
    zh: 'Raft Leader 被杀，使用推荐的固定地址：发送中断（ms）',
    source: ['raft-outage', 'killed', 'sendGapMs'],
    candidates: { apogee: STABLE },
  },
  {
    en: 'The same without a stable address, ms',
    zh: '同上，不使用固定地址（ms）',
    source: ['raft-outage', 'killed', 'sendGapMs'],
    candidates: { apogee: 'apogee', apache: 'apache' },
  },
  {
    en: 'Three replicas synced to disk, authentication, TLS, sent and consumed',
    zh: '三副本同步刷盘、认证、TLS，同时发送和消费',
    source: ['production', '4x16', 'consumedPerSecond'],
    candidates: { apogee: 'apogee', natsSync: 'nats-sync' },
  },
  {
    en: 'The same, but only Apogee syncs before it acknowledges',
    zh: '同上，但只有 Apogee 在确认前刷盘',
    source: ['production', '4x16', 'consumedPerSecond'],
    candidates: { apogee: 'apogee', apache: 'apache', nats: 'nats' },
  },
  {
    en: 'Single server, 64 sends in flight',
    zh: '单节点，64 条在途消息',
    source: ['send-async', '1x64', 'perSecond'],
    candidates: SINGLE,
  },
  {
    en: 'Single server, Java producer and consumer, 16 queues',
    zh: '单节点，Java 生产者和消费者，16 个队列',
    source: ['queues', 'few', 'perSecond'],
    candidates: { apogee: 'apogee', apache: 'apache', kafka: 'kafka' },
  },
  {
    en: 'Single server, batches of 100-byte messages',
    zh: '单节点，批量发送 100 字节消息',
    source: ['batches', '100 bytes', 'perSecond'],
    candidates: { apogee: 'apogee', kafka: 'kafka' },
  },
  {
    en: 'Single server, consuming a backlog',
    zh: '单节点，消费积压消息',
    source: ['backlog', '1 KiB', 'perSecond'],
    candidates: { apogee: 'apogee', nats: 'nats', kafka: 'kafka' },
  },
  {
    en: 'End-to-end p99 at 1,000 messages per second, default Java clients, ms',
    zh: '每秒 1,000 条消息时的端到端 p99，默认配置的 Java 客户端（ms）',
    source: ['everyday', '1000/s', 'p99Ms'],
    candidates: { apogee: 'apogee', apache: 'apache' },
  },
  {
    en: 'The same at 4,000 messages per second, ms',
    zh: '同上，每秒 4,000 条消息（ms）',
    source: ['everyday', '4000/s', 'p99Ms'],
    candidates: { apogee: 'apogee', apache: 'apache' },
  },
  { ...MEMORY, zh: '单节点满载时的常驻内存（MiB）' },
]

export function readmeBlocks(
  results: readonly ScenarioResult[],
  language: 'en' | 'zh',
): Record<string, string> {
  const cores = [...new Set(results.map(({ machine }) => machine.cores))].join('/')
  const words = {
    en: { workload: `Workload, on ${cores} cores`, others: 'Compared with', none: 'Not measured' },
    zh: { workload: `负载（${cores} 核）`, others: '对比', none: '未测量' },
  }[language]
  const rows = ROWS.filter(({ source }) => hasResult(results, source[0])).map((row) => {
    const median = (candidate: string): string => {
      if (hasFailed(results, row.source[0], candidate)) return 'run failed'
      return rounded(figureOf(results, row.source, candidate).median)
    }
    const others = productNames.flatMap((product) => {
      const candidate = row.candidates[product]
      if (product === 'apogee' || candidate === undefined) return []
      return [`${PRODUCTS[product]}: ${median(candidate)}`]
    })
    return [row[language], median(row.candidates.apogee), others.join('; ') || words.none]
  })
  return { headlines: table([words.workload, PRODUCTS.apogee, words.others], rows) }
}

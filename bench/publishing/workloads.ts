// The published comparisons of throughput. The list is fixed, so a row appears whichever product wins it.
import type { Source } from './results.ts'

export const PRODUCTS = {
  apogee: 'Apogee',
  apache: 'Apache RocketMQ',
  nats: 'NATS',
  natsSync: 'NATS, always sync',
  kafka: 'Kafka',
} as const
export type Product = keyof typeof PRODUCTS
export const productNames = Object.keys(PRODUCTS) as Product[]

export interface Workload {
  en: string
  /** Only headline workloads, which the READMEs and the chart show, have a Chinese title. */
  zh?: string
  source: Source
  /** The candidate name of each product in the samples. */
  candidates: Partial<Record<Product, string>> & { apogee: string }
}

export const SINGLE: Workload['candidates'] = { apogee: 'apogee', apache: 'apache', nats: 'nats' }
export const REPLICAS: Workload['candidates'] = {
  apogee: 'apogee',
  nats: 'nats',
  natsSync: 'nats-sync',
}
export const PRODUCTION: Workload['candidates'] = { ...REPLICAS, apache: 'apache' }
const LISTS = { apogee: 'apogee', kafka: 'kafka' }
const AUTO_BATCH = { apogee: 'apogee autoBatch', kafka: 'kafka' }

export const WORKLOADS: readonly Workload[] = [
  {
    en: 'Production: three replicas, authentication, TLS, sent and consumed',
    zh: '生产配置：三副本、认证、TLS，同时发送和消费',
    source: ['production', '4x16', 'consumedPerSecond'],
    candidates: PRODUCTION,
  },
  {
    en: 'Three replicas, 1x64',
    zh: '三副本，1x64',
    source: ['raft-writes', '1x64', 'perSecond'],
    candidates: REPLICAS,
  },
  {
    en: 'Three replicas, 16x4',
    source: ['raft-writes', '16x4', 'perSecond'],
    candidates: REPLICAS,
  },
  {
    en: 'Three replicas, 1x1024',
    source: ['raft-writes', '1x1024', 'perSecond'],
    candidates: REPLICAS,
  },
  {
    en: 'Single server, 1x64',
    zh: '单节点，1x64',
    source: ['send-async', '1x64', 'perSecond'],
    candidates: SINGLE,
  },
  {
    en: 'Single server, 16x4',
    zh: '单节点，16x4',
    source: ['send-async', '16x4', 'perSecond'],
    candidates: SINGLE,
  },
  { en: 'Single server, 1x1', source: ['send-async', '1x1', 'perSecond'], candidates: SINGLE },
  {
    en: 'Single server, synchronous flush, 1x64',
    source: ['send-sync', '1x64', 'perSecond'],
    candidates: { apogee: 'apogee', apache: 'apache', natsSync: 'nats' },
  },
  {
    en: 'Batches of 100-byte messages',
    zh: '批量发送 100 字节消息',
    source: ['batches', '100 bytes', 'perSecond'],
    candidates: LISTS,
  },
  {
    en: '100-byte messages with `autoBatch`',
    source: ['batches', '100 bytes', 'perSecond'],
    candidates: AUTO_BATCH,
  },
  { en: 'Batches of 1 KiB messages', source: ['batches', '1 KiB', 'perSecond'], candidates: LISTS },
  {
    en: '1 KiB messages with `autoBatch`',
    source: ['batches', '1 KiB', 'perSecond'],
    candidates: AUTO_BATCH,
  },
  {
    en: 'Consuming a backlog',
    zh: '消费积压消息',
    source: ['backlog', '1 KiB', 'perSecond'],
    candidates: { ...LISTS, nats: 'nats' },
  },
]

export const HEADLINES: readonly Workload[] = WORKLOADS.filter(({ zh }) => zh !== undefined)

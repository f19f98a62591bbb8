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
  /** Whether the chart shows it. */
  isHeadline?: true
  source: Source
  /** The candidate name of each product in the samples. */
  candidates: Partial<Record<Product, string>> & { apogee: string }
}

export const SINGLE: Workload['candidates'] = { apogee: 'apogee', apache: 'apache', nats: 'nats' }
export const PRODUCTION: Workload['candidates'] = { ...SINGLE, natsSync: 'nats-sync' }
export const STABLE = 'apogee, stable address'
export const MEMORY: Workload = {
  en: 'Resident memory of a single server under load, MiB',
  source: ['send-async', '16x4', 'rssMiB'],
  candidates: SINGLE,
}
const LISTS = { apogee: 'apogee', kafka: 'kafka' }
const AUTO_BATCH = { apogee: 'apogee autoBatch', kafka: 'kafka' }

export const WORKLOADS: readonly Workload[] = [
  {
    en: 'Production: three replicas, authentication, TLS, sent and consumed',
    isHeadline: true,
    source: ['production', '4x16', 'consumedPerSecond'],
    candidates: PRODUCTION,
  },
  {
    en: 'Single server, 1x64',
    isHeadline: true,
    source: ['send-async', '1x64', 'perSecond'],
    candidates: SINGLE,
  },
  {
    en: 'Single server, 16x4',
    isHeadline: true,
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
    isHeadline: true,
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
    isHeadline: true,
    source: ['backlog', '1 KiB', 'perSecond'],
    candidates: { ...LISTS, nats: 'nats' },
  },
]

export const HEADLINES: readonly Workload[] = WORKLOADS.filter(({ isHeadline }) => isHeadline)

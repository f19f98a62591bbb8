// Measures what checking and converting compressed bodies adds to the broker's cost of serving a backlog.
import { silentLogger } from '@apogee/base'
import { pullRequest, sendRequest } from '@apogee/broker/testing'
import { nodeEnv } from '@apogee/env/node'
import {
  CompressionType,
  compress,
  LanguageCode,
  ResponseCode,
  withCompression,
} from '@apogee/protocol'
import { type ClientRequest, RemotingClient, type Response } from '@apogee/remoting'
import { createTopics } from '../../e2e/harness/raw-client.ts'
import type { Candidate } from '../candidates/candidate.ts'
import { processUsage } from '../measure/process-usage.ts'
import type { Samples } from '../report/result.ts'
import {
  type BenchOptions,
  ONLY_APOGEE,
  type Outcome,
  type Scenario,
  startAll,
} from './scenario.ts'

const MESSAGES = 12_800
const QUEUES = 4
const SENDS_IN_FLIGHT = 64
const BODY_BYTES = 8192
const TIMEOUT_MS = 30_000
/** The readers of each backlog, in order. The broker checks no body for the first. */
const READERS = [
  { name: 'unchecked', language: LanguageCode.NODE_JS },
  { name: 'java-first', language: LanguageCode.JAVA },
  { name: 'java-second', language: LanguageCode.JAVA },
  { name: 'go', language: LanguageCode.GO },
]

type Ask = (request: ClientRequest) => Promise<Response>

function jsonBody(): Buffer {
  const orders = Array.from({ length: BODY_BYTES / 32 }, (_, id) => {
    const customer = (Math.imul(id + 1, 0x9e3779b1) >>> 0).toString(16)
    return { id, customer, cents: (id * 7919) % 10_000, state: 'paid' }
  })
  return Buffer.from(JSON.stringify(orders)).subarray(0, BODY_BYTES)
}

async function withClient(
  broker: Candidate,
  language: number,
  work: (ask: Ask) => Promise<unknown>,
): Promise<void> {
  const client = new RemotingClient(
    { language, serializeType: 1 },
    { env: nodeEnv(), log: silentLogger },
  )
  try {
    await work(async (request) => {
      const response = await client.invoke(broker.address, request, TIMEOUT_MS)
      if (response.code !== ResponseCode.SUCCESS)
        throw new Error(`code ${response.code}: ${response.remark}`)
      return response
    })
  } finally {
    await client.close()
  }
}

function fill(ask: Ask, topic: string, type: CompressionType): Promise<unknown> {
  const body = Buffer.from(compress(type, jsonBody()))
  const senders = Array.from({ length: SENDS_IN_FLIGHT }, async (_, index) => {
    const request = sendRequest(
      { topic, queueId: index % QUEUES, sysFlag: withCompression(0, type) },
      body,
    )
    for (let sent = 0; sent < MESSAGES / SENDS_IN_FLIGHT; sent++) await ask(request)
  })
  return Promise.all(senders)
}

function drain(ask: Ask, topic: string, consumerGroup: string): Promise<unknown> {
  const readers = Array.from({ length: QUEUES }, async (_, queueId) => {
    for (let queueOffset = 0; queueOffset < MESSAGES / QUEUES; ) {
      const { fields } = await ask(pullRequest({ consumerGroup, topic, queueId, queueOffset }))
      queueOffset = Number(fields.get('nextBeginOffset'))
    }
  })
  return Promise.all(readers)
}

async function run(options: BenchOptions, samples: Samples): Promise<Outcome> {
  const [broker] = await startAll(['apogee'], options, 'async')
  if (broker === undefined) return ONLY_APOGEE
  try {
    // Round −1 is the warm-up.
    for (let round = -1; round < options.rounds; round++) {
      for (const [codec, type] of Object.entries(CompressionType)) {
        const topic = `${codec}_${round}`
        await createTopics(broker.address, [topic], QUEUES)
        await withClient(broker, LanguageCode.JAVA, (ask) => fill(ask, topic, type))
        for (const { language, name } of READERS) {
          const before = processUsage(broker.pid).cpuSeconds
          await withClient(broker, language, (ask) => drain(ask, topic, name))
          const cpuMicrosPerMessage =
            ((processUsage(broker.pid).cpuSeconds - before) * 1e6) / MESSAGES
          if (round >= 0) samples.add(name, codec, round, { cpuMicrosPerMessage })
        }
      }
    }
  } finally {
    await broker.stop()
  }
  const notes = Object.keys(CompressionType).map((codec) => {
    const cost = (name: string): number => samples.median(name, codec, 'cpuMicrosPerMessage')!
    const ratios = READERS.slice(1).map(
      ({ name }) => `${name} ${(cost(name) / cost('unchecked')).toFixed(1)}`,
    )
    return `${codec}, CPU time relative to an unchecked read: ${ratios.join(', ')}`
  })
  return { rows: [], notes }
}

export const compressedBacklog: Scenario = {
  name: 'compressed-backlog',
  summary: 'broker CPU time per compressed message pulled, with and without checks',
  run,
}

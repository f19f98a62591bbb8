import type { Prng } from '@apogee/base'
import { type Producer, RocketMQ, type SendResult, type TransactionProducer } from '@apogee/client'
import type { Clock } from '@apogee/env'
import type { Cluster } from './cluster.ts'
import { nameOf, TOPIC } from './names.ts'
import type { Due } from './timer-truth.ts'
import { placeOf, type Truth } from './truth.ts'

const KEYS = 3
const DELAY_LEVEL = 1
/** Longest wait for the time of a message. */
const WAIT_MAX_MS = 4000
/** Without compression, so that a message takes its whole size in the log. */
const SENDING = { timeoutMs: 2000, compress: false, maxMessageSize: 2 ** 24 } as const

export const pause = (clock: Clock, ms: number): Promise<void> =>
  new Promise((resolve) => clock.after(ms, resolve))

/**
 * Creates a client on its own simulated machine. `clock` is the clock of that machine: its timers never fire again once
 * the machine was killed.
 */
export function startClient(
  cluster: Cluster,
  clientIp: string,
  nameservers: string[] = cluster.nameservers,
): { mq: RocketMQ; clock: Clock } {
  const { trace, world } = cluster
  const env = world.host(clientIp).boot()
  const logger = trace.logger(`c${clientIp.split('.').at(-1)}`)
  const mq = new RocketMQ({ nameservers, env, clientIp, instanceName: clientIp, logger })
  return { mq, clock: env.clock }
}

interface ProducerOptions {
  readonly place: number
  readonly pauseMs: number
  readonly hasTransactions: boolean
  readonly hasTimers: boolean
  /** How often a send is tried again. A retry can store a message twice. */
  readonly retries: number
  /** Messages are made longer by up to so many bytes. */
  readonly paddingMax: number
  readonly prng: Prng
  readonly isOver: () => boolean
}

/** Sends one message after the other until `isOver`. Each body begins with `producer/number`. */
export async function produce(
  cluster: Cluster,
  truth: Truth,
  {
    hasTimers,
    hasTransactions,
    isOver,
    paddingMax,
    pauseMs,
    place,
    prng,
    retries,
  }: ProducerOptions,
): Promise<void> {
  const { clock, mq } = startClient(cluster, `10.0.2.${place + 1}`)
  const transactions = hasTransactions ? await startTransactions(mq, truth, prng, retries) : null
  const producer = transactions?.producer ?? (await mq.producer({ ...SENDING, retries }))
  const recalls: Promise<void>[] = []
  for (let number = 0; !isOver(); number++) {
    const body = `p${place}/${number}`
    const kind = prng.below(10)
    const shardingKey = kind < 6 ? `p${place}-${prng.below(KEYS)}` : null
    const isTransaction = transactions !== null && (kind === 7 || kind === 8)
    const due = hasTimers && kind > 6 && !isTransaction ? drawDue(prng, clock) : null
    const delay = due ?? (kind === 9 ? { delayLevel: DELAY_LEVEL } : {})
    const isDelayed = due !== null || kind === 9
    truth.recordAttempt(
      body,
      shardingKey,
      isTransaction ? 'transaction' : isDelayed ? 'delayed' : 'plain',
    )
    const bytes = body.padEnd(cluster.nextBodyBytes || (paddingMax && prng.below(paddingMax)))
    cluster.nextBodyBytes = 0
    if (due !== null) truth.timers.recordSend(body, due)
    try {
      if (isTransaction) {
        const ended = await transactions.send(body, bytes)
        cluster.trace.add(`p${place}`, `${body} ${ended}`)
      } else {
        const sent = await producer.send(
          { topic: TOPIC, body: bytes, ...delay },
          shardingKey === null ? {} : { shardingKey },
        )
        if (sent.status === 'SEND_OK') truth.recordAcknowledgement(body, isDelayed ? null : sent)
        cluster.trace.add(`p${place}`, `${body} ${sent.status} ${placeOf(sent)}`)
        if (due !== null && prng.chance(0.3)) {
          const afterMs = prng.below(WAIT_MAX_MS)
          recalls.push(recall(cluster, truth, { body, sent, producer, clock, afterMs }))
        }
      }
    } catch (error) {
      cluster.trace.add(`p${place}`, `${body} ${(error as { code?: string }).code}`)
    }
    await pause(clock, prng.below(2 * pauseMs))
  }
  await Promise.all(recalls)
}

/** Draws when a message shall be delivered. */
function drawDue(prng: Prng, clock: Clock): Due {
  const waitMs = 1 + prng.below(WAIT_MAX_MS)
  return prng.chance(0.5) ? { delayMs: waitMs } : { deliverAt: clock.wallMs() + waitMs }
}

interface Recall {
  readonly body: string
  readonly sent: SendResult
  readonly producer: Producer
  readonly clock: Clock
  readonly afterMs: number
}

/** Recalls a message that waits for its time. */
async function recall(
  { trace }: Cluster,
  truth: Truth,
  { afterMs, body, clock, producer, sent }: Recall,
): Promise<void> {
  if (sent.recallHandle === null) return
  await pause(clock, afterMs)
  truth.recordDoubt(body)
  try {
    await producer.recall(sent.recallHandle)
    truth.timers.recordRecall(body)
    trace.add('recall', body)
  } catch (error) {
    trace.add('recall', `${body} ${(error as { code?: string }).code}`)
  }
}

/**
 * Creates a producer of transactions. Some of its transactions report their outcome to the broker; for the others the
 * broker has to ask.
 */
async function startTransactions(
  mq: RocketMQ,
  truth: Truth,
  prng: Prng,
  retries: number,
): Promise<{
  producer: TransactionProducer
  send: (body: string, bytes: string) => Promise<string>
}> {
  const committed = new Set<string>()
  const producer = await mq.transactionProducer({
    group: 'transactions',
    ...SENDING,
    retries,
    check: async ({ body }) => {
      if (prng.chance(0.2)) return 'unknown'
      return committed.has(nameOf(body)) ? 'commit' : 'rollback'
    },
  })
  const send = async (body: string, bytes: string): Promise<string> => {
    const isCommitted = prng.chance(0.7)
    const { outcome, status } = await producer.sendInTransaction(
      { topic: TOPIC, body: bytes },
      async () => {
        if (isCommitted) {
          committed.add(body)
          truth.recordCommit(body)
        }
        if (prng.chance(0.3)) return 'unknown'
        return isCommitted ? 'commit' : 'rollback'
      },
    )
    if (committed.has(body)) truth.recordAcknowledgement(body, null)
    return `${status} ${outcome}, ${isCommitted ? 'committed' : 'rolled back'}`
  }
  return { producer, send }
}

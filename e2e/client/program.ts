// Runs Apogee's client in its own process, with the commands that e2e/java/src/client describes: lines of `id TAB
// command TAB key=value ...` as input, and one JSON line for each answer. So every suite that uses the Java client can
// use this one too, and kill it. Only this program has `start-sender` and `stop-sender`, which send until they are
// stopped, and `start-transactions`.
import { createInterface } from 'node:readline'
import { setTimeout as sleep } from 'node:timers/promises'
import {
  type ClientLogger,
  type Consumer,
  type Message,
  type Producer,
  type ReceivedMessage,
  RocketMQ,
  type SendResult,
} from '@apogee/client'
import { planOf } from './outcomes.ts'

type Options = Record<string, string>

const HALF_AN_HOUR_MS = 1_800_000

const clients = new Map<string, RocketMQ>()
const producers = new Map<string, Promise<Producer>>()
const consumers = new Map<string, Running>()
const senders = new Map<string, Sender>()

/** Writes the client's log into the log file of the process, where it helps when a test fails. */
const log = (fields: object, text = ''): void =>
  console.error(new Date().toISOString(), JSON.stringify(fields), text)
const logger: ClientLogger = { debug: log, info: log, warn: log, error: log }

interface Running {
  consumer: Consumer
  received: Record<string, unknown>[]
}

interface Sender {
  running: boolean
  sent: Record<string, unknown>[]
  failed: string[]
  done: Promise<void>
}

function need(options: Options, name: string): string {
  const value = options[name]
  if (value === undefined) throw new Error(`missing option ${name}`)
  return value
}

/** Returns the settings that the tests prefer, or none if the command asks for the client's defaults. */
function tuned<T>(options: Options, settings: T): T | undefined {
  return options['defaults'] === 'true' ? undefined : settings
}

function client(options: Options, instanceName: string): RocketMQ {
  const key = `${options['namesrv']}/${instanceName}`
  let known = clients.get(key)
  if (known === undefined) {
    const { accessKey, requestTimeoutMs, secretKey = '' } = options
    known = new RocketMQ({
      nameservers: need(options, 'namesrv'),
      clientIp: '127.0.0.1',
      instanceName,
      ...tuned(options, {
        pollNameServerIntervalMs: Number(options['pollMs'] ?? 1000),
        heartbeatBrokerIntervalMs: Number(options['heartbeatMs'] ?? 2000),
      }),
      logger,
      ...(requestTimeoutMs === undefined ? {} : { requestTimeoutMs: Number(requestTimeoutMs) }),
      ...(accessKey === undefined ? {} : { credentials: { accessKey, secretKey } }),
    })
    clients.set(key, known)
  }
  return known
}

function producer(options: Options): Promise<Producer> {
  const group = options['producerGroup'] ?? 'e2e_ts_producer'
  const key = `${options['namesrv']}/${group}`
  let known = producers.get(key)
  if (known === undefined) {
    const mq = client(options, `${options['instance'] ?? 'e2e'}-${group}`)
    const timeoutMs = Number(options['sendTimeoutMs'] ?? 10_000)
    const retries = Number(options['retries'] ?? 2)
    const trace = options['trace'] === 'true'
    const chosen = options['sendTimeoutMs'] === undefined ? {} : { timeoutMs }
    known = mq.producer({ group, trace, ...chosen, ...tuned(options, { timeoutMs, retries }) })
    producers.set(key, known)
  }
  return known
}

function message(options: Options, index: number): Message {
  let body = `${options['prefix'] ?? 'message'}-${index}`
  while (body.length < Number(options['size'] ?? 0)) {
    body += String.fromCharCode(97 + (body.length % 26))
  }
  const made: Message = { topic: need(options, 'topic'), body }
  const tags = options['tags']?.split(',')
  if (tags !== undefined) made.tag = tags[index % tags.length] ?? ''
  const keys = options['keys']
  if (keys !== undefined) made.keys = [`${keys}-${index}`, `${keys}-all`]
  if (options['delayLevel'] !== undefined) made.delayLevel = Number(options['delayLevel'])
  const properties: Record<string, string> = {}
  for (const [name, value] of Object.entries(options)) {
    if (name.startsWith('property.')) properties[name.slice(9)] = value.replace('#', String(index))
  }
  if (Object.keys(properties).length > 0) made.properties = properties
  return made
}

function item(body: string, result: SendResult): Record<string, unknown> {
  return {
    body,
    status: result.status,
    msgId: result.messageId,
    offsetMsgId: result.offsetMessageId,
    brokerName: result.queue.brokerName,
    queueId: result.queue.queueId,
    queueOffset: result.queueOffset,
  }
}

async function send(options: Options): Promise<object> {
  const made = await producer(options)
  const count = Number(options['count'] ?? 1)
  const messages = Array.from({ length: count }, (_, index) => message(options, index))
  const one = async (each: Message): Promise<object> =>
    item(String(each.body), await made.send(each))
  switch (options['mode'] ?? 'sync') {
    case 'sync': {
      const sent: object[] = []
      for (const each of messages) sent.push(await one(each))
      return { sent }
    }
    case 'async':
      return { sent: await Promise.all(messages.map(one)) }
    case 'oneway':
      for (const each of messages) if (!made.sendOneway(each)) await made.flushed()
      await made.flushed()
      return { sent: [] }
    case 'batch': {
      // Java's client returns one result for a batch, whose ids are lists. This program does the same.
      const results = await made.send(messages)
      const first = results[0]
      if (first === undefined) throw new Error('no result')
      const list = (name: 'messageId' | 'offsetMessageId'): string =>
        results.map((result) => result[name]).join(',')
      const ids = { msgId: list('messageId'), offsetMsgId: list('offsetMessageId') }
      return { sent: [{ ...item('', first), ...ids }] }
    }
    case 'ordered': {
      const shards = Number(options['shards'] ?? 4)
      const sent: object[] = []
      for (const [index, each] of messages.entries()) {
        const result = await made.send(each, {
          queue: (queues) => queues[(index % shards) % queues.length]!,
        })
        sent.push(item(String(each.body), result))
      }
      return { sent }
    }
    default:
      throw new Error(`unknown mode ${options['mode']}`)
  }
}

function received(one: ReceivedMessage): Record<string, unknown> {
  return {
    body: one.body.toString(),
    topic: one.topic,
    tags: one.tag,
    keys: one.keys.length === 0 ? null : one.keys.join(' '),
    msgId: one.messageId,
    brokerName: one.queue.brokerName,
    queueId: one.queue.queueId,
    queueOffset: one.queueOffset,
    commitLogOffset: one.physicalOffset,
    reconsumeTimes: one.reconsumeTimes,
    sysFlag: one.sysFlag,
    bornTimestamp: one.bornTimestamp,
    storeTimestamp: one.storeTimestamp,
    bornHost: one.bornHost,
    storeHost: one.storeHost,
    properties: one.properties,
    receivedAt: Date.now(),
  }
}

/**
 * Prints a line for each message at once, so that the test knows what a process has received even when the process is
 * killed.
 */
function stream(name: string, one: ReceivedMessage): void {
  const { brokerName: broker, queueId } = one.queue
  const got = { got: name, broker, queueId, queueOffset: one.queueOffset }
  console.log(JSON.stringify({ ...got, body: one.body.toString(), at: Date.now() }))
}

function startOf(from = 'FIRST'): 'first' | 'last' | { timestamp: number } {
  if (from === 'TIME') return { timestamp: Date.now() - HALF_AN_HOUR_MS }
  return from === 'LAST' ? 'last' : 'first'
}

async function startConsumer(options: Options): Promise<object> {
  const name = need(options, 'name')
  const mq = client(options, options['instance'] ?? name)
  const expression = options['expression'] ?? '*'
  const subscription =
    options['type'] === 'SQL92' ? ({ type: 'SQL92', expression } as const) : expression
  const consumer = await mq.consumer({
    group: need(options, 'group'),
    subscriptions: { [need(options, 'topic')]: subscription },
    model: options['model'] === 'BROADCASTING' ? 'broadcasting' : 'clustering',
    from: startOf(options['from']),
    maxRetries: Number(options['maxReconsume'] ?? -1),
    suspendMs: 100,
    ...(options['mode'] === 'pop'
      ? { mode: 'pop' as const, invisibleMs: 5_000 }
      : tuned(options, { persistOffsetsIntervalMs: 500 })),
    ...(options['rebalanceMs'] === undefined
      ? {}
      : { rebalanceIntervalMs: Number(options['rebalanceMs']) }),
    ...(options['offsetStore'] === undefined ? {} : { offsetStore: options['offsetStore'] }),
  })
  const running: Running = { consumer, received: [] }
  consumers.set(name, running)
  const fail = Number(options['fail'] ?? 0)
  const workMs = Number(options['workMs'] ?? 0)
  const take = async (one: ReceivedMessage): Promise<void> => {
    if (workMs > 0) await sleep(workMs)
    if (options['stream'] === 'true') stream(name, one)
    else running.received.push(received(one))
    if (fail < 0 || one.reconsumeTimes < fail) throw new Error('refused by the test')
  }
  if (options['orderly'] === 'true') await consumer.runOrdered(take)
  else await consumer.run(take)
  return { clientId: mq.clientId }
}

function find(options: Options): Running {
  const running = consumers.get(need(options, 'name'))
  if (running === undefined) throw new Error(`no consumer named ${options['name']}`)
  return running
}

async function awaitConsumer(options: Options): Promise<object> {
  const running = find(options)
  const deadline = Date.now() + Number(options['timeoutMs'] ?? 30_000)
  const expected = Number(options['expected'] ?? 0)
  while (running.received.length < expected && Date.now() < deadline) await sleep(20)
  await sleep(Number(options['settleMs'] ?? 300))
  return { received: running.received }
}

async function stopConsumer(options: Options): Promise<object> {
  const running = find(options)
  consumers.delete(need(options, 'name'))
  await running.consumer.close()
  return { received: running.received }
}

function owned(options: Options): object {
  return { owned: find(options).consumer.queues() }
}

/** Sends numbered messages one after another until `stop-sender`. Counts each as acknowledged or as failed. */
async function startSender(options: Options): Promise<object> {
  const made = await producer(options)
  const sender: Sender = { running: true, sent: [], failed: [], done: Promise.resolve() }
  const everyMs = Number(options['everyMs'] ?? 1)
  const work = async (): Promise<void> => {
    for (let index = 0; sender.running; index++) {
      const each = message(options, index)
      try {
        const key = options['sharded'] === 'true' ? { shardingKey: String(index % 8) } : {}
        sender.sent.push({ ...item(String(each.body), await made.send(each, key)), index })
      } catch (error) {
        sender.failed.push(`${String(each.body)}: ${(error as Error).message}`)
      }
      await sleep(everyMs)
    }
  }
  sender.done = work()
  senders.set(need(options, 'name'), sender)
  return {}
}

async function stopSender(options: Options): Promise<object> {
  const sender = senders.get(need(options, 'name'))
  if (sender === undefined) throw new Error(`no sender named ${options['name']}`)
  sender.running = false
  await sender.done
  return { sent: sender.sent, failed: sender.failed }
}

/**
 * Sends transactions, starting with the number `first` and with `inFlight` at a time. Prints a line for each one whose
 * half message is stored.
 */
async function startTransactions(options: Options): Promise<object> {
  const mq = client(options, options['instance'] ?? 'transactions')
  const topic = need(options, 'topic')
  const made = await mq.transactionProducer({
    group: need(options, 'producerGroup'),
    check: async (one) => planOf(one.body.toString()).checked,
  })
  let next = Number(options['first'] ?? 0)
  const end = next + Number(need(options, 'count'))
  const work = async (): Promise<void> => {
    while (next < end) {
      const body = `tx-${next++}`
      try {
        await made.sendInTransaction({ topic, body }, async () => {
          console.log(JSON.stringify({ half: body }))
          return planOf(body).first
        })
      } catch (error) {
        console.error(body, error)
      }
    }
  }
  const inFlight = Number(options['inFlight'] ?? 32)
  const all = Promise.all(Array.from({ length: inFlight }, work))
  void all.then(() => console.log(JSON.stringify({ finished: need(options, 'name') })))
  return {}
}

async function shutdownProducers(): Promise<object> {
  for (const one of producers.values()) await (await one).close()
  producers.clear()
  return {}
}

const commands: Record<string, (options: Options) => object | Promise<object>> = {
  send,
  'start-consumer': startConsumer,
  'await-consumer': awaitConsumer,
  'stop-consumer': stopConsumer,
  'shutdown-producers': shutdownProducers,
  owned,
  'start-sender': startSender,
  'stop-sender': stopSender,
  'start-transactions': startTransactions,
}

async function answer(line: string): Promise<void> {
  const [id = '', name = '', ...pairs] = line.split('\t')
  try {
    const options = Object.fromEntries(
      pairs.map((pair) => [pair.slice(0, pair.indexOf('=')), pair.slice(pair.indexOf('=') + 1)]),
    )
    const command = commands[name]
    if (command === undefined) throw new Error(`unknown command ${name}`)
    console.log(JSON.stringify({ id, ok: true, result: await command(options) }))
  } catch (error) {
    const { code, message: text, stack } = error as Error & { code?: string }
    console.error(stack)
    console.log(JSON.stringify({ id, ok: false, error: `${code ?? ''} ${text}` }))
  }
}

/** Closes all clients at SIGTERM, as a service does. So no message is lost, and no finished message comes again. */
process.once('SIGTERM', () => {
  void Promise.all([...clients.values()].map((one) => one.close())).then(() => process.exit(0))
})
createInterface({ input: process.stdin })
  .on('line', (line) => void answer(line))
  .on('close', () => process.exit(0))
console.log('{"ready":true}')

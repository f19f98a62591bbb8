// Applications that use every feature on their own topics and groups, which are then deleted.
import { deepEqual, rejects } from 'node:assert/strict'
import { credentialsFor } from '@apogee/broker/testing'
import type { Consumer, ReceivedMessage, RocketMQ, TransactionProducer } from '@apogee/client'
import { sampleRequests, signedHeaders, TestCall } from '@apogee/proxy/testing'
import { PERMANENT, PROXY_ADDRESS, type SimulatedSite } from './simulated-site.ts'

const KINDS = ['plain', 'failing', 'batch', 'level', 'timer', 'commit', 'unknown']
const LIMITS = new Map([['+max.send.tps', '1000']])

/** An application that outlives the others. It sends to all their topics, and subscribes to each for a while. */
export interface Resident {
  readonly mq: RocketMQ
  readonly producer: TransactionProducer
  readonly consumers: readonly Consumer<Buffer>[]
}

export async function startResident(site: SimulatedSite): Promise<Resident> {
  const mq = site.client('resident')
  const check = (): Promise<'commit'> => Promise.resolve('commit')
  const producer = await mq.transactionProducer({ group: PERMANENT, check, createTopics: false })
  const consumers: Consumer<Buffer>[] = []
  for (const mode of ['pull', 'pop'] as const) {
    const subscriptions = { [PERMANENT]: 'none' }
    const consumer = await mq.consumer({ group: `resident-${mode}`, subscriptions, mode })
    await consumer.run(() => Promise.resolve())
    consumers.push(consumer)
  }
  return { mq, producer, consumers }
}

/** `name` is used for the topic, the group, the client, a tag and a key. `variant` selects the client and the consumer. */
export async function runApplication(
  site: SimulatedSite,
  resident: Resident,
  name: string,
  variant: number,
): Promise<void> {
  const { groups, topics } = site.admin
  await topics.create(name, { queues: 1, type: 'mixed', attributes: LIMITS })
  await site.sleep(2000)
  for (const consumer of resident.consumers) consumer.subscribe(name)
  const entry = [null, site.nameservers, [PROXY_ADDRESS]][variant % 3]!
  const mq = entry === null ? resident.mq : site.client(name, entry)
  const received = new Set<string>()
  const consumer = await startConsumer(mq, name, variant, received)
  await sendEveryKind(resident.producer, name)
  await rejects(resident.producer.send({ topic: `${name}-missing`, body: 'refused' }))
  await site.waitFor(() => KINDS.every((kind) => received.has(kind)))
  await callEveryGrpcMethod(site, name, name, `${name}-grpc`)
  await groups.resetOffset(name, name, { timestampMs: 0 })
  await groups.lag(name)
  await consumer.close()
  if (mq !== resident.mq) await mq.close()
  // A request that is still in flight would create the group again.
  await site.sleep(16_000)
  for (const group of [name, `${name}-grpc`])
    deepEqual((await groups.delete(group, {}, { removeOffset: true })).problems, [])
  deepEqual((await topics.delete(name)).problems, [])
  // Heartbeats and pulls still name the deleted topic.
  await site.sleep(31_000)
  for (const one of resident.consumers) one.unsubscribe(name)
}

async function startConsumer(
  mq: RocketMQ,
  name: string,
  variant: number,
  received: Set<string>,
): Promise<Consumer<Buffer>> {
  const kind = (['pull', 'pop', 'ordered', 'sql'] as const)[variant % 4]!
  const filter =
    kind === 'sql' ? ({ type: 'SQL92', expression: `TAGS = '${name}'` } as const) : name
  const consumer = await mq.consumer({
    group: name,
    subscriptions: { [name]: filter, [PERMANENT]: filter },
    mode: kind === 'pop' ? 'pop' : 'pull',
    from: 'first',
    maxRetries: 1,
  })
  const handle = ({ body, reconsumeTimes }: ReceivedMessage): Promise<void> => {
    const isFailing = body.toString() === 'failing'
    if (!isFailing || reconsumeTimes > 0) received.add(body.toString())
    return isFailing ? Promise.reject(new Error('failing')) : Promise.resolve()
  }
  await (kind === 'ordered' ? consumer.runOrdered(handle) : consumer.run(handle))
  return consumer
}

async function sendEveryKind(producer: TransactionProducer, name: string): Promise<void> {
  const message = (body: string) => ({ topic: name, tag: name, keys: name, body })
  await producer.send(message('plain'))
  await producer.send(message('failing'))
  await producer.send([message('batch'), message('batch')])
  await producer.send({ ...message('level'), delayLevel: 1 })
  await producer.send({ ...message('timer'), delayMs: 2000 })
  const { recallHandle } = await producer.send({ ...message('recalled'), delayMs: 20_000 })
  await producer.recall(recallHandle!)
  producer.sendOneway(message('oneway'))
  for (const outcome of ['commit', 'rollback', 'unknown'] as const) {
    await producer.sendInTransaction(message(outcome), () => Promise.resolve(outcome))
  }
}

/** Calls the matching methods one after another. The client acknowledges no message. */
export async function callEveryGrpcMethod(
  site: SimulatedSite,
  client: string,
  topic: string,
  group: string,
  methods: RegExp = /./,
): Promise<void> {
  const headers = signedHeaders('admin', credentialsFor('admin').secretKey)
  const calls: TestCall[] = []
  for (const [method, request] of sampleRequests(topic, group)) {
    if (!methods.test(method)) continue
    const serve = site.grpc.service.get(`/apache.rocketmq.v2.MessagingService/${method}`)!
    const call = new TestCall(serve, { client, headers }).write(request)
    calls.push(call)
    await site.waitFor(() => call.answers.length > 0)
  }
  for (const call of calls) call.cancel()
}

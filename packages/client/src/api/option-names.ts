// The names of all options, for the check of what users pass. `Names` ties each list to the type of its options: a name
// that is missing here, or that the type does not have, does not compile.
import type { Message } from './message.ts'
import type {
  ConsumerOptions,
  ProducerOptions,
  PullConsumerOptions,
  RocketMQOptions,
  SendOptions,
  SimpleConsumerOptions,
  StartOptions,
  TransactionProducerOptions,
} from './options.ts'

type Names<T> = Readonly<Record<keyof T, true>>

const START: Names<StartOptions> = { startTimeoutMs: true, signal: true }

const ROCKETMQ: Names<RocketMQOptions> = {
  nameservers: true,
  credentials: true,
  namespace: true,
  logger: true,
  tls: true,
  instanceName: true,
  clientIp: true,
  unitName: true,
  pollNameServerIntervalMs: true,
  heartbeatBrokerIntervalMs: true,
  pingIdleMs: true,
  pingTimeoutMs: true,
  connectTimeoutMs: true,
  requestTimeoutMs: true,
  startTimeoutMs: true,
  headers: true,
  env: true,
}

const PRODUCER: Names<ProducerOptions> = {
  ...START,
  group: true,
  retries: true,
  timeoutMs: true,
  retryAnotherBrokerWhenNotStoreOk: true,
  compress: true,
  maxMessageSize: true,
  maxBatchSize: true,
  autoBatch: true,
  maxInFlight: true,
  latencyFaultTolerance: true,
  createTopics: true,
  defaultTopicQueueNums: true,
  topics: true,
  trace: true,
}

const TRANSACTION_PRODUCER: Names<TransactionProducerOptions> = {
  ...PRODUCER,
  check: true,
  checkConcurrency: true,
  checkQueueMax: true,
}

const CONSUMER: Names<ConsumerOptions> = {
  ...START,
  group: true,
  subscriptions: true,
  model: true,
  mode: true,
  invisibleMs: true,
  from: true,
  concurrency: true,
  maxRetries: true,
  prefetch: true,
  pullBatchSize: true,
  suspendMs: true,
  consumeTimeoutMs: true,
  allocate: true,
  rebalanceIntervalMs: true,
  persistOffsetsIntervalMs: true,
  offsetStore: true,
  codec: true,
  trace: true,
  drainTimeoutMs: true,
}

const SIMPLE_CONSUMER: Names<SimpleConsumerOptions> = {
  ...START,
  group: true,
  subscriptions: true,
  from: true,
  maxRetries: true,
  codec: true,
}

const PULL_CONSUMER: Names<PullConsumerOptions> & { trace: true } = {
  ...START,
  group: true,
  assign: true,
  subscriptions: true,
  from: true,
  prefetch: true,
  pullBatchSize: true,
  allocate: true,
  codec: true,
  autoCommitIntervalMs: true,
  // Not in PullConsumerOptions, but accepted as in the options of other consumers.
  trace: true,
}

const SEND: Names<SendOptions> = { signal: true, timeoutMs: true, shardingKey: true, queue: true }

const MESSAGE: Names<Message> = {
  topic: true,
  body: true,
  tag: true,
  keys: true,
  properties: true,
  flag: true,
  waitStoreOk: true,
  delayLevel: true,
  delayMs: true,
  deliverAt: true,
}

/** The call that takes the options, by the name that errors and warnings give it. */
export type Taker =
  | 'new RocketMQ'
  | 'mq.producer'
  | 'mq.transactionProducer'
  | 'mq.consumer'
  | 'mq.pullConsumer'
  | 'mq.simpleConsumer'
  | 'producer.send'
  | 'a message'

export const OPTION_NAMES: Readonly<Record<Taker, Readonly<Record<string, true>>>> = {
  'new RocketMQ': ROCKETMQ,
  'mq.producer': PRODUCER,
  'mq.transactionProducer': TRANSACTION_PRODUCER,
  'mq.consumer': CONSUMER,
  'mq.pullConsumer': PULL_CONSUMER,
  'mq.simpleConsumer': SIMPLE_CONSUMER,
  'producer.send': SEND,
  'a message': MESSAGE,
}

/** Names that other clients use for our options and message fields. The search for similar spellings cannot find these. */
const OTHER_NAMES: Readonly<Record<string, readonly string[]>> = {
  nameservers: ['brokers', 'bootstrapBrokers', 'servers', 'namesrvAddr', 'endpoints', 'hosts'],
  credentials: ['sasl', 'accessKey', 'secretKey', 'username', 'password', 'sessionCredentials'],
  tls: ['ssl'],
  logger: ['log', 'logLevel', 'logCreator'],
  instanceName: ['clientId'],
  group: ['groupId', 'groupName', 'consumerGroup', 'producerGroup'],
  subscriptions: ['topic', 'topics', 'subscription'],
  from: ['fromBeginning', 'consumeFromWhere'],
  model: ['messageModel'],
  invisibleMs: ['invisibleDuration', 'popInvisibleTime', 'visibilityTimeout'],
  body: ['value', 'payload', 'data', 'content'],
  keys: ['key'],
  tag: ['tags'],
  properties: ['headers', 'userProperties', 'attributes'],
  deliverAt: ['deliveryTimestamp', 'startDeliverTime'],
  shardingKey: ['key', 'partitionKey', 'messageGroup', 'orderingKey'],
  timeoutMs: ['timeout', 'sendTimeout', 'sendMsgTimeout'],
}

/** Returns the option that another client calls `name`, if `known` has it; else null. */
export function otherNameOf(name: string, known: Readonly<Record<string, true>>): string | null {
  for (const [ours, others] of Object.entries(OTHER_NAMES)) {
    if (ours in known && others.includes(name)) return ours
  }
  return null
}

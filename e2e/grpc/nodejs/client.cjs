// The unmodified Node.js client of RocketMQ 5, driven over standard input: `id TAB command TAB key=value ...` lines, JSON
// answers. e2e/grpc/README.md describes the commands, which are the same for every language.
const { createInterface } = require('node:readline')
const { setTimeout: sleep } = require('node:timers/promises')
const {
  ConsumeResult,
  FilterExpression,
  LitePushConsumerImpl,
  Producer,
  PushConsumer,
  SimpleConsumer,
} = require('rocketmq-client-nodejs')
const {
  FilterType,
  TransactionResolution,
} = require('rocketmq-client-nodejs/proto/apache/rocketmq/v2/definition_pb')

const logger = { debug() {}, info() {}, warn: console.error, error: console.error }
const producers = new Map()
const consumers = new Map()
const transactions = new Map()

const print = (value) => console.log(JSON.stringify(value))
/** The text of a body without the dots that give it its size. */
const bodyOf = ({ body }) => body.toString().replace(/\.+$/, '')
const clientOptions = ({ endpoints, namespace = '', accessKey, secretKey, requestTimeoutMs }) => ({
  endpoints,
  namespace,
  logger,
  requestTimeout: requestTimeoutMs === undefined ? undefined : Number(requestTimeoutMs),
  sessionCredentials: accessKey === undefined ? undefined : { accessKey, accessSecret: secretKey },
})

/** Decides what `outcome` left open: the server asks about it. */
const checker = {
  async check(message) {
    print({ checked: bodyOf(message) })
    // On a busy machine a check can overtake the commit, and must not roll it back.
    if (message.properties.get('outcome') === 'commit') return TransactionResolution.TRANSACTION_RESOLUTION_UNSPECIFIED
    return message.properties.get('outcome') === 'commit-later'
      ? TransactionResolution.COMMIT
      : TransactionResolution.ROLLBACK
  },
}

/** One producer for each topic: the server asks about transactions only those that have named the topic at their start. */
function producerOf(options) {
  const { topic } = options
  const key = `${options.namespace ?? ''}%${topic} ${options.accessKey ?? ''}`
  let starting = producers.get(key)
  if (starting === undefined) {
    const requestTimeout = Number(options.sendTimeoutMs)
    const producer = new Producer({ ...clientOptions(options), requestTimeout, topics: [topic], checker })
    starting = producer.startup().then(() => producer)
    starting.catch(() => producers.delete(key))
    producers.set(key, starting)
  }
  return starting
}

const nth = (list, index) => {
  const values = list.split(',')
  return values[index % values.length]
}

function messageOf(options, index) {
  const properties = new Map()
  for (const [key, value] of Object.entries(options)) {
    if (key.startsWith('property.')) properties.set(key.slice(9), value.replace('#', index))
  }
  const body = Buffer.from(`${options.prefix}-${index}`.padEnd(Number(options.size ?? 0), '.'))
  const message = { topic: options.topic, body, properties }
  if (options.tags !== undefined) message.tag = nth(options.tags, index)
  if (options.keys !== undefined) message.keys = [`${options.keys}-${index}`, `${options.keys}-all`]
  if (options.groups !== undefined) message.messageGroup = nth(options.groups, index)
  if (options.lite !== undefined) message.liteTopic = nth(options.lite, index)
  if (options.priorities !== undefined) message.priority = Number(nth(options.priorities, index))
  if (options.delayMs !== undefined) message.delay = Number(options.delayMs)
  return message
}

async function send(options) {
  const producer = await producerOf(options)
  const sent = []
  for (let index = 0; index < Number(options.count ?? 1); index++) {
    const message = messageOf(options, index)
    const body = bodyOf(message)
    if (options.outcomes === undefined) {
      const { messageId, recallHandle } = await producer.send(message)
      sent.push({ body, messageId, recallHandle })
      continue
    }
    const outcome = nth(options.outcomes, index)
    message.properties.set('outcome', outcome)
    const transaction = producer.beginTransaction()
    const { messageId } = await producer.send(message, transaction)
    transactions.set(messageId, transaction)
    if (outcome === 'commit') await transaction.commit()
    if (outcome === 'rollback') await transaction.rollback()
    sent.push({ body, messageId })
  }
  return { sent }
}

async function commit({ messageId }) {
  await transactions.get(messageId).commit()
  return {}
}

async function recall(options) {
  const { messageId } = await (await producerOf(options)).recallMessage(options.topic, options.handle)
  return { messageId }
}

function received(message) {
  return {
    body: bodyOf(message),
    size: message.body.length,
    messageId: message.messageId,
    topic: message.topic,
    tag: message.tag,
    keys: message.keys,
    group: message.messageGroup,
    lite: message.liteTopic,
    priority: message.priority,
    properties: Object.fromEntries(message.properties),
    attempt: message.deliveryAttempt,
    receivedAt: Date.now(),
  }
}

/** Prints every delivery, and refuses the first `fail` of each message, or all of them. */
function listenerOf({ name, fail = '0', workMs }) {
  const deliveries = new Map()
  return {
    async consume(message) {
      const number = (deliveries.get(message.messageId) ?? 0) + 1
      deliveries.set(message.messageId, number)
      print({ consumer: name, received: received(message) })
      if (workMs !== undefined) await sleep(Number(workMs))
      return fail === 'always' || number <= Number(fail) ? ConsumeResult.FAILURE : ConsumeResult.SUCCESS
    },
  }
}

async function startConsumer(options) {
  const { topic, group, kind, expression = '*', type, name } = options
  const filter = new FilterExpression(expression, type === 'SQL92' ? FilterType.SQL : FilterType.TAG)
  const common = { ...clientOptions(options), consumerGroup: group }
  const subscriptions = new Map([[topic, filter]])
  const messageListener = listenerOf(options)
  let consumer
  if (kind === 'simple') consumer = new SimpleConsumer({ ...common, subscriptions, awaitDuration: 5000 })
  else if (kind === 'lite') consumer = new LitePushConsumerImpl({ ...common, bindTopic: topic, messageListener })
  else consumer = new PushConsumer({ ...common, subscriptions, messageListener })
  await consumer.startup()
  if (kind === 'lite') for (const lite of options.lite.split(',')) await consumer.subscribeLite(lite)
  consumers.set(name, { consumer, held: new Map() })
  return {}
}

/** One call of a simple consumer; its messages can be acknowledged or hidden by their ids. */
async function receive({ name, max = 16, invisibleMs }) {
  const { consumer, held } = consumers.get(name)
  const messages = await consumer.receive(Number(max), Number(invisibleMs))
  for (const message of messages) held.set(message.messageId, message)
  return { received: messages.map(received) }
}

async function acknowledge({ name, messageId }) {
  const { consumer, held } = consumers.get(name)
  await consumer.ack(held.get(messageId))
  return {}
}

async function hide({ name, messageId, invisibleMs }) {
  const { consumer, held } = consumers.get(name)
  await consumer.changeInvisibleDuration(held.get(messageId), Number(invisibleMs))
  return {}
}

async function stopConsumer({ name }) {
  const { consumer } = consumers.get(name)
  consumers.delete(name)
  await consumer.shutdown()
  return {}
}

const commands = {
  send,
  commit,
  recall,
  'start-consumer': startConsumer,
  'stop-consumer': stopConsumer,
  receive,
  acknowledge,
  hide,
}

async function answer(line) {
  const [id, name, ...pairs] = line.split('\t')
  const options = Object.fromEntries(
    pairs.map((pair) => [pair.slice(0, pair.indexOf('=')), pair.slice(pair.indexOf('=') + 1)]),
  )
  try {
    print({ id, ok: true, result: await commands[name](options) })
  } catch (error) {
    const causes = []
    for (let cause = error; cause !== undefined; cause = cause.cause) causes.push(`${cause.name}: ${cause.message}`)
    print({ id, ok: false, error: causes.join('; ') })
  }
}

createInterface({ input: process.stdin })
  .on('line', (line) => void answer(line))
  .on('close', () => process.exit(0))
print({ ready: true })

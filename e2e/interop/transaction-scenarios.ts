// Scenarios for transactions and requests, for all versions of the Java client.
import { deepEqual, equal, ok } from 'node:assert/strict'
import { MessageSysFlag, transactionValueOf } from '@apogee/protocol'
import { awaitDrained } from '../harness/drained.ts'
import type { BrokerConf } from '../harness/target.ts'
import { until } from '../harness/until.ts'
import type { Scenario, ScenarioContext } from './scenario.ts'
import { awaitMessages, WAIT_MS } from './send-scenarios.ts'

/** The broker asks about open transactions after seconds instead of minutes. */
export const transactionConf: BrokerConf = {
  transactionTimeOut: 1000,
  transactionCheckInterval: 1000,
  transactionOpBatchInterval: 300,
}

/** The last message needs the most checks, so its delivery marks the end of all transactions. */
const OUTCOMES = ['commit', 'rollback', 'commit-later', 'rollback-later', 'commit-third']
/** Number of checks until a transaction is decided, by the last word of its outcome. */
const CHECKS_NEEDED: Readonly<Record<string, number>> = { later: 1, third: 3 }

function checksNeeded(body: string): number {
  return CHECKS_NEEDED[body.split('-').at(-1)!] ?? 0
}

/** Waits for a round of checks that begins after this call. Returns how often each other message has been checked. */
async function checksAfterRound(
  context: ScenarioContext,
  producerGroup: string,
): Promise<Record<string, number>> {
  const { client, topic } = context
  const prefix = `marker${context.unique()}`
  await client.run('send-transactions', {
    topic,
    producerGroup,
    prefix,
    outcomes: 'rollback-later',
  })
  const asked = async (): Promise<[string, number][]> =>
    Object.entries((await client.run('asked-transactions', { producerGroup })).checks)
  await until(`a check of ${prefix}`, WAIT_MS, async () => {
    return (await asked()).some(([body]) => body.startsWith(`${prefix}-`))
  })
  return Object.fromEntries((await asked()).filter(([body]) => !body.startsWith('marker')))
}

/**
 * Checks that committed messages arrive, at once or after the broker has asked, and that no message arrives that was
 * rolled back. The first decision ends a transaction. A check can cross that decision on the network, so the exact count
 * is taken from the committed message.
 */
async function outcomes(context: ScenarioContext): Promise<void> {
  const { client, topic } = context
  await client.run('create-topic', { topic, queues: 2 })
  const producerGroup = `${topic}_producer`
  const args = { topic, producerGroup, count: 20, outcomes: OUTCOMES.join(',') }
  const { sent } = await client.run('send-transactions', { ...args, decidesOnce: true })
  deepEqual([...new Set(sent.map(({ status }) => status))], ['SEND_OK'])
  const name = `${topic}_consumer`
  const group = `${topic}_group`
  await client.run('start-consumer', { name, topic, group })
  await awaitMessages(context, name, 12, 0)
  const checks = await checksAfterRound(context, producerGroup)
  deepEqual(await checksAfterRound(context, producerGroup), checks, 'checks after the decision')
  await client.run('stop-transactions', { producerGroup })
  await awaitDrained(context.target.brokerAddr, group)
  const { received } = await client.run('stop-consumer', { name })
  const wanted = sent.map(({ body }) => body).filter((body) => body.includes('-commit'))
  deepEqual(received.map(({ body }) => body).toSorted(), wanted.toSorted())
  for (const message of received) {
    equal(message.topic, topic)
    equal(message.tags, message.properties['outcome'])
    equal(message.properties['PGROUP'], producerGroup)
    equal(message.properties['TRAN_MSG']?.toLowerCase(), 'true')
    equal(transactionValueOf(message.sysFlag), MessageSysFlag.TRANSACTION_COMMIT)
    const checkTimes = Number(message.properties['TRANSACTION_CHECK_TIMES'] ?? 0)
    equal(checkTimes, checksNeeded(message.body), `checks of ${message.body}`)
    const origin = sent.find(({ body }) => body === message.body)
    equal(message.msgId, origin?.msgId)
    equal(message.queueId, origin?.queueId)
  }
  for (const { body } of sent) {
    const asked = checks[body] ?? 0
    ok(asked >= checksNeeded(body), `${body} was checked only ${asked} times`)
  }
}

async function requests(context: ScenarioContext): Promise<void> {
  const { client, topic } = context
  await client.run('create-topic', { topic, queues: 2 })
  const name = `${topic}_replier`
  await client.run('start-replier', { name, topic, group: `${topic}_group` })
  const instance = `${topic}_asker`
  const producerGroup = `${topic}_producer`
  for (const body of ['one', 'two', 'größe']) {
    const args = { topic, body, instance, producerGroup, timeoutMs: WAIT_MS }
    const { reply } = await client.run('request', args)
    equal(reply, `re: ${body}`)
  }
  await client.run('stop-replier', { name })
}

export const transactionScenarios: Scenario[] = [
  { name: 'transactions: decided at once, when asked, and when asked often', run: outcomes },
  { name: 'a request is answered through the broker', run: requests },
]

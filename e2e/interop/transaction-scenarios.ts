// Scenarios for transactions and requests, for all versions of the Java client.
import { deepEqual, equal, ok } from 'node:assert/strict'
import { assertBound } from '@apogee/base/testing'
import { MessageSysFlag, transactionValueOf } from '@apogee/protocol'
import type { BrokerConf } from '../harness/target.ts'
import type { Scenario, ScenarioContext } from './scenario.ts'
import { consume, WAIT_MS } from './send-scenarios.ts'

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

/**
 * Checks that committed messages arrive, at once or after the broker has asked, and that no message arrives that was
 * rolled back.
 */
async function outcomes(context: ScenarioContext): Promise<void> {
  const { client, topic } = context
  await client.run('create-topic', { topic, queues: 2 })
  const producerGroup = `${topic}_producer`
  const args = { topic, producerGroup, count: 20, outcomes: OUTCOMES.join(',') }
  const { sent } = await client.run('send-transactions', args)
  deepEqual([...new Set(sent.map(({ status }) => status))], ['SEND_OK'])
  const received = await consume(context, {
    group: `${topic}_group`,
    expected: 12,
    settleMs: 4000,
  })
  const { checks } = await client.run('stop-transactions', { producerGroup })
  const wanted = sent.map(({ body }) => body).filter((body) => body.includes('-commit'))
  deepEqual(received.map(({ body }) => body).toSorted(), wanted.toSorted())
  for (const message of received) {
    equal(message.topic, topic)
    equal(message.tags, message.properties['outcome'])
    equal(message.properties['PGROUP'], producerGroup)
    equal(message.properties['TRAN_MSG'], 'true')
    equal(transactionValueOf(message.sysFlag), MessageSysFlag.TRANSACTION_COMMIT)
    const origin = sent.find(({ body }) => body === message.body)
    equal(message.msgId, origin?.msgId)
    equal(message.queueId, origin?.queueId)
  }
  for (const { body } of sent) {
    const asked = checks[body] ?? 0
    const needed = CHECKS_NEEDED[body.split('-').at(-1)!] ?? 0
    const problem = `${body} was checked ${asked} times instead of ${needed}`
    ok(asked >= needed, problem)
    // The broker checks again when a decision takes longer than transactionCheckInterval.
    assertBound(asked === needed, problem)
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

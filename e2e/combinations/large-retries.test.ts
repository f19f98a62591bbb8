// Each round sends a message at the size limit, and interrupts the broker while every group retries it.
import { deepEqual, equal } from 'node:assert/strict'
import { after, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { Prng } from '@apogee/base'
import { runCount, testSeed } from '@apogee/base/testing'
import { endAllProcesses } from '../harness/processes.ts'
import { until } from '../harness/until.ts'
import { Application, type Received } from './application.ts'
import { digestOf, MAX_MESSAGE_SIZE } from './bodies.ts'
import { RETRY_MS, Servers } from './servers.ts'

const SEED = testSeed(1)
const ROUNDS = runCount({ quick: 0, long: 6 })
const skip = ROUNDS === 0 && 'a stress run: set APOGEE_LONG'
/** Java's POP consumer waits longer after each attempt, including those that an interruption has lost. */
const WAIT_MS = 600_000
/** Longer than the timeout of a send-back request. */
const PAUSE_MS = 6000
const TOPIC = 'large'
/** Java's compression adds about 1,300 bytes to a body of noise. */
const BODY_BYTES = MAX_MESSAGE_SIZE - 2048
const GROUP = {
  from: 'first',
  filter: { type: 'TAG', expression: '*' },
  end: 'acknowledge',
  retriesMax: 16,
} as const
const CONSUMERS = [
  { name: 'push', client: 'java', consumer: 'push', failure: 'fail' },
  { name: 'fallback', client: 'java', consumer: 'push', failure: 'fail-with-fallback' },
  { name: 'pop', client: 'java', consumer: 'pop', failure: 'fail' },
  { name: 'go', client: 'go', consumer: 'push', failure: 'fail' },
] as const

after(endAllProcesses)

test('retries of the largest messages survive restarts, kills and pauses', { skip }, async (t) => {
  const servers = await Servers.start('restart')
  await servers.setTopic(TOPIC, 1)
  const java = await Application.start('java', servers, [])
  const applications = { java, go: await Application.start('go', servers, []) }
  const firstCounts = new Map<string, number>()
  const retried = new Set<string>()
  const errors: unknown[] = []
  for (const { client, consumer, failure, name } of CONSUMERS) {
    await servers.setTopic(`%RETRY%${name}`, 1)
    if (consumer === 'pop') await servers.setPopMode(name, TOPIC)
    const handle = async (received: Received): Promise<void> => {
      const key = `${name} ${received.name}`
      equal(received.content.body, digestOf(BODY_BYTES), key)
      if (!firstCounts.has(key)) firstCounts.set(key, received.reconsumeTimes)
      const isRetry = received.reconsumeTimes > firstCounts.get(key)!
      await applications[client].settle(received, isRetry ? 'acknowledge' : failure)
      if (isRetry) retried.add(key)
    }
    const handler = (one: Received): void => void handle(one).catch((error) => errors.push(error))
    const group = { ...GROUP, consumer }
    await applications[client].subscribe({ name, topic: TOPIC, group, timestampMs: 0, handler })
  }
  const random = new Prng(SEED)
  const expected: string[] = []
  for (let round = 0; round < ROUNDS; round++) {
    const name = `m${round}`
    const message = { body: BODY_BYTES, tag: name, keys: [name], properties: { name } }
    const isSent = async () => (await java.publish(TOPIC, [message], {})) === undefined
    await until(`${name} is sent`, WAIT_MS, isSent)
    expected.push(...CONSUMERS.map((one) => `${one.name} ${name}`))
    await until(`${name} fails`, WAIT_MS, () => firstCounts.has(`push ${name}`))
    // The interruption meets either the send-back or the delivery of the retry.
    await sleep(random.below(2) * RETRY_MS + random.below(200))
    await interrupt(servers, round)
  }
  await until('all retries', WAIT_MS, () => {
    deepEqual(
      expected.filter((key) => !retried.has(key)),
      [],
    )
    return true
  })
  deepEqual(errors, [])
  t.diagnostic(`${retried.size} retries arrived`)
})

async function interrupt({ cluster }: Servers, round: number): Promise<void> {
  const { master } = cluster
  if (round % 3 === 0) {
    master.suspend()
    await sleep(PAUSE_MS)
    master.resume()
    return
  }
  await (round % 3 === 1 ? master.stop() : master.kill())
  await cluster.startNodes()
}

// Runs every classic command of Apache's mqadmin against INTEROP_TARGET.
import { deepEqual, doesNotMatch, match, ok } from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import { rocketmqVersions } from '../harness/builds.ts'
import type { ClientProgram } from '../harness/client-program.ts'
import { assertAcknowledged } from '../harness/expect.ts'
import { startJavaClient, startMqadmin } from '../harness/java-client.ts'
import { temporaryFolder } from '../harness/processes.ts'
import { endTarget, startTarget } from '../harness/start-target.ts'
import { chosenTarget, type Target } from '../harness/target.ts'
import { until } from '../harness/until.ts'
import {
  type AdminPlace,
  type AdminStep,
  brokerSteps,
  creationSteps,
  deletionSteps,
  groupSteps,
  messageSteps,
  namesrvSteps,
  offsetSteps,
  topicSteps,
} from './mqadmin-steps.ts'

const topic = 'AdminTopic'
const group = 'admin_group'
const consumer = 'online'
const COMMIT_TIMEOUT_MS = 40_000
const RESET_TIMEOUT_MS = 75_000

describe(`mqadmin with ${chosenTarget()}`, () => {
  const dir = temporaryFolder('mqadmin')
  let target: Target
  let client: ClientProgram
  let admin: ClientProgram
  let place: AdminPlace

  before(async () => {
    target = await startTarget({ dir })
    const namesrvAddr = target.namesrvAddr
    client = await startJavaClient({ version: rocketmqVersions.current, namesrvAddr, dir })
    admin = await startMqadmin(namesrvAddr, dir)
    place = { target, topic, group, clientId: '127.0.0.1@e2e', sent: [] }
  })
  after(async () => {
    await admin.stop()
    await client.stop()
    await endTarget(target)
  })

  const check = (step: AdminStep): Promise<void> => checkStep(admin, step)
  const checkAll = (steps: readonly AdminStep[]): Promise<void> => checkSteps(admin, steps)
  const untilCommitted = (): Promise<void> => waitForCommit(admin)

  test('creates topics and groups', async () => {
    await checkAll(creationSteps(place))
    await client.run('create-topic', { topic: 'SendHere', queues: 4 })
    const { sent } = await client.run('send', { topic, count: 8, keys: 'k', tags: 'red' })
    assertAcknowledged(sent, 8)
    place = { ...place, sent }
    await client.run('start-consumer', { name: consumer, topic, group })
    await client.run('await-consumer', { name: consumer, expected: 8 })
    await untilCommitted()
  })
  test('shows and changes topics', () => checkAll(topicSteps(place)))
  test('shows groups, clients and progress', () => checkAll(groupSteps(place)))
  test('shows, changes and cleans the broker', () => checkAll(brokerSteps(place)))
  test('finds, prints, sends and consumes messages', () => checkAll(messageSteps(place)))
  test('resets the offsets of a group whose consumer is online', async () => {
    const args = { g: group, t: topic, s: 0, f: 'true' }
    await check({ command: 'resetOffsetByTime', args, prints: [/#queueId/] })
    await untilConsumedTwice(client, place.sent)
    await untilCommitted()
    await client.run('stop-consumer', { name: consumer })
  })
  test('clones, resets and skips offsets', () => checkAll(offsetSteps(place)))
  test('talks to the NameServer', () => checkAll(namesrvSteps(place)))
  test('deletes groups and topics', () => checkAll(deletionSteps(place)))
})

async function checkStep(admin: ClientProgram, step: AdminStep): Promise<void> {
  const { output } = await admin.run(step.command, step.args)
  const said = `${step.command} ${JSON.stringify(step.args)} printed:\n${output}`
  for (const pattern of step.prints) match(output, pattern, `${pattern} not in what ${said}`)
  for (const pattern of step.never ?? [/Exception/]) {
    doesNotMatch(output, pattern, `${pattern} in what ${said}`)
  }
}

/**
 * Waits until the consumer has got its messages again after a reset: eight at first, one that queryMsgById has sent
 * directly, and eight after the reset. The Java client stops for 10 s during a reset. It takes its queues back with the
 * next rebalance, which can be 20 s later, and can get some messages twice.
 */
async function untilConsumedTwice(
  client: ClientProgram,
  sent: readonly { body: string }[],
): Promise<void> {
  const deadline = Date.now() + RESET_TIMEOUT_MS
  for (let expected = 17; ; expected++) {
    const timeoutMs = Math.max(0, deadline - Date.now())
    const { received } = await client.run('await-consumer', { name: consumer, expected, timeoutMs })
    const counts = new Map<string, number>()
    for (const { body } of received) counts.set(body, (counts.get(body) ?? 0) + 1)
    const missing = sent.filter(({ body }) => (counts.get(body) ?? 0) < 2)
    if (missing.length === 0) return
    const came = JSON.stringify([...counts])
    ok(Date.now() < deadline, `${missing.length} not consumed again; came: ${came}`)
    expected = Math.max(expected, received.length)
  }
}

/**
 * Waits until the offsets are committed, which happens a moment after the messages were consumed. Before the first
 * commit, the table is empty.
 */
async function waitForCommit(admin: ClientProgram): Promise<void> {
  const isCommitted = async (): Promise<boolean> => {
    const { output } = await admin.run('consumerProgress', { g: group })
    return output.includes(topic) && output.includes('Diff Total: 0')
  }
  await until('committed offsets', COMMIT_TIMEOUT_MS, isCommitted, { pollMs: 200, failFast: true })
}

/** Runs all commands, even when one has failed, so that the report contains the problems of the later ones too. */
async function checkSteps(admin: ClientProgram, steps: readonly AdminStep[]): Promise<void> {
  const failures: string[] = []
  for (const step of steps) {
    await checkStep(admin, step).catch((error: unknown) => failures.push(String(error)))
  }
  deepEqual(failures, [], failures.join('\n\n'))
}

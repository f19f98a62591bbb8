// Runs unmodified clients whose only address is a load balancer in front of two proxies. Most scenarios expect one
// broker, so their topics alternate between the two masters.
import { deepEqual } from 'node:assert/strict'
import { join } from 'node:path'
import { after, before, describe, test } from 'node:test'
import { isTimingRun } from '@apogee/base/testing'
import { SystemTopic } from '@apogee/protocol'
import { consumption } from '../client/behaviour/consumption.ts'
import { explicit } from '../client/behaviour/explicit.ts'
import { ordered as orderedBehaviours } from '../client/behaviour/ordered.ts'
import { popped } from '../client/behaviour/popping.ts'
import { requests } from '../client/behaviour/requests.ts'
import { retries } from '../client/behaviour/retries.ts'
import { BehaviourContext } from '../client/behaviour/scenario.ts'
import { sends } from '../client/behaviour/sends.ts'
import { traces } from '../client/behaviour/traces.ts'
import { transactions } from '../client/behaviour/transactions.ts'
import { startApogee } from '../harness/apogee.ts'
import { type ClientVersion, rocketmqVersions } from '../harness/builds.ts'
import type { ClientProgram, CommandArguments, CommandResults } from '../harness/client-program.ts'
import { delayConf } from '../harness/delay-levels.ts'
import { assertDelivered } from '../harness/expect.ts'
import { startJavaClient } from '../harness/java-client.ts'
import { isClientInRun } from '../harness/old-clients.ts'
import { startGoClient } from '../harness/other-clients.ts'
import { temporaryFolder } from '../harness/processes.ts'
import { Proxies } from '../harness/proxies.ts'
import { createTopic, waitForRoute } from '../harness/raw-client.ts'
import type { Target } from '../harness/target.ts'
import { until } from '../harness/until.ts'
import { consumeScenarios, continues } from './consume-scenarios.ts'
import type { Scenario, ScenarioContext } from './scenario.ts'
import { consume, sendScenarios, sync, WAIT_MS } from './send-scenarios.ts'
import { transactionConf, transactionScenarios } from './transaction-scenarios.ts'

const SCENARIO = { timeout: 180_000 }
const DEFAULTS = { defaults: true, ...(isTimingRun() ? {} : { sendTimeoutMs: 30_000 }) }
/** The proxy serves no queries, and a send creates its topic on both masters. */
const EXCLUDED = /found by key|a topic nobody created|a topic made by the first send/
const BROKER_CONF = {
  ...delayConf,
  ...transactionConf,
  traceTopicEnable: true,
  defaultMessageRequestMode: 'POP',
}

const dir = temporaryFolder('proxy')
const masters: Target[] = []
let proxies: Proxies
let counter = 0

/** Also creates the retry topic, which a client on its default settings would discover only after 30 s. */
async function createOn(targets: readonly Target[], topic: string, queues: number): Promise<void> {
  for (const { brokerAddr } of targets) {
    await createTopic(brokerAddr, `%RETRY%${topic}_group`, 1)
    await createTopic(brokerAddr, topic, queues)
  }
  await waitForRoute(masters[0]!.namesrvAddr, topic)
}

function nextTarget(): Target {
  return { ...masters[++counter % masters.length]!, namesrvAddr: proxies.address }
}

/** Each scenario has its own client instance, and so its own connection. The proxy does not create topics. */
function contextOf(program: ClientProgram): ScenarioContext {
  const target = nextTarget()
  const topic = `Proxied${counter}`
  const run = async (command: string, args: CommandArguments = {}): Promise<CommandResults> => {
    if (command !== 'create-topic') {
      const own = { instance: topic, producerGroup: `${topic}_sender` }
      return await program.run(command, { ...own, ...args })
    }
    await createOn([target], topic, Number(args['queues']))
    return {} as CommandResults
  }
  return { client: { run }, target, topic, unique: () => ++counter }
}

/** A JVM's first route request can time out while it loads classes. It then sends as if the topic did not exist. */
async function warmUp({ client, topic }: ScenarioContext): Promise<void> {
  await createOn(masters, topic, 4)
  await client.run('send', { topic })
}

async function bothMasters(context: ScenarioContext, consumer: CommandArguments): Promise<void> {
  const { client, topic } = context
  await createOn(masters, topic, 2)
  const { sent } = await client.run('send', { topic, count: 20 })
  const names = new Set(masters.map(({ brokerName }) => brokerName))
  deepEqual(new Set(sent.map(({ brokerName }) => brokerName)), names)
  const args = { ...consumer, group: `${topic}_group`, expected: 20 }
  assertDelivered(await consume(context, args), sent)
}

async function retriedByPop(context: ScenarioContext): Promise<void> {
  const { client, topic } = context
  await createOn(masters, topic, 1)
  await client.run('send', { topic, count: 2 })
  const args = { group: `${topic}_group`, expected: 4, pop: true, fail: 1 }
  const received = await consume(context, args)
  const deliveries = received.map(({ body, reconsumeTimes }) => `${body} ${reconsumeTimes}`)
  deepEqual(deliveries.toSorted(), ['message-0 0', 'message-0 1', 'message-1 0', 'message-1 1'])
}

async function traced({ client, topic }: ScenarioContext): Promise<void> {
  await createOn(masters, topic, 1)
  const name = `${topic}_traces`
  await client.run('start-consumer', { name, topic: SystemTopic.TRACE, group: name })
  const { sent } = await client.run('send', { topic, count: 2, trace: true })
  await until('a trace of each send', WAIT_MS, async () => {
    const { received } = await client.run('await-consumer', { name })
    return sent.every(({ msgId }) => received.some(({ body }) => body.includes(msgId)))
  })
  await client.run('stop-consumer', { name })
}

const goScenarios: readonly Scenario[] = [
  { name: 'synchronous sends arrive', run: sync },
  { name: 'a group continues where it stopped', run: continues },
]

const javaScenarios: readonly Scenario[] = [
  ...transactionScenarios,
  ...sendScenarios,
  ...consumeScenarios,
  { name: 'a push consumer reads both masters', run: (context) => bothMasters(context, {}) },
  {
    name: 'an ordered consumer reads both masters',
    run: (context) => bothMasters(context, { orderly: true }),
  },
  { name: 'traces of sends arrive', run: traced },
]

const popScenarios: readonly Scenario[] = [
  { name: 'a POP consumer retries on both masters', run: retriedByPop },
  {
    name: 'a POP consumer reads both masters',
    run: (context) => bothMasters(context, { pop: true }),
  },
]

const behaviours = [
  ...transactions,
  ...requests,
  ...traces,
  ...sends,
  ...consumption,
  ...orderedBehaviours,
  ...explicit,
  ...popped,
  ...retries,
]

function testProgram(
  name: string,
  start: () => Promise<ClientProgram>,
  scenarios: readonly Scenario[],
): void {
  describe(name, { concurrency: 5 }, () => {
    let program: ClientProgram
    // The other clients can send a failed message to its store host, so the proxy replaces that address.
    const keepsStoreHost = name === `Java ${rocketmqVersions.current}`
    const context = (): ScenarioContext => ({
      ...contextOf(program),
      ...(keepsStoreHost ? {} : { storeHost: proxies.address }),
    })
    before(async () => {
      program = await start()
      await warmUp(contextOf(program))
    })
    after(() => program.kill())
    for (const scenario of scenarios.filter((one) => !EXCLUDED.test(one.name)))
      test(scenario.name, SCENARIO, () => scenario.run(context()))
  })
}

function startJava(version: ClientVersion): Promise<ClientProgram> {
  return startJavaClient({ version, namesrvAddr: proxies.address, dir, args: DEFAULTS })
}

function startGo(): Promise<ClientProgram> {
  return startGoClient(proxies.address, '', dir)
}

function testOwnClient(): void {
  for (const behaviour of behaviours.filter(({ name }) => !EXCLUDED.test(name))) {
    test(behaviour.name, SCENARIO, async (t) => {
      const context = new BehaviourContext(nextTarget(), `Proxied${counter}`, proxies.address)
      t.after(() => context.end())
      await behaviour.run(context)
    })
  }
}

before(async () => {
  const first = await startApogee({ dir: join(dir, 'a'), brokerConf: BROKER_CONF })
  masters.push(first)
  proxies = await Proxies.start({ dir, namesrvAddr: first.namesrvAddr })
})
after(() => Promise.all([proxies, ...masters].map((servers) => servers.kill())))

testProgram('Go, through proxies in front of one master', startGo, goScenarios)
// The load balancer may give the few broker connections of these scenarios to one proxy.
test('the proxies have refused no request from Go', () =>
  proxies.assertNothingRefused(undefined, 1))

describe('through proxies in front of two masters', () => {
  before(async () => {
    const { namesrvAddr } = masters[0]!
    const brokerConf = { ...BROKER_CONF, brokerName: 'interop-b' }
    masters.push(await startApogee({ dir: join(dir, 'b'), brokerConf, namesrvAddr }))
    // A running proxy withholds member lists for a moment after it finds a new master, which counts as a refusal.
    await waitForRoute(namesrvAddr, brokerConf.brokerName)
    await proxies.kill()
    proxies = await Proxies.start({ dir, namesrvAddr })
  })

  describe('clients that name the broker', { concurrency: true }, () => {
    const { current, last4 } = rocketmqVersions
    testProgram(`Java ${current}`, () => startJava(current), [...popScenarios, ...javaScenarios])
    if (isClientInRun(last4)) testProgram(`Java ${last4}`, () => startJava(last4), javaScenarios)
    describe("Apogee's client", { concurrency: 8 }, testOwnClient)
  })

  test('the proxies have refused no request', () => proxies.assertNothingRefused())
})

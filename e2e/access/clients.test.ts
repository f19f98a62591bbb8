// Unmodified clients, and Apogee's own, against one cluster of INTEROP_TARGET with access control. The gate runs only
// the current Java client, one gRPC SDK and Apogee's client.
import { after, before, describe, test } from 'node:test'
import { isFullRun } from '@apogee/base/testing'
import { languages, Sdk } from '../grpc/sdks.ts'
import { type GrpcServers, startTogether } from '../grpc/servers.ts'
import { rocketmqVersions } from '../harness/builds.ts'
import { startJavaClient } from '../harness/java-client.ts'
import { isClientInRun } from '../harness/old-clients.ts'
import { startAliOnsClient, startApogeeClient, startGoClient } from '../harness/other-clients.ts'
import { temporaryFolder } from '../harness/processes.ts'
import { CLUSTER_NAME, chosenTarget } from '../harness/target.ts'
import { accessConf, apacheProxyAccessConf, brokerAccessConf } from './conf.ts'
import { grpcScenarios, retryPolicyOf } from './grpc-scenarios.ts'
import { Mqadmin, mqadminScenarios } from './mqadmin-scenarios.ts'
import { insist, keysOf, Operator } from './operator.ts'
import {
  basicScenarios,
  batchScenario,
  javaScenarios,
  popScenarios,
  richScenarios,
  sendOne,
} from './remoting-scenarios.ts'
import { isApogee, type Scenario, Scene } from './scene.ts'

const SCENARIO_MS = 120_000
/** Scenarios mostly wait, so several of each client run at the same time. */
const SCENARIOS_AT_ONCE = 5
const CLIENTS_AT_ONCE = 4

interface Cast<Client> {
  start(): Promise<Client>
  scenarios: readonly Scenario<Client>[]
  concurrency?: number
  /** The first request of the program, which is repeated until it succeeds. */
  warmUp?: (client: Client, scene: Scene) => Promise<unknown>
  /** Settings for each group of this client. */
  group?(client: Client): object
}

const dir = temporaryFolder('access')
let servers: GrpcServers
let operator: Operator

async function prepared(name: string, settings: Parameters<Scene['prepare']>[0]): Promise<Scene> {
  const scene = new Scene(name.replaceAll(/[ .]/g, ''), operator, servers)
  await scene.prepare(settings)
  return scene
}

/** Plays scenarios with one client program. `name` begins the names of their users, topics and groups. */
function play<Client extends { kill(): Promise<void> }>(name: string, cast: Cast<Client>): void {
  describe(name, { concurrency: cast.concurrency ?? SCENARIOS_AT_ONCE }, () => {
    let client: Client
    before(async () => {
      client = await cast.start()
      const { warmUp } = cast
      if (warmUp === undefined) return
      const scene = await prepared(`${name}-first`, {})
      await insist(() => warmUp(client, scene))
    })
    after(async () => {
      await client.kill()
    })
    for (const [index, scenario] of cast.scenarios.entries()) {
      const skip = scenario.isApogeeOnly === true && !isApogee && 'only Apogee promises this'
      test(scenario.name, { timeout: SCENARIO_MS, skip }, async () => {
        const group = { ...cast.group?.(client), ...scenario.group }
        const scene = await prepared(`${name}-${index}`, { ...scenario, group })
        await scenario.run(client, scene)
        if (isApogee) await scene.assertNothingRefused()
      })
    }
  })
}

function playClients(): void {
  const common = [...basicScenarios(), batchScenario, ...richScenarios]
  const versions = isFullRun() ? Object.values(rocketmqVersions) : [rocketmqVersions.current]
  for (const version of versions.filter(isClientInRun)) {
    const pop = version === rocketmqVersions.current ? popScenarios : []
    play(`Java ${version}`, {
      start: () => startJavaClient({ version, namesrvAddr: servers.namesrvAddr, dir }),
      scenarios: [...pop, ...common, ...javaScenarios],
      warmUp: sendOne,
    })
  }
  if (isFullRun()) {
    play('Go', {
      start: () => startGoClient(servers.namesrvAddr, servers.brokerAddr, dir),
      scenarios: [...basicScenarios(), batchScenario],
    })
    play('ali-ons', {
      start: () => startAliOnsClient(servers.namesrvAddr, dir),
      scenarios: basicScenarios(/times, still failed/),
    })
  }
  for (const language of languages) {
    play(`gRPC ${language}`, {
      start: () => Sdk.start(language, servers.endpoints, dir),
      scenarios: grpcScenarios,
      warmUp: (sdk, { sender, topic }) => sdk.send(topic, keysOf(sender)),
      group: (sdk) => ({ groupRetryPolicy: retryPolicyOf(sdk) }),
    })
  }
  play('Apogee', {
    start: () => startApogeeClient(servers.namesrvAddr, dir),
    scenarios: [...popScenarios, ...common],
  })
}

describe(`access control of ${chosenTarget()}`, () => {
  before(async () => {
    servers = await startTogether(chosenTarget(), dir, {
      namesrv: accessConf,
      broker: {
        ...brokerAccessConf,
        traceTopicEnable: true,
      },
      proxy: apacheProxyAccessConf,
    })
    operator = await Operator.connect(servers.brokerAddr)
  })
  after(async () => {
    operator.close()
    await servers.end()
  })

  describe('clients', { concurrency: CLIENTS_AT_ONCE }, playClients)
  // mqadmin has a fixed timeout of 5 s, so it must not compete with the hundreds of threads of the other clients.
  if (isFullRun()) {
    play('mqadmin', {
      start: () => Mqadmin.start(servers.namesrvAddr, dir),
      scenarios: mqadminScenarios,
      concurrency: 1,
      warmUp: (admin) => admin.run('listUser', { c: CLUSTER_NAME }),
    })
  }
})

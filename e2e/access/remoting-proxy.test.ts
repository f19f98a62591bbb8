// Java clients sign their requests and use TLS, through two proxies in front of two masters. Users and topics exist only
// on the second master, so the first one rejects their heartbeats.
import { join } from 'node:path'
import { after, before, describe, test } from 'node:test'
import type { GrpcServers } from '../grpc/servers.ts'
import { rocketmqVersions } from '../harness/builds.ts'
import type { ClientProgram } from '../harness/client-program.ts'
import { Cluster } from '../harness/cluster.ts'
import { startJavaClient } from '../harness/java-client.ts'
import { isClientInRun } from '../harness/old-clients.ts'
import { temporaryFolder } from '../harness/processes.ts'
import { Proxies } from '../harness/proxies.ts'
import { waitForRoute } from '../harness/raw-client.ts'
import { transactionConf } from '../interop/transaction-scenarios.ts'
import { ADMIN, accessConf, apacheProxyAccessConf } from './conf.ts'
import { Operator } from './operator.ts'
import { basicScenarios, batchScenario, javaScenarios } from './remoting-scenarios.ts'
import { Scene } from './scene.ts'

const SCENARIO_MS = 120_000
const scenarios = [
  ...basicScenarios(),
  batchScenario,
  ...javaScenarios.filter(({ name }) => /check of a transaction|answers a request/.test(name)),
]

describe('signatures and TLS through remoting proxies', () => {
  const dir = temporaryFolder('access-remoting-proxy')
  let proxies: Proxies
  let servers: GrpcServers
  let operator: Operator

  before(async () => {
    const confs = { conf: { ...accessConf, ...transactionConf }, namesrvConf: accessConf }
    const cluster = await Cluster.start({ dir, topology: 'masters', masters: 2, ...confs })
    const { namesrvAddr } = cluster
    const broker = cluster.masters[1]!
    const args = ['--tls-mode', 'enforcing']
    const own = { dir: join(dir, 'proxies'), conf: apacheProxyAccessConf, args }
    proxies = await Proxies.start({ ...own, namesrvAddr })
    operator = await Operator.connect(broker.address)
    servers = {
      endpoints: proxies.address,
      namesrvAddr: proxies.address,
      brokerAddr: broker.address,
      broker,
      awaitRoute: (topic) => waitForRoute(namesrvAddr, topic),
      end: () => cluster.kill(),
    }
  })
  after(async () => {
    operator.close()
    await Promise.all([proxies.kill(), servers.end()])
  })

  describe('clients', { concurrency: true }, () => {
    for (const [name, version] of Object.entries(rocketmqVersions)) {
      if (!isClientInRun(version)) continue
      describe(`Java ${version}`, { concurrency: 3 }, () => {
        let client: ClientProgram
        before(async () => {
          const { namesrvAddr } = servers
          client = await startJavaClient({ version, namesrvAddr, dir, args: { tls: true } })
        })
        after(() => client.kill())
        for (const [index, scenario] of scenarios.entries()) {
          test(scenario.name, { timeout: SCENARIO_MS }, async () => {
            const scene = new Scene(`${name}-${index}`, operator, servers)
            await scene.prepare(scenario)
            await scenario.run(client, scene)
            await scene.assertNothingRefused()
          })
        }
      })
    }
  })

  test('the proxies have refused no request', () => proxies.assertNothingRefused(ADMIN))
})

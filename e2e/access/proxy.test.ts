// `apogee proxy` with access control, in a process of its own, in front of a broker of each product.
import { equal } from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, describe, test } from 'node:test'
import { isReleaseRun } from '@apogee/base/testing'
import { Sdk } from '../grpc/sdks.ts'
import { grpcConf } from '../grpc/servers.ts'
import { type ApogeeProcess, startApogeeProcess } from '../harness/apogee.ts'
import { BrokerNode } from '../harness/broker-node.ts'
import { startNamesrv } from '../harness/name-server.ts'
import { freePorts, temporaryFolder } from '../harness/processes.ts'
import { waitForRoute } from '../harness/raw-client.ts'
import { until } from '../harness/until.ts'
import { ADMIN, accessConf, apacheProxyAccessConf, brokerAccessConf } from './conf.ts'
import { grpcScenarios, retryPolicyOf } from './grpc-scenarios.ts'
import { Operator, POLLING, WAIT_LIMIT_MS } from './operator.ts'
import { Scene } from './scene.ts'

const SCENARIO_MS = 120_000

describe('a proxy in a process of its own', { concurrency: true }, () => {
  for (const kind of ['apogee', 'apache'] as const) {
    if (kind === 'apache' && isReleaseRun()) continue
    describe(`in front of the broker of ${kind}`, { concurrency: true }, () => {
      const dir = temporaryFolder(`access-proxy-${kind}`)
      const ends: (() => unknown)[] = []
      const end = async (): Promise<void> => void (await Promise.all(ends.map((one) => one())))
      let sdk: Sdk
      let http: string
      let sceneOf: (name: string) => Scene

      before(async () => {
        const namesrv = await startNamesrv('apogee', join(dir, 'namesrv'), accessConf)
        ends.push(() => namesrv.kill())
        const namesrvAddr = namesrv.address
        const port = await freePorts(2)
        const { running } = await startProxy(dir, namesrvAddr, port)
        ends.push(() => running.kill())
        http = `http://127.0.0.1:${port + 1}`
        equal((await fetch(`${http}/readyz`)).status, 503)
        const broker = await BrokerNode.place({
          kind,
          dir: join(dir, 'broker'),
          brokerName: 'a',
          brokerId: 0,
          role: 'ASYNC_MASTER',
          namesrvAddr,
          conf: { ...grpcConf, ...brokerAccessConf, grpcServerPort: -1 },
        })
        ends.push(() => broker.kill())
        await broker.start()
        const isReady = async (): Promise<boolean> => (await fetch(`${http}/readyz`)).ok
        await until('the users at the proxy', WAIT_LIMIT_MS, isReady, POLLING)
        const operator = await Operator.connect(broker.address)
        const endpoints = `127.0.0.1:${port}`
        sdk = await Sdk.start('go', endpoints, dir)
        ends.push(
          () => sdk.kill(),
          () => operator.close(),
        )
        const awaitRoute = (topic: string) => waitForRoute(namesrvAddr, topic, SCENARIO_MS)
        const addresses = { endpoints, namesrvAddr, brokerAddr: broker.address }
        const servers = { ...addresses, broker, awaitRoute, end }
        sceneOf = (name) => new Scene(name, operator, servers)
      })
      after(end)

      for (const [index, scenario] of grpcScenarios.entries()) {
        test(scenario.name, { timeout: SCENARIO_MS }, async () => {
          const scene = sceneOf(`s${index}`)
          const group = { groupRetryPolicy: retryPolicyOf(sdk), ...scenario.group }
          await scene.prepare({ ...scenario, group })
          await scenario.run(sdk, scene)
        })
      }

      test('the metrics of the proxy count its refusals', { timeout: SCENARIO_MS }, async () => {
        equal((await fetch(`${http}/metrics`)).status, 401)
        const authorization = `Basic ${btoa(`${ADMIN.accessKey}:${ADMIN.secretKey}`)}`
        const isCounted = async (): Promise<boolean> => {
          const metrics = await fetch(`${http}/metrics`, { headers: { authorization } })
          return /apogee_access_refusals_total\{[^}]*"bad_signature"[^}]*\} [1-9]/.test(
            await metrics.text(),
          )
        }
        await until('a refusal in the metrics', WAIT_LIMIT_MS, isCounted, POLLING)
      })
    })
  }
})

/** Starts the proxy with the file of Apache's. Its HTTP port follows `port`. */
function startProxy(dir: string, namesrvAddr: string, port: number): Promise<ApogeeProcess> {
  const path = join(dir, 'rmq-proxy.json')
  const own = { namesrvAddr, grpcServerPort: port, enableAclRpcHookForClusterMode: true }
  writeFileSync(path, JSON.stringify({ ...apacheProxyAccessConf, ...own }), { mode: 0o600 })
  return startApogeeProcess(
    'proxy',
    ['--proxy-config-path', path, '--http-port', String(port + 1)],
    dir,
  )
}

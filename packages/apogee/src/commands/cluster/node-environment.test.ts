import { deepEqual, equal } from 'node:assert/strict'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { secureFiles } from '../../secure/secure-files.ts'
import { testFolder } from '../../testing/apogee-process.ts'
import { clusterShape, planNodes, portBase } from './cluster-plan.ts'
import { configureProxy } from './cluster-proxy.ts'
import { environmentOf } from './node-environment.ts'
import { readNodes, serverConfs, writeNodes } from './node-folders.ts'

const PEERS = 'ROCKETMQ_PROXY_PROTOCOL_ALLOWED_PEERS'

function singleMaster(t: TestContext, host?: string): string {
  const dir = testFolder(t)
  writeNodes(dir, planNodes(clusterShape('single', {}), portBase(30_000)), [], host)
  return dir
}

function variableOf(dir: string, node: string, name: string): string | undefined {
  return environmentOf(readNodes(dir).find((one) => one.name === node)!)[name]
}

test('brokers trust unsigned client addresses only on loopback and without access control', async (t) => {
  const [local, open] = [singleMaster(t), singleMaster(t, '0.0.0.0')]
  equal(variableOf(local, 'broker-a', PEERS), undefined)
  for (const dir of [local, open]) await configureProxy(dir, readNodes(dir), { proxyPort: 0 })
  equal(variableOf(local, 'broker-a', PEERS), '127.0.0.1')
  equal(variableOf(open, 'broker-a', PEERS), undefined)
  await secureFiles(serverConfs(readNodes(local)), join(local, 'secrets'))
  equal(variableOf(local, 'broker-a', PEERS), undefined)
})

test('the proxy follows the access control of the brokers, without the password of the administrator', async (t) => {
  const dir = singleMaster(t)
  await configureProxy(dir, readNodes(dir), { proxyPort: 0 })
  const names = (): string[] =>
    Object.keys(environmentOf(readNodes(dir).at(-1)!)).filter((one) => one.startsWith('ROCKETMQ_'))
  deepEqual(names(), [])
  await secureFiles(serverConfs(readNodes(dir)), join(dir, 'secrets'))
  deepEqual(names().sort(), [
    'ROCKETMQ_AUTHENTICATION_ENABLED',
    'ROCKETMQ_AUTHORIZATION_ENABLED',
    'ROCKETMQ_INNER_CLIENT_AUTHENTICATION_CREDENTIALS',
  ])
})

import { equal, ok } from 'node:assert/strict'
import { after, test } from 'node:test'
import { startApogeeProcess, startApogeeProxy } from '../harness/apogee.ts'
import { endAllProcesses, freePorts, temporaryFolder } from '../harness/processes.ts'
import { Scene, startServer } from './clusters.ts'
import { startChromium, Visitor } from './visitor.ts'

const [{ ports }, browser] = await Promise.all([
  startServer('--set', 'grpcServerPort=0'),
  startChromium(),
])
const scene = await Scene.open(ports.http!, `127.0.0.1:${ports.namesrv}`)
after(async () => {
  await Promise.all([browser.close(), scene.close()])
  await endAllProcesses()
})

test('the Cluster page lists NameServers and running proxies', async () => {
  const down = `127.0.0.1:${await freePorts(1)}`
  const nameservers = `${scene.nameserver};${down}`
  const proxy = await startApogeeProxy(temporaryFolder('browser'), 0, nameservers)
  const web = await startApogeeProcess(
    'console',
    ['-n', nameservers, '--port', '0'],
    temporaryFolder('browser'),
  )
  const visitor = await Visitor.arrive(
    browser,
    `http://127.0.0.1:${web.ports.http}/console/#/cluster`,
  )
  await visitor.seesRow(scene.nameserver, 'Running', '1')
  await visitor.seesRow(down, 'Unreachable')
  await visitor.seesRow('In broker-a', `127.0.0.1:${ports.grpc}`)
  await visitor.seesRow('Standalone on 127.0.0.1', `127.0.0.1:${proxy.ports.grpc}`)
  await visitor.checkWidths()
  proxy.running.kill()
  await visitor.page.getByText('Standalone on').waitFor({ state: 'hidden' })
  await visitor.page.context().close()
})

test('the Change button of a topic is visible without scrolling on a laptop', async () => {
  await scene.topic('orders', 1)
  const visitor = await Visitor.arrive(browser, `${scene.url}#/topics/orders`)
  const table = visitor.page.getByRole('region', { name: 'Configuration' })
  ok(await table.getByRole('button').isEnabled())
  for (const width of [1280, 1360]) {
    await visitor.page.setViewportSize({ width, height: 800 })
    equal(await table.evaluate((element) => element.scrollWidth - element.clientWidth), 0)
  }
  await visitor.checkWidths()
})

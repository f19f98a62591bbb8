import { after, test } from 'node:test'
import { type Cluster, RocketMQ, startCluster } from 'apogee'
import type { Browser } from 'playwright-core'
import { startApogeeProcess } from '../harness/apogee.ts'
import { endAllProcesses, temporaryFolder } from '../harness/processes.ts'
import { WAIT_MS } from './clusters.ts'
import { startChromium, Visitor } from './visitor.ts'

after(endAllProcesses)

async function visit(browser: Browser, site: Cluster): Promise<Visitor> {
  const words = ['-n', site.nameservers.join(';'), '--port', '0']
  const { ports } = await startApogeeProcess('console', words, temporaryFolder('browser'))
  return await Visitor.arrive(browser, `http://127.0.0.1:${ports.http}/console/#/cluster`)
}

test('both sites show the standby lag in seconds and messages, and the loss of the other site', async () => {
  await using siteA = await startCluster({ standby: true, topics: { orders: 1 } })
  const siteB = siteA.standby!
  await using client = new RocketMQ({ nameservers: siteA.nameservers, logger: false })
  const producer = await client.producer({ group: 'shop', timeoutMs: WAIT_MS })
  await producer.send({ topic: 'orders', body: 'replicated' })
  await siteA.inSync({ timeoutMs: WAIT_MS })
  await using browser = await startChromium()
  const [primary, standby] = await Promise.all([visit(browser, siteA), visit(browser, siteB)])
  for (const [visitor, other] of [
    [primary, siteB],
    [standby, siteA],
  ] as const) {
    await visitor.sees(`Other site${other.nameservers.join(';')}`)
    await visitor.sees(/^Standby lag\d\.\d s$/)
    await visitor.sees(/^Unreplicated messages0$/)
  }
  await standby.sees(/^replicating$/)

  await siteB.brokers[0]!.stop()
  for (const body of ['one', 'two', 'three']) await producer.send({ topic: 'orders', body })
  await client.close()
  await primary.sees(/^Unreplicated messages(?:≈ )?3$/)
  await primary.sees(/^Standby lag[1-9]/)
  await primary.sees(/^No standby is replicating\..* \[STANDBY_\w+\]$/)
  await primary.checkWidths('primary-site')

  await siteA.kill()
  await siteB.revive()
  await standby.sees('apogee standby switch --accept-loss')
  await standby.sees(/^not replicating$/)
  await standby.sees('Its last record was stored at')
  await standby.checkWidths('standby-site')
})

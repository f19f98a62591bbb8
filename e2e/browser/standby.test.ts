import { deepEqual, equal, match } from 'node:assert/strict'
import { after, test } from 'node:test'
import { type Cluster, connectAdmin, RocketMQ, startCluster } from 'apogee'
import type { Browser } from 'playwright-core'
import { apogeeCommand, startApogeeProcess } from '../harness/apogee.ts'
import { endAllProcesses, temporaryFolder } from '../harness/processes.ts'
import { WAIT_MS } from './clusters.ts'
import { startChromium, Visitor } from './visitor.ts'

after(endAllProcesses)

async function visit(browser: Browser, site: Cluster): Promise<Visitor> {
  const words = ['-n', site.nameservers.join(';'), '--port', '0']
  const { ports } = await startApogeeProcess('console', words, temporaryFolder('browser'))
  return await Visitor.arrive(browser, `http://127.0.0.1:${ports.http}/console/#/cluster`)
}

async function seesReady({ page }: Visitor, names: number): Promise<void> {
  await page
    .getByText('Standby ready')
    .nth(names - 1)
    .waitFor()
}

test('both sites show each other, the lag, and why a standby is not ready', async () => {
  await using siteA = await startCluster({ mode: 'raft', standby: true, topics: { orders: 1 } })
  const siteB = siteA.standby!
  await using client = new RocketMQ({ nameservers: siteA.nameservers, logger: false })
  const producer = await client.producer({ group: 'shop', timeoutMs: WAIT_MS })
  await producer.send({ topic: 'orders', body: 'replicated' })
  await siteA.inSync({ timeoutMs: WAIT_MS })
  await using browser = await startChromium()
  const [primary, standby] = await Promise.all([visit(browser, siteA), visit(browser, siteB)])
  for (const [name, visitor, other] of [
    ['primary', primary, siteB],
    ['standby', standby, siteA],
  ] as const) {
    await seesReady(visitor, 1)
    await visitor.sees(`NameServers${other.nameservers.join(';')}`)
    await visitor.sees(/^Standby lag\d\.\d s$/)
    await visitor.sees(/^Unreplicated messages0$/)
    await visitor.sees(/^replicating$/)
    await visitor.checkWidths(`${name}-healthy`)
  }
  const { address } = siteB.brokers[0]!
  await primary.sees(`Standbys${address}`)
  await standby.sees(/^Copied from127\.0\.0\.1:\d+$/)
  await standby.sees(/^broker-a \(standby 1\)$/)
  await standby.sees('Name in commandsbroker-a/1000001')
  for (const [page, text] of [
    ['Topics', /^orders$/],
    ['Overview', /^Groups\d+$/],
  ] as const) {
    await standby.follow(page)
    await standby.sees(text)
    equal(await standby.page.getByText('The results are incomplete').count(), 0)
  }
  await standby.sees('This is the standby site')
  await standby.checkWidths('standby-healthy-overview')
  await standby.follow('Cluster')

  await using admin = await connectAdmin({ nameservers: siteB.nameservers, logger: false })
  await admin.brokers.setConfig({ brokerAddr: address }, new Map([['brokerPermission', '4']]))
  for (const visitor of [primary, standby]) {
    await visitor.sees(/^Standby not ready$/)
    await visitor.sees(/^It would reject sends.* \[STANDBY_READ_ONLY\]$/)
  }
  await standby.checkWidths('standby-not-ready')

  await siteB.brokers[0]!.stop()
  for (const body of ['one', 'two', 'three']) await producer.send({ topic: 'orders', body })
  await client.close()
  await primary.sees(/^Unreplicated messages(?:≈ )?3$/)
  await primary.sees(/^Standby lag[1-9]/)
  await primary.sees(/^No standby is replicating\..* \[STANDBY_\w+\]$/)
  deepEqual(await primary.page.locator('.notice code').allTextContents(), [
    `apogee doctor -n ${siteB.nameservers[0]}`,
    `apogee standby forget -n ${siteA.nameservers[0]}`,
  ])
  await primary.checkWidths('primary-standby-down')
  await primary.follow('Overview')
  await primary.sees(`apogee standby forget -n ${siteA.nameservers[0]}`)
  await primary.checkWidths('primary-standby-down-overview')
})

test('when the primary site is down, one notice shows a working switch command and the expected loss', async () => {
  await using siteA = await startCluster({
    mode: 'multi-master',
    standby: true,
    topics: { orders: 1 },
  })
  const siteB = siteA.standby!
  await apogeeCommand(['send', 'orders', 'replicated', '-n', siteA.nameservers.join(';')])
  await using browser = await startChromium()
  const standby = await visit(browser, siteB)
  await seesReady(standby, 2)

  await siteA.brokers[1]!.stop()
  await standby.sees('Still replicating: broker-a.')
  await siteA.kill()
  await standby.sees(/^broker-a: .+ Lag: /)
  const command = `apogee standby switch -n ${siteB.nameservers[0]} --accept-loss`
  const notices = standby.page.locator('.notice.bad')
  for (const [page, text] of [
    ['Cluster', /^not replicating$/],
    ['Overview', /^Groups\d+$/],
  ] as const) {
    await standby.follow(page)
    await standby.sees(text)
    await standby.sees(/^The primary site is not responding$/)
    await standby.page.locator('.loading').first().waitFor({ state: 'detached' })
    deepEqual((await notices.allInnerTexts()).slice(1), [])
    match(
      await notices.innerText(),
      new RegExp(`^.+\\s+If .+\\s+${command}\\s+Expected loss.+\\s+broker-a: .+\\s+broker-b: `),
    )
    await standby.checkWidths(`standby-primary-down-${page.toLowerCase()}`)
  }
  await notices.locator('summary').click()
  await standby.sees(/^No master of broker-b responds/)
  await standby.choose('Language', '简体中文')
  await standby.sees('主站点无响应')
  await standby.checkWidths('standby-primary-down-chinese')

  await apogeeCommand([...(await notices.locator('pre').innerText()).split(' ').slice(1), '--yes'])
  await standby.page.getByText('主站点无响应').waitFor({ state: 'detached' })
  await standby.follow('集群')

  await siteA.revive()
  const returned = await visit(browser, siteA)
  await returned.sees(
    'Add this line to the configuration of broker-a (standby), broker-b (standby),',
  )
  await returned.sees(`standbyOf=${siteB.nameservers[0]}`)
  await returned.checkWidths('former-primary')
  await standby.sees(`standbyOf=${siteB.nameservers[0]}`)
})

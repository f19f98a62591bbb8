// The console of a NameServer, before a Raft group with access control. The walk uses only the keyboard.

import { equal, ok } from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import type { Browser } from 'playwright-core'
import { ADMIN } from '../access/conf.ts'
import type { Cluster } from '../harness/cluster.ts'
import { endAllProcesses } from '../harness/processes.ts'
import { type Scene, startRaft } from './clusters.ts'
import { testLayout } from './layout.ts'
import { startChromium, Visitor } from './visitor.ts'
import { testWalk } from './walk.ts'

let scene: Scene
let group: Cluster
let browser: Browser

before(async () => {
  ;[{ group, scene }, browser] = await Promise.all([startRaft(), startChromium()])
})
after(async () => {
  await Promise.all([browser.close(), scene.close()])
  await endAllProcesses()
})

describe('by keyboard', () =>
  testWalk(() => ({ scene, browser }), { prefix: 'keys', isApache: false, usesKeyboard: true }))

describe('with long names', () => testLayout(() => ({ scene, browser })))

async function checkOutageNotices(member: string): Promise<void> {
  await scene.topic('invoices', 1)
  const phone = await Visitor.arrive(browser, scene.url, { viewport: { width: 390, height: 844 } })
  await phone.logIn(ADMIN)
  const summary = /^\d+ notices?: .*Replication/
  await phone.sees(summary)
  await phone.sees('The results are incomplete')
  await phone.check()
  await phone.screenshot('outage-collapsed')
  const { y } = (await phone.page.locator('.tiles').boundingBox())!
  ok(y < 844 / 3, `the figures begin at ${y} px, below the first third of the screen`)
  await phone.page.getByText(summary).click()
  await phone.sees(/^Its leader cannot reach /)
  await phone.check()
  await phone.screenshot('outage-expanded')
  await scene.idleGroup('archive', 'invoices')
  await phone.open('groups/archive')
  await phone.page.getByText('The results are incomplete: Charts', { exact: true }).click()
  await phone.sees(`${member} is not registered`)
  await phone.page.context().close()
}

test('a transfer that fails after the leader has changed shows its error', async () => {
  const visitor = await Visitor.arrive(browser, `${scene.url}#/cluster`)
  await visitor.logIn(ADMIN)
  const first = await group.leader()
  const second = group.nodes.find((node) => node !== first)!
  const error = { code: 'ADMIN_TIMEOUT', message: 'preferredLeaderId was not restored' }
  const moved = Promise.withResolvers<void>()
  await visitor.page.route('**/api/raft.lead', async (route) => {
    await route.fetch()
    await moved.promise
    await route.fulfill({ status: 504, json: { error } })
  })
  await visitor.press(`Make leader: broker-a/${second.name}`)
  await visitor.press('Transfer leadership')
  await visitor.sees(`Leadership moved from broker-a/${first.name} to broker-a/${second.name}.`)
  moved.resolve()
  await visitor.sees(error.message)
  await visitor.page.context().close()
})

test('the picture follows a transfer of the leadership, and a failover', async () => {
  const visitor = await Visitor.arrive(browser, `${scene.url}#/cluster`, { usesKeyboard: true })
  await visitor.logIn(ADMIN)
  const first = await group.leader()
  const second = group.nodes.find((node) => node !== first)!
  const nodeOf = ({ name }: typeof first, role: string): Promise<void> =>
    visitor.page
      .locator('.node', { hasText: `broker-a/${name}` })
      .getByText(role, { exact: true })
      .waitFor()
  await nodeOf(first, 'Leader')
  await visitor.press(`Make leader: broker-a/${second.name}`)
  await visitor.sees('No acknowledged message is lost.')
  await visitor.press('Transfer leadership')
  // The confirmation disappears after a few seconds.
  await visitor.sees(`broker-a/${second.name} is the leader.`)
  await visitor.sees(`Leadership moved from broker-a/${first.name} to broker-a/${second.name}.`)
  equal(await group.leader(), second)
  await second.kill()
  await nodeOf(await group.leader(), 'Leader')
  await nodeOf(second, 'Unreachable')
  const lost = visitor.page.locator('.node', { hasText: 'Last contact' })
  await lost.getByText(second.address).waitFor()
  await lost.getByText(/\d m?s ago/).waitFor()
  await visitor.check()
  await visitor.follow('Overview')
  await visitor.sees(/^Its leader cannot reach .* members are running\.$/)
  await checkOutageNotices(`broker-a/${second.name}`)
  await visitor.follow('Cluster')
  await second.start()
  await nodeOf(second, 'Follower')
  await visitor.sees('Uptime')
  await visitor.page.goto(`${scene.url}#/events`)
  await visitor.sees(`broker-a/${second.name} started after a crash.`)
  await visitor.sees(/^broker-a\/n\d became leader in term \d+\.$/)
  await visitor.page.getByLabel('Show log lines').press('Space')
  await visitor.sees(/previousStop=unclean/)
  await visitor.sees(/role=leader/)
  await visitor.check()
  await visitor.page.goto(`${scene.url}#/?hours=24`)
  await visitor.page.locator('[aria-current]', { hasText: '24 h' }).waitFor()
  await visitor.check()
})

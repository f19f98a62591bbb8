// Walks through incidents, each from the red overview to the fix. APOGEE_SCREENSHOTS names a folder for a picture of
// each step.
import { deepEqual, equal } from 'node:assert/strict'
import { after, test } from 'node:test'
import { startApogee } from '../harness/apogee.ts'
import { endAllProcesses, temporaryFolder } from '../harness/processes.ts'
import { until } from '../harness/until.ts'
import { startSingle, WAIT_MS } from './clusters.ts'
import { startChromium, Visitor } from './visitor.ts'

const GREEN = /^No problems/
const PARTIAL = 'The results are incomplete'

const [scene, browser] = await Promise.all([startSingle(), startChromium()])
after(async () => {
  await Promise.all([browser.close(), scene.close()])
  await endAllProcesses()
})

async function step(visitor: Visitor, name: string, text: string | RegExp): Promise<void> {
  await visitor.sees(text)
  await visitor.screenshot(name)
  await visitor.check()
}

test('a stuck group: open the blocking message and skip it [full]', async () => {
  await scene.topic('orders', 1)
  const client = scene.client('billing-1')
  const producer = await client.producer({ group: 'shop' })
  for (const body of ['first', 'malformed', 'third']) await producer.send({ topic: 'orders', body })
  const consumer = await client.consumer({
    group: 'billing',
    subscriptions: { orders: '*' },
    from: 'first',
  })
  const handled: string[] = []
  void consumer.runOrdered(({ body }) => {
    if (body.toString() === 'malformed') throw new Error('cannot parse the order')
    handled.push(body.toString())
  })
  const visitor = await Visitor.arrive(browser, scene.url)
  await until(
    'billing is stuck',
    2 * WAIT_MS,
    async () =>
      (await scene.admin.groups.overview()).results.some(({ stuckQueues }) => stuckQueues),
    { pollMs: 1000 },
  )
  await visitor.page.reload()
  await visitor.page.waitForLoadState('networkidle')
  await step(visitor, 'stuck-1-overview', 'Groups with stuck queues')
  equal(await visitor.page.getByText(GREEN).count(), 0)
  await visitor.follow('billing (1)')
  await step(visitor, 'stuck-2-group', 'A queue is stuck')
  await visitor.sees('retryMaxTimes')
  await visitor.follow('Blocking message')
  await step(visitor, 'stuck-3-message', 'malformed')
  equal(visitor.page.url().endsWith('queue=0&offset=1'), true)
  await visitor.page.goBack()
  await visitor.press('Skip message')
  await step(visitor, 'stuck-4-confirmation', 'Offset 1 in orders')
  await visitor.press('Skip message')
  await until('billing continues', WAIT_MS, () => handled.length > 1)
  deepEqual(handled, ['first', 'third'])
  await visitor.follow('Overview')
  await step(visitor, 'stuck-5-green', GREEN)
  await visitor.page.context().close()
})

test('a dead master: the results are partial until it restarts [full]', async () => {
  const brokerConf = { brokerName: 'broker-b', brokerClusterName: 'DefaultCluster' }
  const options = { dir: temporaryFolder('browser'), namesrvAddr: scene.nameserver, brokerConf }
  const registered = (count: number): Promise<number> =>
    until(
      `${count} masters are registered`,
      WAIT_MS,
      async () => (await scene.admin.cluster.targets({})).length === count,
    )
  const master = await startApogee(options)
  await registered(2)
  await master.kill()
  await registered(1)
  const visitor = await Visitor.arrive(browser, scene.url)
  await visitor.page.locator('.notice.bad', { hasText: 'broker-b' }).first().waitFor()
  await step(visitor, 'master-1-overview', PARTIAL)
  equal(await visitor.page.getByText(GREEN).count(), 0)
  await visitor.follow('Groups')
  await visitor.sees('Show system groups')
  await step(visitor, 'master-2-groups', PARTIAL)
  await startApogee({ ...options, ports: master.ports })
  await registered(2)
  await visitor.follow('Overview')
  await step(visitor, 'master-3-green', GREEN)
  equal(await visitor.page.getByText(PARTIAL).count(), 0)
  await visitor.page.context().close()
})

test('an offline group: its new dead letters are listed, and its next message can be skipped', async () => {
  const producer = await scene.client('shop-1').producer({ group: 'shop' })
  for (const topic of ['refunds', '%DLQ%ledger']) {
    await scene.topic(topic, 1)
    await producer.send({ topic, body: 'refund' })
  }
  await scene.idleGroup('ledger', 'refunds')
  const visitor = await Visitor.arrive(browser, scene.url)
  await step(visitor, 'offline-1-overview', 'ledger (1)')
  await visitor.follow('ledger')
  await step(visitor, 'offline-2-group', 'Skip message')
  await visitor.press('Skip message')
  await visitor.sees('Offset 0 in refunds')
  await visitor.press('Skip message')
  await visitor.sees('The message was skipped.')
  equal((await scene.admin.groups.lag('ledger')).totalLag, 0)
})

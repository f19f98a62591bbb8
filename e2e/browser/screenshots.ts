// Makes docs/console.png from a Raft group with the traffic of a shop. `--all FOLDER` saves every page there instead:
// wide and narrow, light and dark. `--seconds N` is the time for which the charts fill first.
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { ADMIN } from '../access/conf.ts'
import { rootFolder } from '../harness/builds.ts'
import { endAllProcesses } from '../harness/processes.ts'
import { startRaft } from './clusters.ts'
import { openShop } from './shop.ts'
import { startChromium, Visitor } from './visitor.ts'

const { values } = parseArgs({
  options: { all: { type: 'string' }, seconds: { type: 'string', default: '240' } },
})
const VARIANTS = [
  {
    name: 'wide-light',
    viewport: { width: 1440, height: 900 },
    colorScheme: 'light',
    locale: 'en-US',
  },
  {
    name: 'wide-dark',
    viewport: { width: 1440, height: 900 },
    colorScheme: 'dark',
    locale: 'zh-CN',
  },
  {
    name: 'narrow-light',
    viewport: { width: 390, height: 844 },
    colorScheme: 'light',
    locale: 'zh-CN',
  },
  {
    name: 'narrow-dark',
    viewport: { width: 390, height: 844 },
    colorScheme: 'dark',
    locale: 'en-US',
  },
] as const

const { group, scene } = await startRaft()
const closing = new AbortController()
const failedKey = await openShop(scene, closing.signal)
const browser = await startChromium()
const first = await Visitor.arrive(browser, scene.url, { timezoneId: 'UTC' })
await first.logIn(ADMIN)
await first.sees('Sent per second')
await first.open('groups/analytics')
await sleep(Number(values.seconds) * 1000)

if (values.all === undefined) {
  await first.open('')
  await settled(first)
  await first.page.screenshot({ path: join(rootFolder, 'docs', 'console.png') })
} else {
  const [failed] = (await scene.admin.messages.byKey('orders', failedKey)).results
  const views = {
    overview: '',
    groups: 'groups',
    group: 'groups/analytics',
    messages: 'messages?topic=orders',
    tail: 'messages?topic=page-views&view=tail',
    waiting: 'messages?topic=reminders&view=waiting',
    message: `messages/broker-a/${failed!.offsetMsgId}`,
    'dead-letter-groups': 'dead-letters',
    'dead-letters': 'dead-letters/billing',
    topics: 'topics',
    topic: 'topics/orders',
    cluster: 'cluster',
    broker: `cluster/${group.nodes[0]!.address}`,
    connections: 'connections',
    users: 'users',
    user: 'users/billing',
    audit: 'audit',
  }
  const storageState = await first.page.context().storageState()
  await Promise.all(
    VARIANTS.map(async ({ name, ...look }) => {
      const visitor = await Visitor.arrive(browser, scene.url, { ...look, storageState })
      for (const [title, view] of Object.entries(views)) {
        await visitor.open(view)
        await settled(visitor)
        await visitor.page.screenshot({
          path: join(values.all!, `${title}-${name}.png`),
          fullPage: true,
        })
      }
    }),
  )
}
closing.abort()
await browser.close()
await scene.close()
await endAllProcesses()

async function settled({ page }: Visitor): Promise<void> {
  await sleep(2500)
  await page.locator('.loading').first().waitFor({ state: 'detached' })
}

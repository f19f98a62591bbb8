// Runs the applications of one deployment.
import { equal } from 'node:assert/strict'
import { ADMIN } from '../access/conf.ts'
import { Application } from './application.ts'
import { type Drivers, handleDeliveries } from './drivers.ts'
import { PERMANENT, type Profile, TEMPORARY } from './profiles.ts'
import { createResources } from './resources.ts'
import type { Site } from './site.ts'

const SEND_INTERVAL_MS = 2000
const REQUEST_INTERVAL_MS = 5000
const APPLICATION_INTERVAL_MS = 90_000

export async function runTraffic(site: Site, drivers: Drivers): Promise<void> {
  handleDeliveries(site, drivers)
  const staggerMs = Math.min(APPLICATION_INTERVAL_MS, site.schedule.durationMs) / TEMPORARY.length
  await Promise.all([
    ...PERMANENT.map((profile) => runPermanent(site, drivers, profile)),
    ...TEMPORARY.map(async (profile, index) => {
      await site.schedule.pause(index * staggerMs)
      await runTemporary(site, drivers, profile)
    }),
    runRequests(site, drivers),
  ])
}

async function runPermanent(site: Site, drivers: Drivers, profile: Profile): Promise<void> {
  const { kinds } = profile
  const application = new Application(site, drivers, profile, 'permanent')
  await application.start('TAG')
  await site.schedule.repeat(SEND_INTERVAL_MS, async (round) => {
    await application.send(kinds[round % kinds.length]!)
    await application.reconcile()
  })
  await application.finish()
}

async function runTemporary(site: Site, drivers: Drivers, profile: Profile): Promise<void> {
  await site.schedule.repeat(APPLICATION_INTERVAL_MS, async (round) => {
    const application = new Application(site, drivers, profile, String(round))
    await application.start(round % 2 === 0 ? 'SQL92' : 'TAG')
    for (const kind of profile.kinds) await application.send(kind)
    await application.finish()
  })
}

async function runRequests(site: Site, { java }: Drivers): Promise<void> {
  const { activities, addresses, schedule } = site
  const name = `${site.name}-requests`
  const args = {
    ...addresses,
    ...ADMIN,
    name,
    topic: name,
    group: name,
    producerGroup: name,
    instance: name,
  }
  await createResources(site, name, { consumer: 'push', topicType: 'mixed' })
  await activities.retry('java start replier', () => java.run('start-replier', args))
  await schedule.repeat(REQUEST_INTERVAL_MS, (body) =>
    activities.retry('java message: request and reply', async () => {
      equal((await java.run('request', { ...args, body })).reply, `re: ${body}`)
    }),
  )
}

// `apogee console` before Apache's NameServer and broker, with their access control.
import { deepEqual } from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import { RocketMQ, Unrecoverable } from 'apogee'
import type { Browser } from 'playwright-core'
import { ADMIN } from '../access/conf.ts'
import { endAllProcesses } from '../harness/processes.ts'
import { until } from '../harness/until.ts'
import { type Scene, startApacheScene, WAIT_MS } from './clusters.ts'
import { startChromium } from './visitor.ts'
import { testWalk } from './walk.ts'

let scene: Scene
let browser: Browser

before(async () => {
  ;[scene, browser] = await Promise.all([startApacheScene(), startChromium()])
})
after(async () => {
  await Promise.all([browser.close(), scene.close()])
  await endAllProcesses()
})

describe('by mouse', () =>
  testWalk(() => ({ scene, browser }), { prefix: 'mouse', isApache: true, usesKeyboard: false }))

test('an Apache broker accepts and ignores the reason for a dead letter', async () => {
  await scene.topic('declined', 1)
  await scene.idleGroup('cards', 'declined')
  const events: unknown[] = []
  const logger = {
    debug() {},
    info() {},
    error() {},
    warn: (fields: { event?: unknown }) => void events.push(fields.event),
  }
  await using client = new RocketMQ({ nameservers: scene.nameserver, credentials: ADMIN, logger })
  await (await client.producer({ group: 'shop' })).send({ topic: 'declined', body: 'payment' })
  const consumer = await client.consumer({ group: 'cards', subscriptions: { declined: '*' } })
  await consumer.run(() => Promise.reject(new Unrecoverable('余额不足 "x"\n')))
  await until(
    'the message is dead-lettered',
    WAIT_MS,
    async () =>
      (await scene.admin.deadLetters.select('cards')).total === 1 && events.includes('dead_letter'),
  )
  deepEqual(
    events.filter((event) => event === 'send_back_failed'),
    [],
  )
})

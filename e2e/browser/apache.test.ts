// `apogee console` before Apache's NameServer and broker, with their access control.
import { after, before, describe } from 'node:test'
import type { Browser } from 'playwright-core'
import { endAllProcesses } from '../harness/processes.ts'
import { type Scene, startApacheScene } from './clusters.ts'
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

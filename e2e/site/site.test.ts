// Builds the manual's site, which fails on a dead link, and browses it in Chromium without a network.
import { deepEqual, equal, ok } from 'node:assert/strict'
import { existsSync, globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, type TestContext, test } from 'node:test'
import type { Browser, Page } from 'playwright-core'
import { startChromium } from '../browser/visitor.ts'
import { rootFolder } from '../harness/builds.ts'
import { mustRun } from '../harness/processes.ts'

const BUILD_LIMIT_MS = 900_000
const WAIT_MS = 90_000
const ORIGIN = 'http://manual.test'
const OUTPUT = join(rootFolder, 'site/dist')
const DESKTOP = { width: 1440, height: 900 }
const PHONE = { width: 375, height: 740 }

let browser: Browser | undefined

function runNode(...args: string[]): Promise<string> {
  return mustRun({ command: process.execPath, args, cwd: rootFolder, timeoutMs: BUILD_LIMIT_MS })
}

/** Opens a page. The test fails on a script error, or a request for anything but a file of the site. */
async function open(t: TestContext, path: string, viewport = DESKTOP): Promise<Page> {
  const page = await browser!.newPage({ viewport })
  page.setDefaultTimeout(WAIT_MS)
  const faults: string[] = []
  page.on('pageerror', (error) => faults.push(error.message))
  t.after(async () => {
    await page.close()
    deepEqual(faults, [])
  })
  await page.route('**/*', (route) => {
    const url = new URL(route.request().url())
    const file = join(OUTPUT, url.pathname.replace(/\/$/, '/index.html'))
    if (url.origin === ORIGIN && existsSync(file)) return route.fulfill({ path: file })
    faults.push(`requested ${url.href}`)
    return route.abort()
  })
  await page.goto(`${ORIGIN}/${path}`)
  // Controls work only after Vue has mounted.
  await page.waitForFunction("'__vue_app__' in document.querySelector('#app')")
  return page
}

before(async () => {
  await runNode('scripts/site.ts')
  browser = await startChromium()
})
after(() => browser?.close())

test('the configuration and the theme compile', async () => {
  await runNode('node_modules/typescript/bin/tsc', '-p', 'site')
})

test('the sidebar lists every page of the manual', async (t) => {
  const page = await open(t, '')
  const sidebar = await page.locator('.VPSidebar').innerHTML()
  const paths = globSync('{guide,operating,reference,internals}/**/*.html', { cwd: OUTPUT })
  const unlisted = paths.filter((path) => !sidebar.includes(`"/${path.replace('index.html', '')}"`))
  deepEqual(unlisted, [])
})

test('search finds a page offline', async (t) => {
  const page = await open(t, '')
  await page.getByRole('button', { name: 'Search' }).click()
  await page.locator('#localsearch-input').fill('transaction checks')
  await page.locator('a.result[href$="transactions.html#transaction-checks"]').click()
  await page.getByRole('heading', { name: 'Transactional messages' }).waitFor()
})

test('on a phone, the menu opens a page that shows Java first and Node.js in a tab', async (t) => {
  const page = await open(t, '', PHONE)
  await page.getByRole('button', { name: 'Menu' }).click()
  await page.locator('.VPSidebar').getByRole('link', { name: 'Ordered messages' }).click()
  await page.locator('.language-java').waitFor()
  equal(await page.locator('.language-js').isVisible(), false)
  await page.locator('.tabs').getByText('Node.js').click()
  await page.locator('.language-js').waitFor()
})

test('a link that leaves the manual shows the source file', async (t) => {
  const page = await open(t, 'guide/testcontainers.html')
  await page.getByRole('link', { name: 'ApogeeContainer.java' }).click()
  await page.getByText('extends GenericContainer<ApogeeContainer>').waitFor()
})

test('every diagram is drawn and fits a phone', async (t) => {
  const paths = globSync('**/*.html', { cwd: OUTPUT, exclude: ['source'] }).filter((path) => {
    return readFileSync(join(OUTPUT, path), 'utf8').includes('<pre class="diagram"')
  })
  ok(paths.includes('guide/topologies.html'))
  for (const path of paths) {
    const page = await open(t, path, PHONE)
    for (const diagram of await page.locator('.diagram').all()) {
      await diagram.locator('svg').waitFor()
    }
    equal(await page.evaluate('document.documentElement.scrollWidth'), PHONE.width, path)
  }
})

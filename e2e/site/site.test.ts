// Builds the manual's site, which fails on a dead link, and browses it in Chromium without a network.
import { deepEqual, equal, ok } from 'node:assert/strict'
import { existsSync, globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, type TestContext, test } from 'node:test'
import { brokerConfigTable } from '@apogee/broker'
import { namesrvConfigTable } from '@apogee/namesrv'
import { GROUP_ATTRIBUTES, TOPIC_ATTRIBUTES } from '@apogee/protocol'
import { proxyConfigTable } from '@apogee/proxy/config'
import { allCommands, tlsKeys } from 'apogee/testing'
import type { Browser, Page } from 'playwright-core'
import { startChromium } from '../browser/visitor.ts'
import { rootFolder } from '../harness/builds.ts'
import { mustRun } from '../harness/processes.ts'
import { builtSearch } from './built-search.ts'

const BUILD_LIMIT_MS = 900_000
const WAIT_MS = 90_000
const ORIGIN = 'http://manual.test'
const OUTPUT = join(rootFolder, 'site/dist')
const DESKTOP = { width: 1280, height: 720 }
const PHONE = { width: 390, height: 740 }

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

test('on a phone, the menu opens a page that shows Java first and other clients in tabs', async (t) => {
  const page = await open(t, '', PHONE)
  await page.getByRole('button', { name: 'Menu' }).click()
  await page.locator('.VPSidebar').getByRole('link', { name: 'Ordered messages' }).click()
  await page.locator('.language-java').first().waitFor()
  deepEqual(await page.locator('.tabs label').allInnerTexts(), [
    'Java',
    'Spring Boot',
    'Go',
    'Node.js',
  ])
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

test('the home page shows the version, the status and three starting points', async (t) => {
  const manifest = readFileSync(join(rootFolder, 'package.json'), 'utf8')
  const { version } = JSON.parse(manifest) as { version: string }
  const main = (await open(t, '')).locator('main')
  await main.getByRole('heading', { name: `Apogee ${version}` }).waitFor()
  await main.getByText('Status:').waitFor()
  deepEqual(await main.locator('strong a').allInnerTexts(), ['Try it', 'Migrate', 'Operate'])
})

test('the sidebar expands only the current section, and scrolls to the current page', async (t) => {
  const page = await open(t, 'operating/recovery.html')
  const expectCurrent = async (section: string, path: string): Promise<void> => {
    await page.waitForFunction(`(() => {
      const box = document.querySelector('.VPSidebar .is-active a[href*="${path}"]')?.getBoundingClientRect()
      return box?.top > 0 && box.bottom <= innerHeight
    })()`)
    deepEqual(await page.locator('.level-0:not(.collapsed) h2').allInnerTexts(), [section])
  }
  await expectCurrent('Operating', 'recovery')
  await page.locator('.VPNavBarMenu').getByText('Guide').click()
  await expectCurrent('Guide', 'quick-start')
})

test('the search box lists a reference entry first', async (t) => {
  const page = await open(t, '')
  await page.getByRole('button', { name: 'Search' }).click()
  for (const [query, target] of Object.entries({
    flushDiskType: 'configuration.html#flushdisktype',
    namesrvAddr: 'configuration.html#namesrvaddr',
    'max message size': 'configuration.html#maxmessagesize',
    record_damaged: 'logs.html#record_damaged',
    'topic create': 'commands.html#apogee-topic-create',
    'mqadmin updateTopic': 'mqadmin.html#mqadmin-updatetopic',
    'message.ttl': 'attributes.html#messagettl',
  })) {
    await page.locator('#localsearch-input').fill(query)
    await page.locator(`.results li:first-child a[href$="${target}"]`).waitFor()
  }
})

test('every setting, attribute and command is the first result for its name', async (t) => {
  const settings = [brokerConfigTable, namesrvConfigTable, proxyConfigTable].flatMap(
    ({ keys }) => keys,
  )
  const names = new Set([
    ...[...settings, ...tlsKeys].map(({ key }) => key),
    ...TOPIC_ATTRIBUTES.keys(),
    ...GROUP_ATTRIBUTES.keys(),
    ...(await allCommands()).flatMap(({ words }) => {
      const line = `apogee ${words.join(' ')}`.replace('apogee admin ', 'mqadmin ')
      return [line, line.replace(/^\w+ /, '')]
    }),
  ])
  t.diagnostic(`${names.size} names`)
  const index = builtSearch()
  const wrong = [...names].flatMap((name) => {
    const { id = '', title = '' } = index.search(name)[0] ?? {}
    const heading = new RegExp(
      `^(?:apogee |mqadmin )?${name.replaceAll('.', '[.]')}(?: \\(\\w+\\))?$`,
    )
    return /^\/reference\/[\w-]+\.html#/.test(id) && heading.test(title) ? [] : [`${name}: ${id}`]
  })
  deepEqual(wrong, [])
})

test('no page, table or program is cut off on a laptop or a phone', async (t) => {
  const overflowing = `document.fonts.ready.then(() =>
    [...document.querySelectorAll('html, table, .tabs, :not(.language-text) > pre.vp-code')]
      .filter((element) => element.scrollWidth > element.clientWidth + 1)
      .map((element) => element.tagName + ' ' + element.textContent.slice(0, 40)))`
  const page = await open(t, '')
  // The pages are prerendered, and load much faster without their scripts.
  await page.route('**/*.js', (route) =>
    route.fulfill({ contentType: 'text/javascript', body: '' }),
  )
  const cutOff: string[] = []
  for (const path of globSync('**/*.html', { cwd: OUTPUT, exclude: ['source'] })) {
    await page.goto(`${ORIGIN}/${path}`)
    for (const viewport of [DESKTOP, PHONE]) {
      await page.setViewportSize(viewport)
      const found = await page.evaluate<string[]>(overflowing)
      cutOff.push(...found.map((text) => `${path} at ${viewport.width} px: ${text}`))
    }
  }
  deepEqual(cutOff, [])
})

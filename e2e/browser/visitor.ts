// A person in front of Debian's Chromium, who uses either the mouse or only the keyboard.
import { deepEqual } from 'node:assert/strict'
import { existsSync, readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { delimiter, join } from 'node:path'
import {
  type Browser,
  type BrowserContextOptions,
  chromium,
  type Locator,
  type Page,
} from 'playwright-core'
import type { Keys } from '../harness/raw-client.ts'
import { findClipped } from './clipping.ts'
import { WAIT_MS } from './clusters.ts'

const AXE = readFileSync(createRequire(import.meta.url).resolve('axe-core/axe.min.js'), 'utf8')
/** Chromium calls none of its makers' services, and resolves no name but those of this machine. */
const OFFLINE = [
  '--disable-background-networking',
  '--disable-component-update',
  '--disable-sync',
  '--disable-quic',
  '--no-proxy-server',
  '--host-resolver-rules=MAP *.test 127.0.0.1, MAP * ~NOTFOUND, EXCLUDE 127.0.0.1, EXCLUDE localhost',
]
/** No page has so many controls before one that a test wants. */
const TABS_MAX = 300
export const WIDTHS: readonly number[] = [390, 1280]

export function startChromium(): Promise<Browser> {
  const folders = (process.env['PATH'] ?? '').split(delimiter)
  const executablePath = folders.map((folder) => join(folder, 'chromium')).find(existsSync)
  if (executablePath === undefined) throw new Error('chromium is not on the PATH')
  return chromium.launch({ executablePath, args: OFFLINE })
}

export class Visitor {
  readonly page: Page
  /** Uncaught errors, violations of the content security policy, dialogs of scripts, and requests to other hosts. */
  readonly faults: string[] = []
  private readonly url: string
  private readonly usesKeyboard: boolean

  private constructor(page: Page, url: string, usesKeyboard: boolean) {
    this.page = page
    this.url = url
    this.usesKeyboard = usesKeyboard
    page.setDefaultTimeout(WAIT_MS)
    page.on('pageerror', (error) => this.faults.push(String(error.stack)))
    page.on('dialog', (dialog) => this.faults.push(`a script has opened ${dialog.message()}`))
    page.on('console', (line) => {
      // The browser logs each answer with an error status, which the pages handle.
      if (line.type() === 'error' && !line.text().startsWith('Failed to load'))
        this.faults.push(line.text())
    })
    page.on('request', (request) => {
      if (new URL(request.url()).origin !== new URL(url).origin) this.faults.push(request.url())
    })
  }

  static async arrive(
    browser: Browser,
    url: string,
    { usesKeyboard = false, ...options }: BrowserContextOptions & { usesKeyboard?: boolean } = {},
  ): Promise<Visitor> {
    const usual = {
      viewport: { width: 1440, height: 900 },
      locale: 'en-US',
      timezoneId: 'Asia/Shanghai',
    }
    const context = await browser.newContext({ ...usual, ...options })
    const visitor = new Visitor(await context.newPage(), url, usesKeyboard)
    await visitor.page.goto(url)
    return visitor
  }

  /** The dialog while one is open, else the whole page. */
  private async scope(): Promise<Locator> {
    const dialog = this.page.locator('dialog[open]')
    return (await dialog.count()) > 0 ? dialog : this.page.locator('body')
  }

  /** Opens a view by its address, as a link from elsewhere does. */
  async open(view: string): Promise<void> {
    await this.page.goto(`${this.url}#/${view}`)
  }

  async logIn({ accessKey, secretKey }: Keys): Promise<void> {
    await this.fill('User', accessKey)
    await this.fill('Password', secretKey)
    await this.press('Log in')
  }

  async follow(name: string | RegExp): Promise<void> {
    await this.activate(this.page.getByRole('link', { name, exact: true }).first(), 'Enter')
  }

  async press(name: string): Promise<void> {
    const button = (await this.scope()).getByRole('button', { name, exact: true, disabled: false })
    await this.activate(button.first(), 'Enter')
  }

  async tick(name: string | RegExp): Promise<void> {
    await this.activate(
      (await this.scope()).getByRole('checkbox', { name, exact: true }).first(),
      'Space',
    )
  }

  async fill(label: string, text: string): Promise<void> {
    const field = (await this.scope())
      .getByLabel(label, { exact: true })
      .and(this.page.locator('input, textarea'))
    if (!this.usesKeyboard) return await field.fill(text)
    await this.activate(field, 'Control+a')
    await this.page.keyboard.press('Delete')
    if ((await field.getAttribute('type')) !== 'datetime-local')
      return await this.page.keyboard.insertText(text)
    // A time has a tab stop for each of its parts. The tests only clear it.
    while ((await field.and(this.page.locator(':focus-within')).count()) > 0) {
      await this.page.keyboard.press('Delete')
      await this.page.keyboard.press('Tab')
    }
  }

  async choose(label: string, option: string): Promise<void> {
    const field = (await this.scope()).getByRole('combobox', { name: label, exact: true })
    if (!this.usesKeyboard) return void (await field.selectOption({ label: option }))
    await this.activate(field, 'Home')
    const place = (await field.locator('option').allTextContents()).indexOf(option)
    for (let step = 0; step < place; step++) await this.page.keyboard.press('ArrowDown')
  }

  /** Waits until a text is visible. */
  async sees(text: string | RegExp): Promise<void> {
    try {
      await this.page.getByText(text).filter({ visible: true }).first().waitFor()
    } catch (cause) {
      throw new Error(
        `${text} is not on the page:\n${await this.page.locator('body').innerText()}`,
        { cause },
      )
    }
  }

  /** Waits until a table has a row with all these cells. */
  async seesRow(...cells: (string | RegExp)[]): Promise<void> {
    const row = cells.reduce(
      (rows, name) => rows.filter({ has: this.page.getByRole('cell', { name, exact: true }) }),
      this.page.getByRole('row'),
    )
    try {
      await row.first().waitFor()
    } catch (cause) {
      throw new Error(
        `no row has ${cells.join(', ')}:\n${await this.page.locator('body').innerText()}`,
        { cause },
      )
    }
  }

  /** Presses a button that saves a file, and returns the text of the file. */
  async downloads(name: string): Promise<string> {
    const [download] = await Promise.all([this.page.waitForEvent('download'), this.press(name)])
    return readFileSync(await download.path(), 'utf8')
  }

  /** Asserts that axe finds nothing in the view, that nothing is clipped, and that nothing has failed. */
  async check(): Promise<void> {
    const { page } = this
    const clipped = await findClipped(page)
    if ((await page.evaluate('typeof axe')) === 'undefined') await page.evaluate(AXE)
    const { violations } = await page.evaluate<{
      violations: { id: string; nodes: { html: string }[] }[]
    }>('axe.run({ resultTypes: ["violations"], preload: false })')
    const found = violations.map(({ id, nodes }) => `${id}: ${nodes[0]!.html}`)
    deepEqual(
      { view: page.url(), found, clipped, faults: this.faults },
      { view: page.url(), found: [], clipped: [], faults: [] },
    )
  }

  /** Runs `check` at the widths of a phone and of a laptop. */
  async checkWidths(name?: string): Promise<void> {
    for (const width of WIDTHS) {
      await this.page.setViewportSize({ width, height: 844 })
      await this.check()
      if (name !== undefined) await this.screenshot(`${name}-${width}`)
    }
  }

  /** Saves a picture of the page if APOGEE_SCREENSHOTS names a folder. */
  async screenshot(name: string): Promise<void> {
    const folder = process.env['APOGEE_SCREENSHOTS']
    if (folder) await this.page.screenshot({ path: join(folder, `${name}.png`), fullPage: true })
  }

  private async activate(control: Locator, key: string): Promise<void> {
    if (!this.usesKeyboard) return await control.click()
    await control.waitFor()
    const focused = control.and(this.page.locator(':focus'))
    for (let tabs = 0; (await focused.count()) === 0; tabs++) {
      if (tabs === TABS_MAX) throw new Error(`the Tab key does not reach ${String(control)}`)
      await this.page.keyboard.press('Tab')
    }
    await this.page.keyboard.press(key)
  }
}

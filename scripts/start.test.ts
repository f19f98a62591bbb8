import { equal, throws } from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { cpSync, mkdirSync, mkdtempSync, rmSync, utimesSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { type TestContext, test } from 'node:test'

const SOURCE = 'packages/store/src/log/append.ts'

/** A checkout with the real start script, whose launcher and bundle only print their names. */
class Checkout {
  readonly root = mkdtempSync(join(tmpdir(), 'apogee-start-'))

  constructor(t: TestContext) {
    t.after(() => rmSync(this.root, { recursive: true }))
    for (const path of ['start.js', 'start/bundle-stamp.js']) {
      cpSync(join(import.meta.dirname, path), join(this.root, 'scripts', path))
    }
    this.write('package.json', '{ "type": "module" }')
    this.write('packages/apogee/bin/apogee.js', "console.log('sources', process.argv[2])")
    this.write('built/main.js', "export const main = (argv) => console.log('bundle', argv[2])")
    this.write(SOURCE, 'old')
  }

  /** All files get the same modification time. */
  write(path: string, text: string): void {
    const file = join(this.root, path)
    mkdirSync(dirname(file), { recursive: true })
    writeFileSync(file, text)
    utimesSync(file, 1, 1)
  }

  build(lastStatement = ''): void {
    const program = `require('./scripts/start/bundle-stamp.js').rebuild(process.cwd(), (folder) => {
      fs.cpSync('built', folder, { recursive: true })
      ${lastStatement}
    })`
    this.node('--input-type=commonjs', '--eval', program)
  }

  start(): string {
    return this.node('scripts/start.js', 'start')
  }

  private node(...args: string[]): string {
    const options = { cwd: this.root, encoding: 'utf8', stdio: 'pipe', timeout: 60_000 } as const
    return execFileSync(process.execPath, args, options).trim()
  }
}

test('npm start runs the bundle once it is built, also after a test is edited', (t) => {
  const checkout = new Checkout(t)
  equal(checkout.start(), 'sources start')
  checkout.build()
  checkout.write('packages/store/src/log/append.test.ts', '')
  equal(checkout.start(), 'bundle start')
})

const CHANGES: Record<string, (checkout: Checkout) => void> = {
  'an edit that keeps the size and modification time': (one) => one.write(SOURCE, 'new'),
  'a new source file': (one) => one.write('packages/raft/src/mod.ts', ''),
  'a deleted source file': (one) => rmSync(join(one.root, SOURCE)),
  'a changed manifest': (one) => one.write('packages/store/package.json', '{}'),
  'an edit during the build': (one) => one.build(`fs.writeFileSync('${SOURCE}', 'new')`),
  'a failed build': (one) => throws(() => one.build("throw new Error('failed')")),
}

for (const [title, change] of Object.entries(CHANGES)) {
  test(`npm start runs the sources after ${title}`, (t) => {
    const checkout = new Checkout(t)
    checkout.build()
    change(checkout)
    equal(checkout.start(), 'sources start')
  })
}

// Each rule is shown to pass on good code and to fail on bad code: a rule that cannot fail guards nothing.
import { deepEqual, equal } from 'node:assert/strict'
import { test } from 'node:test'
import { checkoutOf } from './tidy/checkout.ts'
import { formatFinding } from './tidy/finding.ts'
import { runRules } from './tidy/run-rules.ts'

type Files = Record<string, string>

const packageJson = (dependencies: readonly string[], exports: Files = {}): string =>
  JSON.stringify({
    exports: { '.': './src/mod.ts', ...exports },
    dependencies: Object.fromEntries(dependencies.map((name) => [`@apogee/${name}`, '*'])),
  })

const NODE_EXPORT = { './node': './src/node/mod.ts' }

/** A small checkout without a breach. */
const CLEAN: Files = {
  'packages/base/package.json': packageJson([]),
  'packages/base/README.md': '# base\n',
  'packages/base/tsconfig.json': '{}',
  'packages/base/src/mod.ts': "export { one } from './one.ts'\n",
  'packages/base/src/one.ts': "import { crc32 } from 'node:zlib'\nexport const one = crc32('1')\n",
  'packages/env/package.json': packageJson(['base'], NODE_EXPORT),
  'packages/env/README.md': '# env\n',
  'packages/env/tsconfig.json': '{}',
  'packages/env/src/mod.ts': "export { one } from '@apogee/base'\n",
  'packages/env/src/node/mod.ts': 'export const now = (): number => Date.now()\n',
  'packages/store/package.json': packageJson(['base', 'env']),
  'packages/store/README.md': '# store\n',
  'packages/store/tsconfig.json': '{}',
  'packages/store/src/mod.ts': "export { one } from '@apogee/base'\n",
}

/** Returns the findings in the clean checkout with these files added or replaced, each as `rule path:line`. */
function said(files: Files, longFiles: Files = {}): string[] {
  return runRules(checkoutOf({ ...CLEAN, ...files }), longFiles).map(
    ({ rule, path, line, note }) => `${rule} ${path}:${line}${note === true ? ' (note)' : ''}`,
  )
}

/** Returns the findings in the clean checkout when `text` is the whole of the store package. */
const store = (text: string, more: Files = {}): string[] =>
  said({ 'packages/store/src/mod.ts': text, ...more }).map((line) =>
    line.replace('packages/store/src/', ''),
  )

const repeat = (line: string, count: number): string => `${line}\n`.repeat(count)

test('clean code passes', () => {
  deepEqual(said({}), [])
})

test('a package imports only what the layer table allows', () => {
  deepEqual(said({ 'packages/base/src/one.ts': "export { one } from '@apogee/store'\n" }), [
    'import-cycle packages/base/src/mod.ts:0',
    'layer packages/base/src/one.ts:1',
  ])
  deepEqual(said({ 'packages/base/src/one.ts': "export type { one } from '@apogee/store'\n" }), [
    'layer packages/base/src/one.ts:1',
  ])
  const unknown = { 'packages/extra/package.json': packageJson([]) }
  equal(said(unknown).includes('layer packages/extra/package.json:0'), true)
})

test('real disk and network reach only apogee and tests', () => {
  const user = "export { now } from '@apogee/env/node'\n"
  deepEqual(store(user), ['layer mod.ts:1'])
  deepEqual(store('export {}\n', { 'packages/store/src/a.test.ts': user }), [])
})

test('a module that a package offers to tests may do the same as tests, until production imports it', () => {
  const files = {
    'packages/base/package.json': packageJson([], { './testing': './src/testing/mod.ts' }),
    'packages/base/src/testing/mod.ts': 'export const now = Date.now()\n',
  }
  const user = "export { now } from '@apogee/base/testing'\n"
  deepEqual(store('export {}\n', { ...files, 'packages/store/src/a.test.ts': user }), [])
  deepEqual(store(user, files), ['outside-world packages/base/src/testing/mod.ts:1'])
})

test('a package is entered through its declared exports', () => {
  deepEqual(store("export { one } from '@apogee/base/src/one.ts'\n"), ['package-edge mod.ts:1'])
  deepEqual(store("export { one } from '../../base/src/one.ts'\n"), ['package-edge mod.ts:1'])
  deepEqual(store("import type { one } from '@apogee/store'\n"), ['package-edge mod.ts:1'])
  deepEqual(said({ 'e2e/a.ts': "import '../packages/base/src/one.ts'\n" }), [
    'package-edge e2e/a.ts:1',
  ])
  deepEqual(said({ 'e2e/a.ts': "import { one } from '@apogee/base'\nexport { one }\n" }), [])
})

test('only the listed files of the broker may inspect the topology', () => {
  const checks = [
    'void deps.ha.raft',
    'void store.options.replica',
    'void config.values.brokerId',
    'const { brokerRole, other } = values',
  ]
  const others = ['void role.isMaster // brokerRole', "void settings.get('brokerRole')"]
  const text = `${[...checks, ...others].join('\n')}\n`
  const files = ['send/a.ts', 'replication/a.ts', 'admin/ha-status.ts']
  const findings = said({
    'packages/broker/package.json': packageJson([]),
    'packages/broker/src/mod.ts': files.map((file) => `import './${file}'\n`).join(''),
    'packages/broker/src/send/a.test.ts': text,
    ...Object.fromEntries(files.map((file) => [`packages/broker/src/${file}`, text])),
  })
  deepEqual(
    findings.filter((line) => line.startsWith('broker-topology')),
    checks.map((_, index) => `broker-topology packages/broker/src/send/a.ts:${index + 1}`),
  )
})

test('a room of the broker imports only lower rooms; wiring and tests import all', () => {
  const broker = (files: Files): string[] =>
    said({
      'packages/broker/package.json': packageJson([]),
      'packages/broker/README.md': '# broker\n',
      'packages/broker/tsconfig.json': '{}',
      'packages/broker/src/mod.ts': "export { a } from './send/a.ts'\n",
      'packages/broker/src/send/a.ts': "export { b as a } from '../topic/b.ts'\n",
      'packages/broker/src/topic/b.ts': 'export const b = 1\n',
      ...files,
    })
      .filter((line) => line.startsWith('broker-room'))
      .map((line) => line.replace('packages/broker/src/', ''))
  deepEqual(broker({}), [])
  const upward = "import type { a } from '../send/a.ts'\nexport const b = 1 as typeof a\n"
  deepEqual(broker({ 'packages/broker/src/topic/b.ts': upward }), ['broker-room topic/b.ts:1'])
  const wired = "import type { c } from '../c.ts'\nexport const b = 1 as typeof c\n"
  const wiring = { 'packages/broker/src/c.ts': 'export const c = 1\n' }
  const toWiring = broker({ ...wiring, 'packages/broker/src/topic/b.ts': wired })
  deepEqual(toWiring, ['broker-room topic/b.ts:1'])
  deepEqual(broker({ 'packages/broker/src/topic/b.test.ts': upward }), [])
  const cellar = { 'packages/broker/src/cellar/a.ts': 'export const a = 1\n' }
  const mod = { 'packages/broker/src/mod.ts': "export { a } from './cellar/a.ts'\n" }
  equal(broker({ ...cellar, ...mod }).includes('broker-room cellar/a.ts:0'), true)
})

test('a package names its dependencies', () => {
  deepEqual(said({ 'packages/store/package.json': packageJson([]) }), [
    'dependency packages/store/src/mod.ts:1',
  ])
})

test('files that import one another in a circle are found', () => {
  const circle = store("export { a } from './a.ts'\n", {
    'packages/store/src/a.ts': "import { b } from './b.ts'\nexport const a = 1\n",
    'packages/store/src/b.ts': "import { a } from './a.ts'\nexport const b = a\n",
  })
  deepEqual(circle, ['import-cycle a.ts:0'])
})

test('a circle that only types close is found too', () => {
  const circle = said({
    'packages/base/src/one.ts': "import type { B } from './b.ts'\nexport const one: B = 1\n",
    'packages/base/src/b.ts': "import { one } from './one.ts'\nexport type B = typeof one\n",
  })
  deepEqual(circle, ['import-cycle packages/base/src/one.ts:0'])
})

test('folders of a package that import each other are found, but tests may import every folder', () => {
  const folders = (files: Files): string[] => {
    const paths = Object.entries(files).map(([path, text]) => [`packages/store/src/${path}`, text])
    return store("export { a } from './low/a.ts'\nexport { b } from './high/b.ts'\n", {
      'packages/store/src/low/a.ts': 'export const a = 1\n',
      'packages/store/src/high/b.ts': "export { a as b } from '../low/a.ts'\n",
      ...Object.fromEntries(paths),
    })
  }
  deepEqual(folders({}), [])
  const upward = "import type { c } from '../high/c.ts'\nexport const a = 1 as typeof c\n"
  const other = { 'high/c.ts': 'export const c = 1\n' }
  // No two files import each other here.
  deepEqual(folders({ ...other, 'low/a.ts': upward }), ['folder-cycle low:0'])
  deepEqual(folders({ ...other, 'low/a.test.ts': upward }), ['dead-file high/c.ts:0 (note)'])
  const longer = {
    'low/a.ts': "export { c as a } from '../middle/c.ts'\n",
    'middle/c.ts': "export { d as c } from '../high/d.ts'\n",
    'high/d.ts': 'export const d = 1\n',
  }
  deepEqual(folders(longer), ['folder-cycle low:0'])
})

test('a file that nothing reaches is found; workers count as reached', () => {
  const file = { 'packages/store/src/lonely.ts': 'export const lonely = 1\n' }
  deepEqual(store('export {}\n', file), ['dead-file lonely.ts:0'])
  deepEqual(store("export const worker = new URL('./lonely.ts', import.meta.url)\n", file), [])
  const tested = { 'packages/store/src/a.test.ts': "import './lonely.ts'\n" }
  deepEqual(store('export {}\n', { ...file, ...tested }), ['dead-file lonely.ts:0 (note)'])
})

test('pure code imports nothing of Node but zlib and hashes', () => {
  const base = (text: string): string[] => said({ 'packages/base/src/one.ts': text })
  deepEqual(base("export { join as one } from 'node:path'\n"), [
    'pure-import packages/base/src/one.ts:1',
  ])
  deepEqual(base("import { createHash } from 'node:crypto'\nexport const one = createHash\n"), [])
  for (const names of ['* as one', '{ createHash, randomBytes as one }', '{ createHmac as one }']) {
    const text = `import ${names} from 'node:crypto'\nexport { one }\n`
    deepEqual(base(text), ['pure-import packages/base/src/one.ts:1'], names)
  }
  const core = { 'packages/store/src/core/a.ts': "export { join } from 'node:path'\n" }
  deepEqual(store("export { join } from './core/a.ts'\n", core), ['pure-import core/a.ts:1'])
  deepEqual(store("export { join } from 'node:path'\n"), [])
})

test('packages below apogee take no disk, network, chance or dependency', () => {
  for (const name of ['node:fs', 'node:net', 'node:timers', 'node:worker_threads', 'pino']) {
    deepEqual(store(`import '${name}'\n`), ['pure-import mod.ts:1'], name)
    deepEqual(store('export {}\n', { 'packages/store/src/a.test.ts': `import '${name}'\n` }), [])
  }
  deepEqual(store("export { createHash } from 'node:crypto'\n"), [])
  deepEqual(store("export { randomBytes } from 'node:crypto'\n"), ['pure-import mod.ts:1'])
})

test('packages below apogee read no clock, chance, process or console', () => {
  const worldly = [
    'Date.now()',
    'new Date()',
    'Date()',
    'Math.random()',
    'performance.now()',
    'process.pid',
    'console.log(1)',
    'setTimeout(() => {}, 1)',
    'setInterval(() => {}, 1)',
    'setImmediate(() => {})',
    'globalThis.process',
    'crypto.randomUUID()',
    '{ ...process.env }',
  ]
  for (const text of worldly) {
    deepEqual(store(`export const a = ${text}\n`), ['outside-world mod.ts:1'], text)
    const adapter = { 'packages/env/src/node/mod.ts': `export const now = ${text}\n` }
    deepEqual(said(adapter), [], text)
  }
})

test('names that only look like the outside world pass', () => {
  const innocent = [
    'export const a = new Date(0).getTime()',
    'export const a = Date.UTC(2020, 0)',
    'export const a = Math.floor(1.5)',
    'export const a = (process: number): number => process',
    'export const a = { process: 1 }.process',
    "export const a = 'process.exit' // console.log",
    'export interface Clock { setTimeout(performance: number): void }',
    'export type A = typeof process',
  ]
  for (const text of innocent) deepEqual(store(`${text}\n`), [], text)
})

test('long files are listed, longer ones fail', () => {
  deepEqual(store(repeat('', 400)), [])
  deepEqual(store(repeat('', 401)), ['file-length mod.ts:0 (note)'])
  deepEqual(store(repeat('', 600)), ['file-length mod.ts:0 (note)'])
  deepEqual(store(repeat('', 601)), ['file-length mod.ts:0'])
})

test('an exception to the line limit must have a reason and be needed', () => {
  const path = 'packages/store/src/mod.ts'
  const long = { [path]: repeat('', 601) }
  deepEqual(said(long, { [path]: 'one idea' }), [`long-file ${path}:0 (note)`])
  deepEqual(said(long, { [path]: ' ' }), [`long-file ${path}:0`])
  deepEqual(said({ [path]: repeat('', 600) }, { [path]: 'one idea' }), [`long-file ${path}:0`])
  deepEqual(said(long, { 'deleted.ts': 'one idea' }), [
    'long-file deleted.ts:0',
    `file-length ${path}:0`,
  ])
})

test('long functions are listed, longer ones fail, whatever their spelling', () => {
  const spellings = [
    (body: string) => `export function f(): void {\n${body}}\n`,
    (body: string) => `export const f = (): void => {\n${body}}\n`,
    (body: string) => `export const f = function (): void {\n${body}}\n`,
    (body: string) => `export class A { f(): void {\n${body}} }\n`,
    (body: string) => `export class A { constructor() {\n${body}} }\n`,
    (body: string) => `export class A { get f(): string {\n${body} return '}' } }\n`,
  ]
  for (const spelling of spellings) {
    deepEqual(store(spelling(repeat("'{'", 50))), [])
    deepEqual(store(spelling(repeat("'{'", 51))), ['function-length mod.ts:1 (note)'])
    deepEqual(store(spelling(repeat("'{'", 71))), ['function-length mod.ts:1'])
  }
})

test('comments are at most 124 columns wide', () => {
  deepEqual(store(`// ${'x'.repeat(121)}\nexport {}\n`), [])
  deepEqual(store(`// ${'x'.repeat(122)}\nexport {}\n`), ['comment-width mod.ts:1'])
  deepEqual(store(`/** ${'x'.repeat(122)} */\nexport {}\n`), ['comment-width mod.ts:1'])
  deepEqual(store(`export const a = 1 // ${'x'.repeat(122)}\n`), ['comment-width mod.ts:1'])
  deepEqual(store(`export const a = '${'x'.repeat(200)}'\n`), [])
})

test('a comment names its subject', () => {
  for (const word of [
    'What',
    'Whatever',
    'Which',
    'Who',
    'Whoever',
    'Whose',
    'Where',
    'Since when',
  ]) {
    const said = ['comment-subject mod.ts:1']
    deepEqual(store(`// ${word} a caller needs.\nexport {}\n`), said, word)
    deepEqual(store(`/** ${word} a caller needs. */\nexport {}\n`), said, word)
    deepEqual(store(`/* ${word} a caller needs. */\nexport {}\n`), said, word)
    deepEqual(store(`export const a = 1 // ${word} a caller needs\n`), said, word)
    deepEqual(store(`/**\n * ${word} a caller\n * needs.\n */\nexport {}\n`), [
      'comment-subject mod.ts:2',
    ])
  }
  const [finding] = runRules(checkoutOf({ ...CLEAN, 'e2e/a.ts': '// Who waits.\nexport {}\n' }))
  equal(
    formatFinding(finding!),
    'e2e/a.ts:1  comment-subject: a comment begins with Who: name its subject, as in "The parts that …" or "Returns …"',
  )
})

test('the title of a test names its subject', () => {
  const findings = (text: string): string[] =>
    store('export {}\n', { 'packages/store/src/a.test.ts': text })
  const titles = [
    "'who waits is told'",
    "'Whatever happens'",
    `\`what \${a} wrote\``,
    `\`\${a}: who waits\``,
  ]
  for (const title of titles) {
    for (const name of ['test', 'describe', 't.test', 'test.skip']) {
      const call = `${name}(${title}, () => {})`
      deepEqual(findings(`\n${call}\n`), ['comment-subject a.test.ts:2'], call)
    }
  }
  for (const text of [
    "test('a caller who waits', run)",
    "/a/.test('who waits')",
    'test(name, run)',
  ]) {
    deepEqual(findings(`${text}\n`), [], text)
  }
})

test('only the first line of a comment must begin with a subject', () => {
  const innocent = [
    '// The numbers of a topic.\n// What they count is in the README.',
    '/**\n * The numbers of a topic.\n *\n * Which of them are kept depends on the topic.\n */',
    '// Whether a caller waits.',
    "export const a = '// What'",
    "export const a = 'http://host/ What a host'",
  ]
  for (const text of innocent) deepEqual(store(`${text}\nexport {}\n`), [], text)
  // The pages of docs/guide quote such a program with its comments.
  deepEqual(said({ 'examples/a.js': '// What a user sees.\n' }), [])
})

test('files and folders are kebab-case', () => {
  for (const name of ['Lonely.ts', 'two_words.ts', 'camelCase.ts', 'deepFolder/a.ts']) {
    const file = { [`packages/store/src/${name}`]: 'export {}\n' }
    deepEqual(store(`import './${name}'\n`, file), [`file-name ${name}:0`])
  }
})

test('nothing is exported by default, but configuration', () => {
  deepEqual(store('export default 1\n'), ['default-export mod.ts:1'])
  deepEqual(store('export default function f(): void {}\n'), ['default-export mod.ts:1'])
  const config = { 'packages/store/src/a.config.ts': 'export default {}\n' }
  deepEqual(store("export {}\nimport './a.config.ts'\n", config), [])
  deepEqual(store('switch (1 as number) {\n  default:\n}\nexport {}\n'), [])
})

test('private members are marked by the keyword, not by a #', () => {
  deepEqual(store(`export class A { private value = 1; b = this.value }\n`), [])
  deepEqual(store(`export class A { #value = 1; b = this.#value }\n`), ['private-member mod.ts:1'])
  deepEqual(store(`export class A {\n  static #make(): void {}\n  b = A.#make\n}\n`), [
    'private-member mod.ts:2',
  ])
})

test('tests and assertions are imported in one way', () => {
  const tool = (text: string): string[] => said({ 'e2e/a.test.ts': `${text}\n` })
  deepEqual(tool("import { equal as same } from 'node:assert/strict'\nsame(1, 1)"), [])
  deepEqual(tool("import { after, describe, test } from 'node:test'"), [])
  const others = [
    "import assert from 'node:assert/strict'",
    "import * as assert from 'node:assert/strict'",
    "import { equal } from 'node:assert'",
    "import { equal } from 'assert/strict'",
    "import test from 'node:test'",
    "import { describe, it } from 'node:test'",
    "import { suite, test } from 'node:test'",
  ]
  for (const text of others) deepEqual(tool(text), ['test-import e2e/a.test.ts:1'], text)
})

test('nothing is left unfinished', () => {
  for (const word of [
    ['TO', 'DO'],
    ['FIX', 'ME'],
  ].map((halves) => halves.join(''))) {
    deepEqual(store(`// ${word}: later\nexport {}\n`), ['unfinished mod.ts:1'])
    deepEqual(said({ 'docs/a.md': `${word}\n` }), ['unfinished docs/a.md:1'])
  }
})

test('no test keeps the others from running', () => {
  const one = (text: string): string[] =>
    store('export {}\n', { 'packages/store/src/a.test.ts': text })
  deepEqual(one("import { test } from 'node:test'\ntest.only('a', () => {})\n"), [
    'only-test a.test.ts:2',
  ])
  deepEqual(one("import { test } from 'node:test'\ntest('a', { only: true }, () => {})\n"), [
    'only-test a.test.ts:2',
  ])
})

test('no debugging is left behind', () => {
  deepEqual(store('debugger\nexport {}\n'), ['debug mod.ts:1'])
  const inTest = { 'packages/store/src/a.test.ts': 'console.log(1)\n' }
  deepEqual(store('export {}\n', inTest), ['debug a.test.ts:1'])
})

test('no path of one machine is named', () => {
  const folders = [
    ['wo', 'rk'],
    ['ro', 'ot'],
    ['ho', 'me/ann'],
  ].map((halves) => halves.join(''))
  for (const folder of folders) {
    deepEqual(store(`export const a = '/${folder}/x'\n`), ['machine-path mod.ts:1'])
  }
  const innocent = "export const a = ['/home/user/store', 'net/work/x', '/homework/']\n"
  deepEqual(store(innocent), [])
})

test('each package has a README and its own tsconfig', () => {
  const { 'packages/store/README.md': _, ...rest } = CLEAN
  const missing = runRules(checkoutOf(rest)).map(formatFinding)
  deepEqual(missing, ['packages/store/README.md  package-shape: is missing'])
})

import { deepEqual, equal, match, ok, throws } from 'node:assert/strict'
import { readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { type Client, type Program, readPage } from './snippets/extract.ts'
import { mutantsOf } from './snippets/mutants.ts'
import { type Reader, runStep } from './snippets/page.ts'
import { programFolder, typeErrors } from './snippets/place.ts'

const root = join(import.meta.dirname, '..')
const LIMIT_MS = 20_000

const PAGE = `# Title

\`\`\`js
import { connect } from 'node:net'

const socket = connect(1)
socket.on('error', () => {
  console.log('no answer') // → no answer
})
\`\`\`

\`\`\`sh
npx apogee topic create orders   # creates it
npx apogee tail orders \\
  --from first   # → one … two
\`\`\`

\`\`\`text
ready
\`\`\`

<!-- file: shop.js -->

\`\`\`js
part of a file
\`\`\`
`

function reader(t: TestContext, limitMs = LIMIT_MS): Reader {
  const folder = programFolder(root)
  t.after(() => rmSync(folder, { recursive: true, force: true }))
  const apogee = join(root, 'packages', 'apogee', 'bin', 'apogee.js')
  return { node: process.execPath, apogee, folder, nameserver: '127.0.0.1:1', env: {}, limitMs }
}

function program(code: string): Program {
  return { kind: 'program', page: 'page.md', line: 1, extension: 'mjs', code }
}

test('a page is the programs and commands that readers see, in their order', () => {
  const [first, second, ...others] = readPage('page.md', PAGE)
  deepEqual(others, [])
  equal(first?.kind === 'program' && `${first.line} ${first.extension}`, '4 mjs')
  deepEqual(second?.kind === 'commands' && second.commands, [
    { text: 'npx apogee topic create orders', prints: [] },
    { text: 'npx apogee tail orders    --from first', prints: ['one', 'two'] },
  ])
})

test('each client gets its own programs and the shared commands, without Java fragments', () => {
  const java = '```java\nclass A { static void main() {} }\n```\n```java\nsend();\n```\n'
  const kindsFor = (client: Client): string[] => {
    const steps = readPage('page.md', java + PAGE, client)
    return steps.map((step) => (step.kind === 'program' ? step.extension : step.kind))
  }
  deepEqual(kindsFor('Java'), ['java', 'commands'])
  deepEqual(kindsFor('Node.js'), ['mjs', 'commands'])
})

test('the README is accepted with its generated table', () => {
  const text = readFileSync(new URL('../README.md', import.meta.url), 'utf8')
  equal(
    readPage('README.md', text).some(({ kind }) => kind === 'program'),
    true,
  )
})

test('a block that nobody runs, and what readers do not see, are refused', () => {
  const refused: [string, RegExp][] = [
    ['<!-- const mq = 1 -->', /readers do not see comments/],
    ['```\n1\n```\n', /a block of ""/],
    ['```java\n1\n```\n```jsx\n1\n```\n', /4: a block of "jsx"|a block of "jsx"/],
    ['```js\n1\n', /has no end/],
  ]
  for (const [text, wanted] of refused) throws(() => readPage('p.md', text), wanted)
})

test('the compiler sees a line of a program that was taken out', (t) => {
  const { folder } = reader(t)
  const step = program(
    `import { hostname } from 'node:os'\n\nconst name = hostname()\nname.trim()\n`,
  )
  const mutants = mutantsOf(step)
  const file = (name: string | number): string => join(folder, `${name}.mjs`)
  writeFileSync(file('whole'), step.code)
  for (const [index, { code }] of mutants.entries()) writeFileSync(file(index), code)
  const errors = typeErrors(root, folder, [file('whole'), ...mutants.map((_, i) => file(i))])
  ok(!errors.has(file('whole')))
  match(errors.get(file(0)) ?? '', /0\.mjs\(1,14\): error TS2304/)
  deepEqual(
    mutants.filter((_, index) => !errors.has(file(index))).map(({ without }) => without),
    ['name.trim()'],
  )
})

test('an await before a value is taken out too', () => {
  const mutants = mutantsOf(program('const [a] = await all()\nuse(a)\n'))
  deepEqual(
    mutants.map(({ code }) => code),
    ['use(a)\n', 'const [a] = all()\nuse(a)\n', 'const [a] = await all()\n'],
  )
})

test('a program must end by itself, print what it says, and be silent otherwise', async (t) => {
  const run = (code: string, limitMs?: number) => runStep(reader(t, limitMs), program(code))
  equal(await run(`console.log('one'); console.log('two')\n// → one\n// → t…o\n`), null)
  match((await run(`console.log('two'); console.log('one')\n// → one\n// → two\n`)) ?? '', /"two"/)
  match((await run(`throw new Error('broken')\n`)) ?? '', /ended with 1[\s\S]*broken/)
  match((await run(`console.error('hm')\n`)) ?? '', /wrote to stderr/)
  equal(await run(`console.error('hm') // → hm\n`), null)
  match((await run('setInterval(() => {}, 1000)\n', 1000)) ?? '', /did not end in time/)
})

test('a program with a consumer lives until it is ended, if nobody closes the consumer', async (t) => {
  const run = (code: string) => runStep(reader(t), program(code))
  const consumer = `const consumer = { run() { console.log('got') }, async close() {} }\n`
  const alive = 'setInterval(() => {}, 1000)\n'
  equal(await run(`${consumer}${alive}consumer.run() // → got\n`), null)
  match(
    (await run(`${consumer}consumer.run()\n// → got\n// → more\n`)) ?? '',
    /did not print|by itself/,
  )
  equal(await run(`${consumer}consumer.run() // → got\nawait consumer.close()\n`), null)
  const ends = `process.once('SIGTERM', end)\n`
  const end = `function end() {\n  console.log('end') // → end\n  process.exit()\n}\n`
  equal(await run(`${consumer}${alive}${ends}consumer.run() // → got\n${end}`), null)
})

test('commands are run; of servers, and with files of the reader, the options are looked up', async (t) => {
  const run = (...texts: string[]) => {
    const commands = texts.map((text) => ({ text, prints: [] }))
    return runStep(reader(t), { kind: 'commands', page: 'page.md', line: 1, commands })
  }
  equal(await run('npx apogee start --store x', 'npm test', 'npm run check:types'), null)
  match((await run('npx apogee start --shop x')) ?? '', /start has no option --shop/)
  match((await run('npx apogee strat --store x')) ?? '', /strat/)
  match((await run('npx apogee topic list')) ?? '', /ended with 4/)
  match((await run('npm run none')) ?? '', /no script none/)
})

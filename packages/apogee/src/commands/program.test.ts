import { deepEqual, equal, match, ok } from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { adminCommands, unsupportedCommands } from '@apogee/admin'
import { NOUNS } from '../cli/nouns.ts'
import type { Session } from '../cli/session.ts'
import { allCommands } from '../testing/all-commands.ts'
import { runCli } from '../testing/run-cli.ts'
import { FORMAT_HELP } from './message/message-options.ts'
import { TEMPLATE_FIELDS } from './message/template.ts'
import { createProgram } from './program.ts'

test('every help fits 80 columns, ends with 0, and has an example that begins with its words', async () => {
  const commands = [[], ...(await allCommands()).map(({ words }) => words)]
  ok(commands.length > 140, `${commands.length} commands`)
  const tooWide: string[] = []
  for (const words of commands) {
    const { code, out } = await runCli([...words, '--help'])
    const name = words.join(' ')
    equal(code, 0, name)
    match(out, /\nExamples?:\n {2}\S/, name)
    const wide = out.split('\n').filter((line) => line.length > 80)
    if (wide.length > 0) tooWide.push(`${name}: ${wide.join(' | ')}`)
  }
  deepEqual(tooWide, [])
})

test('help uses the width of the terminal', async () => {
  const widest = async (columns: number): Promise<number> => {
    const { out } = await runCli(['send', '--help'], { isTerminal: true, columns })
    const options = out.slice(0, out.indexOf('Examples:')).split('\n')
    return Math.max(...options.map((line) => line.length))
  }
  ok((await widest(60)) <= 60)
  const wide = await widest(120)
  ok(wide > 80 && wide <= 120, `${wide}`)
})

test('`help WORD` is the same as `WORD --help`', async () => {
  for (const word of ['topic', 'admin', 'broker', 'tail']) {
    const { code, out } = await runCli(['help', word])
    equal(code, 0)
    equal(out, (await runCli([word, '--help'])).out)
  }
})

test('the nouns that are known without loading the administration are those that it has', () => {
  const nouns = new Set(adminCommands.flatMap(({ path }) => (path === null ? [] : [path[0]])))
  deepEqual(Object.keys(NOUNS).sort(), [...nouns].sort())
})

test('a command that is mounted takes all its flags: none is taken twice', async () => {
  const session = { io: { environment: {} } } as unknown as Session
  const admin = (await createProgram(['admin'], session)).commands.find(
    (one) => one.name() === 'admin',
  )!
  for (const command of adminCommands) {
    if (command.name === null) continue
    const mounted = admin.commands.find((one) => one.name() === command.name)
    const flags = mounted!.options
      .flatMap(({ short, long }) => [short, long])
      .filter((flag) => flag !== undefined)
    equal(new Set(flags).size, flags.length, command.name)
    for (const option of command.options) {
      ok(
        mounted!.options.some((one) => one.flags === option.flags),
        `${command.name} ${option.flags}`,
      )
    }
  }
})

test('words that do not fit end with 2 and one line that says what was meant', async () => {
  const cases: [words: string[], message: RegExp, hint: RegExp][] = [
    [['tial'], /unknown command 'tial' \(Did you mean tail\?\)/, /apogee --help/],
    [
      ['-n', 'a:1', 'topic', 'list'],
      /unknown option '-n'/,
      /put options after the command, as in "topic list -n HOST:9876"$/,
    ],
    [['help', 'tial'], /unknown command 'tial' \(Did you mean tail\?\)/, /apogee --help/],
    [['topic', 'lsit'], /Did you mean list\?/, /apogee topic --help/],
    [['tail', 'orders', '--form', 'first'], /Did you mean --from\?/, /apogee tail --help/],
    [['tail', 'orders', '--from', 'middle'], /--from: "middle" must be one of/, /./],
    [
      ['tail', 'orders', '--format', '{{bdy}}'],
      /unknown field \{\{bdy\}\}/,
      /did you mean \{\{body\}\}/,
    ],
    [['tail', 'orders', '--max', '0'], /must be an integer/, /apogee tail --help/],
    [['tail', 'orders', '--tag', 'a', '--sql', 'b'], /cannot be used with/, /./],
    [['send'], /missing required argument 'topic'/, /apogee send --help/],
    [['send', 'orders', 'x', '--delay-level', '19'], /must be an integer \(1 to 18\)/, /./],
    [['send', 'orders', 'x', '--delay', '900d'], /"900d" is longer than 366 days/, /./],
    [['consume', 'orders'], /required option '--group <name>'/, /apogee consume --help/],
    [
      ['consume', 'orders', '--group', 'g', '--from', '-10'],
      /must be first, last or a time/,
      /tail/,
    ],
    [['topic', 'list', '-o', 'xml'], /Allowed choices are table, wide, json, yaml, name/, /./],
    [['topic', 'list', '--watch', '1ms'], /--watch must be at least 200 ms/, /./],
    [['topic', 'create', 'orders', '-r', 'many'], /many is not a valid integer/, /./],
    [['completion', 'tcsh'], /Allowed choices are bash, zsh, fish/, /./],
    [['context', 'add', '--x'], /missing|required|unknown/, /apogee context add --help/],
  ]
  for (const [words, message, hint] of cases) {
    const { code, err, out } = await runCli(words)
    const name = words.join(' ')
    equal(code, 2, `${name}: ${err}`)
    equal(out, '', name)
    const [first, second] = err.split('\n')
    match(first!, /^apogee: .* \[[A-Z_]+\]$/, name)
    match(first!, message, name)
    if (second !== '') match(second!, hint, name)
  }
})

test('without a command, help is what was wrong', async () => {
  for (const words of [[], ['topic'], ['admin'], ['context'], ['bench']]) {
    const { code, err } = await runCli(words)
    equal(code, 2, words.join(' '))
    match(err, /^Usage: apogee/)
  }
})

test('with -o json an error is one object on standard error', async () => {
  const usage = await runCli(['topic', 'list', '-o', 'json', '--nmae', 'x'])
  equal(usage.code, 2)
  const { error } = JSON.parse(usage.err) as { error: Record<string, string> }
  equal(error['code'], 'CLI_USAGE')
  match(error['message']!, /unknown option '--nmae'/)
  const away = await runCli([
    'topic',
    'list',
    '--output=json',
    '-n',
    '127.0.0.1:1',
    '--timeout',
    '1s',
  ])
  equal(away.code, 4)
  const report = (JSON.parse(away.err) as { error: Record<string, unknown> }).error
  equal(report['code'], 'ADMIN_NAMESRV_UNREACHABLE')
  equal(report['retriable'], true)
  equal(report['stack'], undefined)
})

test('--verbose shows the stack', async () => {
  const words = ['topic', 'list', '-n', '127.0.0.1:1', '--timeout', '1s']
  equal((await runCli(words)).err.includes('\n    at '), false)
  match((await runCli([...words, '--verbose'])).err, /\n {4}at /)
})

test('nobody there ends with 4, in every command that needs somebody', async () => {
  const commands = [
    ['topic', 'list'],
    ['admin', 'clusterList'],
    ['tail', 'orders'],
    ['send', 'orders', 'x', '--timeout', '1s'],
    ['consume', 'orders', '--group', 'g'],
    ['bench', 'produce', '--timeout', '1s'],
  ]
  for (const words of commands) {
    const { code, err } = await runCli([...words, '-n', '127.0.0.1:1'])
    equal(code, 4, `${words.join(' ')}: ${err}`)
    match(err, /^apogee: .* \[[A-Z_]+UNREACHABLE\]\n {2}hint: /, words.join(' '))
  }
})

test('every command of mqadmin that there is not says why', async () => {
  for (const { name, reason } of unsupportedCommands) {
    const { code, err } = await runCli(['admin', name, '-n', 'x', '--anything', 'y'])
    equal(code, 1, name)
    const text = err.replaceAll(' -n x`', '`')
    ok(text.includes(`mqadmin's ${name} is not supported: ${reason} [CLI_NOT_SUPPORTED]`), err)
  }
})

test('the version is that of the package', async () => {
  const { code, out } = await runCli(['--version'])
  equal(code, 0)
  match(out, /^\d+\.\d+\.\d+ \((?:[0-9a-f]{8}|unknown)\)\n$/)
  equal((await runCli(['version'])).out, out)
})

test('`apogee status` suggests doctor, and not start', async () => {
  const { code, err } = await runCli(['status'])
  equal(code, 2)
  match(err, /unknown command 'status' \[CLI_USAGE\]\n {2}hint: `apogee doctor`/)
})

test('commands known from other tools suggest their equivalent', async () => {
  const meant = { ui: 'console', dashboard: 'console', stop: 'cluster stop', publish: 'send' }
  for (const [word, command] of Object.entries(meant)) {
    const { code, err } = await runCli([word, 'orders'])
    equal(code, 2)
    match(err, new RegExp(`hint: .*apogee ${command}`))
  }
})

const PAGE = readFileSync(new URL('../../../../docs/reference/cli.md', import.meta.url), 'utf8')

test('the page about the command line names no command or option that there is not', async () => {
  const session = { io: { environment: {} } } as unknown as Session
  const calls = [...PAGE.matchAll(/(?:^ {4}|\| |\(|`)apogee ([a-z][^|&`)\n]*)/gm)].map(
    ([, words]) => words!,
  )
  ok(calls.length > 30, `${calls.length} calls`)
  for (const call of calls) {
    const words = call
      .replace(/'[^']*'|"[^"]*"| +#.*| {6}.*/g, ' x')
      .trim()
      .split(/\s+/)
    let command = await createProgram(words, session)
    for (const word of words) {
      const next = command.commands.find((one) => one.name() === word)
      if (next === undefined) {
        ok(command.commands.length === 0 || /^[-&]/.test(word), call)
        break
      }
      command = next
    }
    ok(command.parent !== null, call)
    for (const flag of words.filter((word) => word.startsWith('--') && word.length > 2)) {
      ok(
        command.options.some(({ long }) => long === flag),
        `${call}: ${flag}`,
      )
    }
  }
})

test('every field of a template is in the help and on the page', () => {
  for (const field of Object.keys(TEMPLATE_FIELDS)) {
    ok(FORMAT_HELP.includes(`{{${field}}}`), field)
    ok(PAGE.includes(`\`${field}\``), field)
  }
})

test('the commands of mqadmin are found in any case', async () => {
  const { code, out } = await runCli(['admin', 'updatetopic', '--help'])
  equal(code, 0)
  match(out, /apogee admin updateTopic/)
})

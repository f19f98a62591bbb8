// Runs the steps of a page as its reader would: one after the other, in one folder, against a newly started cluster.
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { type Command, type Program, printsOf, type Step } from './extract.ts'
import { problemOf, type RunOptions, runProgram } from './run.ts'

/** The address of the NameServer on pages. It is replaced by that of the test cluster. */
const SHOWN_NAMESERVER = /127\.0\.0\.1:9876/g
/**
 * Commands that are not run, because they start servers or need the reader's own broker.conf. Only their options are
 * checked.
 */
const NOT_RUN = /^(?:npx )?apogee (?:start|namesrv|broker -|cluster start|bench)\b| broker\.conf\b/
const CONSUMES = /\.run(?:Batch|Ordered)?\(|\.registerMessageListener\(/
const CLOSES = /^await \w+\.close\(\)/m
const ON_SIGNAL = /^process\.(?:once|on)\('(SIG\w+)'/m

export interface Reader {
  /** Path of the Node executable that runs everything. */
  readonly node: string
  /** Options of the `java` command, including the class path. */
  readonly javaOptions?: readonly string[]
  /** Path of the program behind the `apogee` command. */
  readonly apogee: string
  /** The folder of the programs. Their imports find `apogee` from there. */
  readonly folder: string
  readonly nameserver: string
  readonly env: Readonly<Record<string, string>>
  readonly limitMs: number
}

let runs = 0

/** Returns the path of the file for the program of a step. */
export function programFile(folder: string, { page, line, extension }: Program): string {
  return join(folder, `${page.replace(/\.md$/, '').replace(/\W+/g, '-')}-${line}.${extension}`)
}

/** Runs a step. Returns null when it works, otherwise a description of the problem. */
export async function runStep(reader: Reader, step: Step): Promise<string | null> {
  if (step.kind === 'program') return await runPageProgram(reader, step, step.code)
  for (const command of step.commands) {
    const problem = await runCommand(reader, command)
    if (problem !== null) return `${command.text}: ${problem}`
  }
  return null
}

/**
 * Runs `code` and checks that it prints what the step shows. `code` can differ from the code of the step: see mutants.ts.
 */
export async function runPageProgram(
  reader: Reader,
  step: Program,
  code: string,
): Promise<string | null> {
  // Several versions of a program can run at once, each against a cluster of its own.
  const file = programFile(join(reader.folder, String(++runs)), step)
  mkdirSync(dirname(file))
  writeFileSync(file, code.replace(SHOWN_NAMESERVER, reader.nameserver))
  const prints = printsOf(step.code)
  const options: RunOptions = { ...placeOf(reader), command: commandOf(reader, file) }
  const handler = ON_SIGNAL.exec(step.code)
  if (handler !== null) {
    // Send the signal after the first printed text, while the program still works. It must finish what it has begun and
    // print the other texts.
    const signal = { name: handler[1] as NodeJS.Signals, after: prints.slice(0, 1) }
    return problemOf(await runProgram({ ...options, signal }), prints)
  }
  // A program whose consumer is never closed runs until it gets a signal. All other programs must end by themselves.
  if (!CONSUMES.test(step.code) || CLOSES.test(step.code)) {
    return problemOf(await runProgram(options), prints)
  }
  if (prints.length === 0) return 'runs on, and does not say what it prints (// → text)'
  const signal = { name: 'SIGINT', after: prints } as const
  const result = await runProgram({ ...options, signal })
  if (result.code === 0) return 'ended by itself, although its consumer runs'
  return problemOf(result, prints, { endedBy: 'SIGINT' })
}

function commandOf({ node, javaOptions = [] }: Reader, file: string): RunOptions['command'] {
  if (!file.endsWith('.java')) return [node, file]
  // With -Xrs, SIGINT terminates the JVM as it does Node.js, instead of causing an exit code.
  return ['java', '-Xrs', ...javaOptions, file]
}

async function runCommand(reader: Reader, { text, prints }: Command): Promise<string | null> {
  if (/^npm (?:run |start|test)/.test(text)) return scriptProblem(text)
  if (!/\bapogee\b/.test(text) || text.includes('npm install')) return null
  if (NOT_RUN.test(text)) return await optionProblem(reader, text)
  const result = await runProgram({
    ...placeOf(reader),
    command: shellCommand(reader, text.replace(SHOWN_NAMESERVER, reader.nameserver)),
    // `tail` and `consume` print messages until they are ended.
    ...(prints.length > 0 && / (?:tail|consume) /.test(text)
      ? { signal: { name: 'SIGINT', after: prints } }
      : {}),
  })
  return problemOf(result, prints, { endedBy: 'SIGINT', mayWarn: true })
}

/** Returns a shell command in which `apogee` and `npx apogee` run the reader's program. */
function shellCommand({ node, apogee }: Reader, text: string): [string, ...string[]] {
  return ['sh', '-c', `npx() { "$@"; }\napogee() { "${node}" "${apogee}" "$@"; }\n${text}`]
}

/**
 * Checks a command that starts a server, without running it: the command must exist, and its help must name each option.
 */
async function optionProblem(reader: Reader, text: string): Promise<string | null> {
  const [command = '', ...rest] = text.replace(/^npx /, '').split(/\s+(?=-)/)
  const help = `${command} --help`
  const result = await runProgram({ ...placeOf(reader), command: shellCommand(reader, help) })
  const problem = problemOf(result, [])
  if (problem !== null) return problem
  const options = rest.map((option) => option.split(/[\s=]/)[0]!)
  const unknown = options.find((option) => !new RegExp(`${option}\\b`).test(result.output))
  return unknown === undefined ? null : `${command} has no option ${unknown}`
}

function scriptProblem(text: string): string | null {
  const name = /^npm (?:run )?([\w:]+)/.exec(text)![1]!
  const manifest = readFileSync(join(import.meta.dirname, '../../package.json'), 'utf8')
  const { scripts } = JSON.parse(manifest) as { scripts: Record<string, string> }
  return name in scripts ? null : `package.json has no script ${name}`
}

function placeOf({ folder, env, limitMs, nameserver }: Reader): Omit<RunOptions, 'command'> {
  return { folder, limitMs, env: { ...env, NAMESRV_ADDR: nameserver, APOGEE_YES: '1' } }
}

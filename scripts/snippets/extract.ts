// Reads from a page of the docs what its readers are told to run, in the order of the page:
//
//   ```js      a whole program, as a plain ES module: run unchanged
//   ```ts      a whole program that shows types: compiled, then run
//   ```java    with a `main` method, a whole program for Java or Spring Boot: run in place of the Node.js programs
//   ```go      a whole program: likewise
//   ```sh      commands: `apogee …` is run; for commands that start servers only the options are checked
//
// `// → text` in a program and `# → text` among commands show what is printed. The output must contain these texts in
// this order; `…` stands for anything. Blocks in other languages are not run, and only the languages in OTHERS are
// allowed. A block after `<!-- file: NAME -->` is a part of that file in e2e/recipes and is tested there.

export type Client = 'Java' | 'Spring Boot' | 'Go' | 'Node.js'
export type Step = Program | Commands

export interface Program {
  readonly kind: 'program'
  readonly page: string
  /** Line number of the first line in the block. */
  readonly line: number
  readonly extension: 'mjs' | 'ts' | 'java' | 'go'
  readonly code: string
}

interface Commands {
  readonly kind: 'commands'
  readonly page: string
  readonly line: number
  readonly commands: readonly Command[]
}

export interface Command {
  readonly text: string
  readonly prints: readonly string[]
}

const OTHERS: ReadonlySet<string> = new Set(['text', 'json', 'java', 'ini', 'mermaid'])
/** The markers around a table of `npm run bench:publish`. */
const GENERATED_TABLE = /^<!-- (?:bench:[\w-]+|\/bench) -->$/

/** Returns the steps for a user of one client. Throws when the page has a block or a comment of another kind. */
export function readPage(page: string, text: string, client: Client = 'Node.js'): Step[] {
  return allSteps(page, text).filter((step) => {
    if (step.kind === 'commands') return true
    return client === clientOf(step.extension, step.code)
  })
}

export function clientOf(language: string, code: string): Client {
  if (language === 'java') return code.includes('@SpringBootApplication') ? 'Spring Boot' : 'Java'
  return language === 'go' ? 'Go' : 'Node.js'
}

function allSteps(page: string, text: string): Step[] {
  const lines = text.split('\n')
  const steps: Step[] = []
  let isRecipe = false
  for (let at = 0; at < lines.length; at++) {
    const line = lines[at]!
    const place = `${page}:${at + 1}`
    if (line.startsWith('<!--') && !GENERATED_TABLE.test(line)) {
      isRecipe = /^<!-- file: \S+ -->$/.test(line)
      if (!isRecipe) throw new Error(`${place}: readers do not see comments`)
    }
    if (!line.startsWith('```')) continue
    const end = lines.findIndex((other, index) => index > at && /^```\s*$/.test(other))
    if (end < 0) throw new Error(`${place}: the block has no end`)
    const language = line.slice(3).trim()
    const code = `${lines.slice(at + 1, end).join('\n')}\n`
    if (!isRecipe) steps.push(...stepsOf(language, { page, line: at + 2, code }))
    isRecipe = false
    at = end
  }
  return steps
}

function stepsOf(language: string, block: { page: string; line: number; code: string }): Step[] {
  const { page, line, code } = block
  if (language === 'js') return [{ kind: 'program', extension: 'mjs', ...block }]
  if (language === 'ts' || language === 'go')
    return [{ kind: 'program', extension: language, ...block }]
  if (language === 'java' && code.includes('static void main(')) {
    return [{ kind: 'program', extension: 'java', ...block }]
  }
  if (language === 'sh') return [{ kind: 'commands', page, line, commands: commandsOf(code) }]
  if (OTHERS.has(language)) return []
  throw new Error(`${page}:${line - 1}: a block of "${language}": js, ts and sh are run`)
}

/** Returns the texts that a program must print. */
export function printsOf(code: string): string[] {
  return [...code.matchAll(/\/\/ → (.+)$/gm)].flatMap(([, text]) => partsOf(text!))
}

function partsOf(text: string): string[] {
  return text
    .split('…')
    .map((part) => part.trim())
    .filter((part) => part !== '')
}

/** Returns the commands of an `sh` block, each with the texts that it must print. */
export function commandsOf(code: string): Command[] {
  const commands: { text: string; prints: string[] }[] = []
  for (const line of code.replaceAll('\\\n', ' ').split('\n')) {
    const [, text, , note] = /^(.*?)(^|\s+)# (.*)$/.exec(line) ?? [line, line, '', '']
    if (text!.trim() !== '') commands.push({ text: text!.trim(), prints: [] })
    if (note!.startsWith('→ ')) commands.at(-1)?.prints.push(...partsOf(note!.slice(2)))
  }
  return commands
}

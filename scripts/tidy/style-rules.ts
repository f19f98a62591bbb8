// Rules about the size of files and functions, about names, and about leftovers.
import { type Checkout, isTest, packageOf } from './checkout.ts'
import type { Finding } from './finding.ts'
import type { LongFiles } from './long-files.ts'

const FILE_LINES_ADVISED = 400
const FILE_LINES_MAX = 600
const FUNCTION_LINES_ADVISED = 50
const FUNCTION_LINES_MAX = 70
const COMMENT_COLUMNS_MAX = 124

const SOURCE = /\.(?:tsx?|js|mjs|cjs)$/
const KEBAB_FILE = /^[a-z0-9]+(?:-[a-z0-9]+)*(?:\.(?:test|fixture|config|d))?\.(?:tsx?|js|mjs|cjs)$/
const KEBAB_FOLDER = /^[a-z0-9]+(?:-[a-z0-9]+)*(?:-\d+(?:\.\d+)+)?$/
const COMMENT_LINE = /^\s*(?:\/\/|\/?\*)|\s\/\/\s/
const LINE_COMMENT = /^\s*\/\//
/** The text at the beginning of a comment, in its three forms: `//`, a block of one line, and the first line of a block. */
const COMMENT_START = /(?:^|\s)(?:\/\/|\/\*\*?)(?: (.*))?$/
/** Words that stand in place of a subject: the reader must guess the noun. */
const NO_SUBJECT = /^(?:What|Whatever|Which|Who|Whoever|Whose|Where|Since when)(?=\s)/i
/** Folders whose comments are checked. The pages of docs/guide quote the programs in examples/. */
const COMMENTED_FOLDER = /^(?:packages|sim|e2e|bench|scripts)\//
// The words are built from two halves, so that this file does not violate its own rule.
const UNFINISHED = new RegExp(`\\b(?:${['TO', 'DO'].join('')}|${['FIX', 'ME'].join('')})\\b`)
// Finds paths that exist only on one machine. Home folders of the made-up users `me` and `user` are allowed in examples.
// The home of the user rocketmq and the store of root are paths inside the container image.
const MACHINE_PATH = new RegExp(
  `(?<![\\w.\\]])/(?:${['wo', 'rk'].join('')}|${['ro', 'ot'].join('')}(?!/store\\b)|home/(?!me\\b|user\\b|rocketmq/)\\w+)/`,
)

/** Modules of which only one spelling is used, and the names that a file may not import from it. */
const TEST_MODULES: Readonly<Record<string, readonly string[]>> = {
  'node:test': ['default', '*', 'it', 'suite'],
  'node:assert/strict': ['default', '*', 'strict'],
}

export function checkSizes(checkout: Checkout, longFiles: LongFiles): Finding[] {
  const findings: Finding[] = []
  for (const [path, text] of checkout.texts) {
    if (!SOURCE.test(path) || path in longFiles) continue
    const lines = lineCount(text)
    if (lines > FILE_LINES_ADVISED) {
      const message = `${lines} lines; at most ${FILE_LINES_ADVISED} are advised, ${FILE_LINES_MAX} allowed`
      findings.push({ rule: 'file-length', path, line: 0, message, note: lines <= FILE_LINES_MAX })
    }
  }
  for (const [path, { functions }] of checkout.facts) {
    for (const { name, line, bodyLines } of functions) {
      if (bodyLines <= FUNCTION_LINES_ADVISED) continue
      const message = `${name} has ${bodyLines} lines; at most ${FUNCTION_LINES_ADVISED} are advised, ${FUNCTION_LINES_MAX} allowed`
      const note = bodyLines <= FUNCTION_LINES_MAX
      findings.push({ rule: 'function-length', path, line, message, note })
    }
  }
  return findings
}

/** Checks that each exception to the line limit has a reason and is still needed. */
export function checkLongFiles(checkout: Checkout, longFiles: LongFiles): Finding[] {
  return Object.entries(longFiles).map(([path, reason]) => {
    const finding = { rule: 'long-file', path, line: 0 }
    const lines = lineCount(checkout.texts.get(path) ?? '')
    if (lines <= FILE_LINES_MAX)
      return {
        ...finding,
        message: 'needs no exception: remove it from scripts/tidy/long-files.ts',
      }
    if (reason.trim() === '')
      return { ...finding, message: 'needs a reason in scripts/tidy/long-files.ts' }
    return { ...finding, message: `${lines} lines, because ${reason}`, note: true }
  })
}

function lineCount(text: string): number {
  return text.split('\n').length - 1
}

export function checkNames(checkout: Checkout): Finding[] {
  const findings: Finding[] = []
  for (const path of checkout.texts.keys()) {
    if (!SOURCE.test(path)) continue
    const parts = path.split('/')
    const file = parts.pop() ?? ''
    const folder = parts.find((part) => !part.startsWith('.') && !KEBAB_FOLDER.test(part))
    if (!KEBAB_FILE.test(file) || folder !== undefined) {
      const message = `${folder ?? file} is not kebab-case`
      findings.push({ rule: 'file-name', path, line: 0, message })
    }
  }
  return findings
}

export function checkLines(checkout: Checkout): Finding[] {
  const findings: Finding[] = []
  for (const [path, text] of checkout.texts) {
    text.split('\n').forEach((content, index) => {
      const line = index + 1
      if (SOURCE.test(path) && content.length > COMMENT_COLUMNS_MAX && COMMENT_LINE.test(content)) {
        const message = `${content.length} columns; at most ${COMMENT_COLUMNS_MAX}`
        findings.push({ rule: 'comment-width', path, line, message })
      }
      const unfinished = UNFINISHED.exec(content)?.[0]
      if (unfinished !== undefined) {
        const message = `${unfinished}: finish it, or file an issue`
        findings.push({ rule: 'unfinished', path, line, message })
      }
      const machinePath = MACHINE_PATH.exec(content)?.[0]
      if (machinePath !== undefined) {
        const message = `${machinePath} is a path of one machine`
        findings.push({ rule: 'machine-path', path, line, message })
      }
    })
  }
  return findings
}

/**
 * Checks that comments and titles of tests name their subject. The rule reads only the first line of text in each comment,
 * because later lines can begin with any word of a sentence.
 */
export function checkSubjects(checkout: Checkout): Finding[] {
  const findings: Finding[] = []
  for (const [path, text] of checkout.texts) {
    if (!SOURCE.test(path) || !COMMENTED_FOLDER.test(path)) continue
    const lines = text.split('\n')
    for (const [index, content] of lines.entries()) {
      const begun = COMMENT_START.exec(content)
      if (begun === null) continue
      const isContinued = LINE_COMMENT.test(content) && LINE_COMMENT.test(lines[index - 1] ?? '')
      if (isContinued) continue
      // The text of a block stands on its second line.
      const isBelow = begun[1] === undefined
      const first = isBelow ? (lines[index + 1] ?? '').replace(/^\s*(?:\*|\/\/) /, '') : begun[1]!
      const word = NO_SUBJECT.exec(first)?.[0]
      if (word === undefined) continue
      const message = `a comment begins with ${word}: name its subject, as in "The parts that …" or "Returns …"`
      findings.push({ rule: 'comment-subject', path, line: index + (isBelow ? 2 : 1), message })
    }
  }
  for (const [path, { testTitles }] of checkout.facts) {
    for (const { name, line } of testTitles) {
      // Many titles begin with a value, as in `${protocol}: a slave …`.
      const word = NO_SUBJECT.exec(name.replace(/^[:\s]+/, ''))?.[0]
      if (word === undefined) continue
      const message = `the title of a test begins with ${word}: name its subject, as in "a message that …"`
      findings.push({ rule: 'comment-subject', path, line, message })
    }
  }
  return findings
}

export function checkLeftovers(checkout: Checkout): Finding[] {
  const findings: Finding[] = []
  for (const [path, facts] of checkout.facts) {
    const add = (rule: string, lines: readonly number[], message: string): void => {
      for (const line of lines) findings.push({ rule, path, line, message })
    }
    add('debug', facts.debuggers, 'a debugger statement was left behind')
    if (packageOf(path) !== null && packageOf(path) !== 'apogee' && isTest(path)) {
      const consoles = facts.worldly.filter(({ name }) => name === 'console')
      const lines = consoles.map(({ line }) => line)
      add('debug', lines, 'console output was left behind: use t.diagnostic')
    }
    if (isTest(path)) add('only-test', facts.narrowedTests, 'only: the other tests would not run')
    // Tools load their configuration, and Node a test reporter, only from a default export.
    if (!path.endsWith('.config.ts') && path !== 'scripts/test/quiet-reporter.ts') {
      add('default-export', facts.defaultExports, 'export by name, so that one search finds it')
    }
  }
  return findings
}

/**
 * Checks that the same thing is written in one way everywhere: private members as `private name`, tests as `test()` in
 * `describe()`, and assertions as functions that are imported by name.
 */
export function checkForms(checkout: Checkout): Finding[] {
  const findings: Finding[] = []
  for (const [path, { hashMembers, imports }] of checkout.facts) {
    for (const line of hashMembers) {
      const message = 'a member with a #: write it with the keyword private'
      findings.push({ rule: 'private-member', path, line, message })
    }
    for (const { specifier, names, line } of imports) {
      const message = testImportProblem(specifier, names)
      if (message !== null) findings.push({ rule: 'test-import', path, line, message })
    }
  }
  return findings
}

function testImportProblem(specifier: string, names: readonly string[]): string | null {
  if (/^(?:node:)?assert$|^assert\/strict$/.test(specifier)) return 'import from node:assert/strict'
  const unwanted = TEST_MODULES[specifier]?.find((name) => names.includes(name))
  if (unwanted === undefined) return null
  return specifier === 'node:test'
    ? `${unwanted}: write test() and describe()`
    : 'import the functions by name: { equal }'
}

/** Checks that each package has a README.md and a tsconfig.json. */
export function checkPackageShape(checkout: Checkout): Finding[] {
  const findings: Finding[] = []
  for (const { folder } of checkout.packages.values()) {
    for (const file of ['README.md', 'tsconfig.json']) {
      const path = `${folder}/${file}`
      if (!checkout.texts.has(path)) {
        findings.push({ rule: 'package-shape', path, line: 0, message: 'is missing' })
      }
    }
  }
  return findings
}

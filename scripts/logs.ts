// Writes docs/reference/logs.md from the calls of loggers and from scripts/logs/advice. With --check it only reports
// whether the page is stale. Exits with 1 then, and when a call or an advice breaks the rules.
import { existsSync, globSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { sentenceOf } from '@apogee/client/testing'
import { type LogCall, logCalls } from './logs/calls.ts'
import { joinEvents } from './logs/events.ts'
import { logsPage } from './logs/page.ts'

/** Tests, their support, and the two loggers that only pass on the lines of others. */
const NOT_READ = /\.(?:test|fixture)\.ts$|\/(?:testing|simulator)\/|\/(?:limited|client)-log\.ts$/
const root = join(import.meta.dirname, '..')
const read = (path: string): string => readFileSync(join(root, path), 'utf8')

const paths = globSync('packages/*/src/**/*.ts', { cwd: root }).filter(
  (path) => !NOT_READ.test(path),
)
const calls = logCalls(new Map(paths.sort().map((path) => [path, read(path)])))
const isOfClient = ({ place }: LogCall): boolean => place.startsWith('packages/client/')
const adviceFiles = readdirSync(join(root, 'scripts/logs/advice'))
// The client has its own names for events, and takes its sentences from a table.
const parts = [
  joinEvents(
    calls.filter((call) => !isOfClient(call)),
    await readAdvice(adviceFiles.filter((name) => name !== 'client.ts')),
  ),
  joinEvents(
    calls
      .filter(isOfClient)
      .map((call) => ({ ...call, sentences: [sentenceOf(call.event ?? '')] })),
    await readAdvice(['client.ts']),
  ),
]
const problems = parts.flatMap((part) => part.problems)
const page = logsPage(
  read('scripts/logs/introduction.md'),
  parts.flatMap((part) => part.events),
)

const file = join(root, 'docs/reference/logs.md')
if (!process.argv.includes('--check')) writeFileSync(file, page)
else if (!existsSync(file) || readFileSync(file, 'utf8') !== page) {
  problems.push('docs/reference/logs.md is stale: run npm run generate')
}
for (const problem of problems) console.error(problem)
process.exitCode = problems.length === 0 ? 0 : 1

/** Returns the entries of the tables that these files export. Exported texts are advice that several tables share. */
async function readAdvice(names: readonly string[]): Promise<[string, string][]> {
  const entries: [string, string][] = []
  for (const name of names) {
    const { href } = pathToFileURL(join(root, 'scripts/logs/advice', name))
    const exported = (await import(href)) as Record<string, string | Record<string, string>>
    for (const table of Object.values(exported)) {
      if (typeof table === 'object') entries.push(...Object.entries(table))
    }
  }
  return entries
}

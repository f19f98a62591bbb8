// The command `npm run endurance`.
import { mkdirSync } from 'node:fs'
import { resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { parseDuration } from './duration.ts'
import { heapProblems } from './heap-limit.ts'
import { runEndurance } from './run.ts'

const USAGE = 'Usage: npm run endurance -- DURATION [--heap-snapshots DIR]'

function readArguments(): { durationMs: number; snapshotDir?: string } {
  try {
    const options = { 'heap-snapshots': { type: 'string' } } as const
    const { positionals, values } = parseArgs({ options, allowPositionals: true })
    if (positionals.length !== 1) throw new Error('expected one duration, such as 90s, 5m or 1h')
    const durationMs = parseDuration(positionals[0]!)
    const dir = values['heap-snapshots']
    if (dir === undefined) return { durationMs }
    mkdirSync(dir, { recursive: true })
    return { durationMs, snapshotDir: resolve(dir) }
  } catch (error) {
    console.error(`endurance: ${(error as Error).message}\n${USAGE}`)
    return process.exit(2)
  }
}

const request = readArguments()
const outcome = await runEndurance(request.durationMs, request.snapshotDir)
const problems = [...outcome.problems, ...heapProblems(outcome.growths, request.durationMs)]
if (problems.length === 0) console.log('\nPassed')
else {
  console.log(['', ...problems, `Failed. Stores and logs are kept in ${outcome.dir}`].join('\n'))
  process.env['E2E_KEEP'] = '1'
  process.exitCode = 1
}

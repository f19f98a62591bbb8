import { deepEqual, equal, match } from 'node:assert/strict'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { GENERATORS, generate } from './generate/generators.ts'

/** Runs scripts that record their calls. Only `logs` fails. */
function run(
  t: TestContext,
  args: readonly string[],
): { code: number; calls: string[]; problems: string[] } {
  const folder = mkdtempSync(join(tmpdir(), 'apogee-generate-'))
  t.after(() => rmSync(folder, { recursive: true }))
  const record = join(folder, 'calls')
  writeFileSync(record, '')
  for (const name of GENERATORS) {
    const script = `import { appendFileSync } from 'node:fs'
      appendFileSync(${JSON.stringify(record)}, ['${name}', ...process.argv.slice(2)].join(' ') + ';')
      process.exitCode = ${name === 'logs' ? 1 : 0}`
    writeFileSync(join(folder, `${name}.ts`), script)
  }
  const problems: string[] = []
  const code = generate(folder, args, (problem) => problems.push(problem))
  return { code, calls: readFileSync(record, 'utf8').split(';').slice(0, -1), problems }
}

test('--check reaches every generator, and fails if one fails', (t) => {
  deepEqual(run(t, ['--check']), {
    code: 1,
    calls: GENERATORS.map((name) => `${name} --check`),
    problems: ['the generator logs failed'],
  })
})

test('a name selects one generator', (t) => {
  deepEqual(run(t, ['metrics']), { code: 0, calls: ['metrics'], problems: [] })
})

test('a misspelled argument runs nothing', (t) => {
  const { code, calls, problems } = run(t, ['metrics', '--chek'])
  equal(code, 2)
  deepEqual(calls, [])
  match(problems[0]!, /^--chek must be/)
})

// Runs the Go and Python examples of `apogee embed`.
import { match } from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { test } from 'node:test'
import { shellWord } from '@apogee/base'
import { apogeeBin, grpcPrograms, rootFolder } from '../harness/builds.ts'
import { mustRun, runCommand, temporaryFolder } from '../harness/processes.ts'

const TIMEOUT_MS = 600_000

function placeOf(language: string): {
  cwd: string
  env: Record<string, string>
  timeoutMs: number
} {
  const bin = temporaryFolder('embed-bin')
  const launcher = `#!/bin/sh\nexec ${shellWord(process.execPath)} ${shellWord(apogeeBin)} "$@"\n`
  writeFileSync(join(bin, 'apogee'), launcher, { mode: 0o755 })
  const env = { PATH: `${bin}${delimiter}${process.env['PATH']}` }
  return { cwd: join(rootFolder, 'examples/embed', language), env, timeoutMs: TIMEOUT_MS }
}

test('the Go example passes', async () => {
  const output = await mustRun({
    command: 'go',
    args: ['test', '-v', '-count=1'],
    ...placeOf('go'),
  })
  match(output, /--- PASS: TestAReminderArrivesAfterTwoHours/)
})

test('the Python example passes', async () => {
  const [command] = await grpcPrograms.python()
  const args = ['-B', '-m', 'unittest']
  const { stderr } = await runCommand({ command, args, ...placeOf('python') })
  match(stderr, /^Ran 1 test in .*\n\nOK$/m)
})

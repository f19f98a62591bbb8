import { deepEqual } from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'

test('only a failed test file keeps its temporary folders, and names them', (t) => {
  const dir = mkdtempSync(join(tmpdir(), 'apogee-kept-'))
  t.after(() => rmSync(dir, { recursive: true }))
  const files = Object.entries({ passed: '', failed: 'throw new Error()' }).map(([name, body]) => {
    const file = join(dir, `${name}.mjs`)
    writeFileSync(
      file,
      `import { test } from 'node:test'
      import { temporaryFolder } from '${import.meta.resolve('./processes.ts')}'
      test(() => { temporaryFolder('${name}'); ${body} })`,
    )
    return file
  })
  const env = { ...process.env, TMPDIR: dir, NODE_TEST_CONTEXT: undefined, E2E_KEEP: undefined }
  const { stdout } = spawnSync(process.execPath, ['--test', ...files], { env, encoding: 'utf8' })
  const kept = readdirSync(dir).filter((name) => name.startsWith('e2e-'))
  deepEqual(
    kept.map((name) => [name.split('-')[1], stdout.includes(join(dir, name))]),
    [['failed', true]],
  )
})

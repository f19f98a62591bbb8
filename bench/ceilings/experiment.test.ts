import { deepEqual } from 'node:assert/strict'
import { mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { mustRun } from '../../e2e/harness/processes.ts'
import { withExperiment } from './experiment.ts'

const source = (path: string): string => import.meta.resolve(`../../packages/${path}`)

/** Reports the work that the product's own functions do. A real sync of an unopened descriptor fails. */
const PROBE = `
  import crypto from 'node:crypto'
  import { openSync } from 'node:fs'
  import { syncBuiltinESMExports } from 'node:module'
  import { NodeDiskFile } from '${source('env/src/node/disk-file.ts')}'
  import { bodyCrc } from '${source('protocol/src/message/body-crc.ts')}'
  let hashes = 0
  crypto.hash = () => hashes++
  syncBuiltinESMExports()
  const body = Buffer.alloc(1024, 'x')
  const file = new NodeDiskFile('log', openSync(process.argv[1], 'w'))
  for (const chunks of [[body], [body, body]]) await new Promise((done) => file.write(chunks, 0, done))
  const syncs = (await new Promise((done) => new NodeDiskFile('none', 9999).sync(done))) !== null
  console.log(JSON.stringify({ written: file.size(), syncs, checks: bodyCrc(body, 0, 1024) > 0, hashes }))
`

async function probe(): Promise<unknown> {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'apogee-ceiling-'))
  const args = ['--input-type=module', '-e', PROBE, join(folder.path, 'log')]
  return JSON.parse(await mustRun({ command: process.execPath, args, timeoutMs: 60_000 }))
}

test('an experiment changes only the work that it names, and no later process', async () => {
  const normal = { written: 2048, syncs: true, checks: true, hashes: 0 }
  deepEqual(await withExperiment('no-sync', probe), { ...normal, syncs: false })
  deepEqual(await withExperiment('no-checksum', probe), { ...normal, checks: false })
  deepEqual(await withExperiment('no-write', probe), { ...normal, written: 0 })
  deepEqual(await withExperiment('bare-hash', probe), { ...normal, hashes: 1 })
  deepEqual(await probe(), normal)
})

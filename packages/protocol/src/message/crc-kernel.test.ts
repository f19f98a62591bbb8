import { equal, ok } from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { test } from 'node:test'
import { crc32 } from 'node:zlib'
import { CRC_TABLES } from './body-crc.ts'
import { loadCrcKernel } from './crc-kernel.ts'

const BYTES = createHash('shake128', { outputLength: 70_000 }).update('seed').digest()

test('the kernel agrees with zlib for every small size, and around the ends of its chunks', () => {
  const { crc, workspace } = loadCrcKernel(CRC_TABLES)!
  BYTES.copy(workspace)
  const around = (size: number): number[] => Array.from({ length: 700 }, (_, i) => size - 350 + i)
  // Long and short inputs alternate, so that bytes left from an earlier call would show.
  for (const size of [350, 1050, 16 << 10, 64 << 10].flatMap(around)) {
    for (const length of [size, size % 401]) {
      const [start, before] = [size % 17, Math.imul(size, 0x9e3779b1)]
      const expected = crc32(BYTES.subarray(start, start + length), before >>> 0) | 0
      equal(crc(BYTES, start, start + length, before), expected, `${length} bytes`)
      equal(crc(workspace, start, start + length, before), expected, `${length} bytes in place`)
    }
  }
  ok(BYTES.equals(workspace.subarray(0, BYTES.length)), 'the workspace is unchanged')
})

test('checksums stay the same when the kernel takes over, and in a process without WebAssembly', () => {
  const url = new URL('./body-crc.ts', import.meta.url).href
  // Node.js itself needs WebAssembly to strip types.
  const script = `
    const { rangeCrc } = await import(${JSON.stringify(url)})
    if (process.argv[1] === 'without') delete globalThis.WebAssembly
    const bytes = Buffer.alloc(1000, 'abc')
    console.log(...new Set(Array.from({ length: 3000 }, () => rangeCrc(bytes, 0, 1000, 0) >>> 0)))`
  for (const mode of ['with', 'without']) {
    const output = execFileSync(process.execPath, ['--input-type=module', '-e', script, mode])
    equal(output.toString(), `${crc32(Buffer.alloc(1000, 'abc'))}\n`, mode)
  }
})

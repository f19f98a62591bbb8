// Measures the conversion of a synthetic DLedger store against `cp`, the first start on the result, and the downtime.
import { spawnSync } from 'node:child_process'
import { appendFileSync, mkdirSync, rmSync, truncateSync } from 'node:fs'
import { join } from 'node:path'
import { writeInt64 } from '@apogee/base'
import { RECORD_PHYSICAL_OFFSET, RECORD_QUEUE_ID, RECORD_QUEUE_OFFSET } from '@apogee/protocol'
import { dledgerEntry } from '@apogee/store/testing'
import { startApogeeProcess } from '../../e2e/harness/apogee.ts'
import { apogeeBin } from '../../e2e/harness/builds.ts'
import { mustRun } from '../../e2e/harness/processes.ts'
import { writeConf } from '../../e2e/harness/target.ts'
import { primePageCache } from '../measure/page-cache.ts'
import { processUsage } from '../measure/process-usage.ts'
import { rowOf, type Samples } from '../report/result.ts'
import { measurePause } from './convert-pause.ts'
import type { BenchOptions, Outcome, Scenario } from './scenario.ts'

const FILE_SIZE = 2 ** 30
const BATCH = 4096
const QUEUES = 64
const HEADER = 48
const PRINT_PEAK =
  'data:text/javascript,process.on("exit",()=>console.log(process.resourceUsage().maxRSS))'

/** Writes messages of 1 KiB, each with a unique key. Returns their number. */
function writeLog(folder: string, bytes: number): number {
  mkdirSync(folder, { recursive: true })
  const properties = new Map([['UNIQ_KEY', '0'.repeat(32)]])
  const entry = dledgerEntry(0, 1, {
    body: Buffer.alloc(1024, 'x'),
    properties,
    storeTimestamp: Date.now(),
  })
  const batch = Buffer.alloc(BATCH * entry.length, entry)
  let n = 0
  for (let start = 0; start < bytes; start += FILE_SIZE) {
    const path = join(folder, String(start).padStart(20, '0'))
    let used = 0
    for (; start + used < bytes && used + batch.length + 8 <= FILE_SIZE; used += batch.length) {
      for (let at = 0; at < batch.length; at += entry.length, n++) {
        writeInt64(batch, at + 8, n)
        writeInt64(batch, at + 24, start + used + at)
        batch.writeInt32BE(n % QUEUES, at + HEADER + RECORD_QUEUE_ID)
        writeInt64(batch, at + HEADER + RECORD_QUEUE_OFFSET, Math.floor(n / QUEUES))
        writeInt64(batch, at + HEADER + RECORD_PHYSICAL_OFFSET, start + used + at + HEADER)
        batch.write(String(n).padStart(12, '0'), at + entry.length - 14, 'latin1')
      }
      appendFileSync(path, batch)
    }
    const padding = Buffer.alloc(8, 0xff)
    padding.writeInt32BE(FILE_SIZE - used, 4)
    appendFileSync(path, padding)
    truncateSync(path, FILE_SIZE)
  }
  return n
}

async function timed(
  command: string,
  ...args: string[]
): Promise<{ seconds: number; output: string }> {
  const startedMs = performance.now()
  const output = await mustRun({ command, args, timeoutMs: 30 * 60_000 })
  return { seconds: (performance.now() - startedMs) / 1000, output }
}

async function measure(folder: string): Promise<Record<string, number>> {
  const [old, target] = [join(folder, 'old'), join(folder, 'new')]
  const reset = (): void => {
    rmSync(target, { recursive: true, force: true })
    spawnSync('sync')
    primePageCache(1)
  }
  reset()
  const cpSeconds = (await timed('cp', '-r', '--reflink=never', old, target)).seconds
  const cpSyncSeconds = cpSeconds + (await timed('sync', '-f', target)).seconds
  reset()
  const conf = writeConf(folder, 'old.conf', { storePathRootDir: old, dLegerSelfId: 'n0' })
  const words = ['store', 'convert', '-c', conf, '--to', target]
  const { output, seconds } = await timed(
    process.execPath,
    '--import',
    PRINT_PEAK,
    apogeeBin,
    ...words,
  )
  const peakMiB = Number(output.trim().split('\n').at(-1)) / 1024
  const startedMs = performance.now()
  const args = [
    '--store',
    target,
    '--port',
    '0',
    '--namesrv-port',
    '0',
    '--set',
    'grpcServerPort=-1',
  ]
  const { running } = await startApogeeProcess('start', args, folder)
  const startSeconds = (performance.now() - startedMs) / 1000
  const startMiB = processUsage(running.pid).rssMiB
  await running.stop(60_000)
  rmSync(target, { recursive: true })
  return { seconds, cpSeconds, cpSyncSeconds, peakMiB, startSeconds, startMiB }
}

async function run(options: BenchOptions, samples: Samples): Promise<Outcome> {
  const rows: Outcome['rows'] = []
  for (const sizeGb of options.sizesGb) {
    const shape = `${sizeGb} GB`
    const folder = join(options.folder, `convert-${sizeGb}-${Date.now()}`)
    try {
      const old = join(folder, 'old')
      const entries = writeLog(join(old, 'dledger-n0', 'data'), sizeGb * 1e9)
      for (let round = 0; round < options.rounds; round++) {
        const whole = await measure(folder)
        const pause = await measurePause(join(folder, 'group'), old, entries)
        samples.add('apogee', shape, round, { ...whole, ...pause })
      }
    } finally {
      rmSync(folder, { recursive: true, force: true })
    }
    const median = (name: string): number | null => samples.median('apogee', shape, name)
    const time = { measure: `convert ${shape}, against cp and sync`, unit: 's', atLeast: 3, aim: 2 }
    const memory = { measure: `convert ${shape}, peak memory`, unit: 'MiB', atLeast: 300, aim: 250 }
    rows.push(
      rowOf({ ...time, better: 'lower' }, median('seconds'), median('cpSyncSeconds')),
      rowOf({ ...memory, better: 'lower' }, median('peakMiB'), 'limit'),
    )
  }
  return { rows: [...rows, ...pauseRows(options.sizesGb, samples)], notes: [] }
}

function pauseRows(sizesGb: readonly number[], samples: Samples): Outcome['rows'] {
  const pauseAt = (size: number): number | null =>
    samples.median('apogee', `${size} GB`, 'pauseSeconds')
  const goal = { unit: 's', better: 'lower' } as const
  const rows = sizesGb.map((size) => {
    const measure = `convert ${size} GB ahead, write pause`
    return rowOf({ ...goal, measure, atLeast: 15, aim: 10 }, pauseAt(size), 'limit')
  })
  const [small, large] = [Math.min(...sizesGb), Math.max(...sizesGb)]
  if (small === large) return rows
  const measure = `write pause with ${large} GB, against ${small} GB`
  return [
    ...rows,
    rowOf({ ...goal, measure, atLeast: 1.5, aim: 1.2 }, pauseAt(large), pauseAt(small)),
  ]
}

export const convert: Scenario = {
  name: 'convert',
  summary: 'convert a DLedger store',
  sizesGb: [0.5, 5],
  run,
}

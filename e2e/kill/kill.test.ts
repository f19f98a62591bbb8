// Kills the servers of INTEROP_TARGET with kill -9 under full load, again and again. run.ts does the same from the
// command line.
import { deepEqual, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { isFullRun, randomSeed, runCount } from '@apogee/base/testing'
import { chosenTarget } from '../harness/target.ts'
import { type KillOptions, killRun, showReport } from './run.ts'

// With the gate's seed, the last two of eight cycles also kill the broker while it starts.
const cycles = runCount({ quick: isFullRun() ? 35 : 8 })
const seed = randomSeed()

test(`nothing acknowledged or consumed is lost in ${cycles} kills (seed ${seed})`, async () => {
  const options: KillOptions = {
    cycles,
    seed,
    kind: chosenTarget(),
    flush: 'both',
    log: (line) => console.log(line),
  }
  const report = await killRun(options)
  showReport(report, options)
  deepEqual(report.problems, [])
  ok(report.counts.acknowledged > cycles, 'the broker was under load')
  ok(report.counts.consumed > 0, 'a consumer read along')
})

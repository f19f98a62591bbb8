// Runs power-cut.ts with several power cuts of each kind.
import { deepEqual, ok } from 'node:assert/strict'
import { before, describe, test } from 'node:test'
import { randomSeed, runCount } from '@apogee/base/testing'
import { type PowerCutOptions, powerCutRun } from './power-cut.ts'
import { requireTools } from './tools.ts'
import { fileSystems } from './volume.ts'

const cycles = runCount({ quick: 5 })
const seed = randomSeed()
const log = (line: string): void => console.log(line)

describe(`power cuts (seed ${seed})`, () => {
  before(requireTools)

  for (const fileSystem of fileSystems) {
    test(`SYNC_FLUSH keeps every promise over ${cycles} power cuts on ${fileSystem}`, async () => {
      const options: PowerCutOptions = { fileSystem, flush: 'SYNC_FLUSH', cycles, seed, log }
      const report = await powerCutRun(options)
      deepEqual(report.problems, [])
      ok(report.acknowledged > 50 * cycles, 'the broker was under load')
    })

    test(`the same check finds what ASYNC_FLUSH loses on ${fileSystem}, which is only the newest`, async () => {
      const few = Math.max(3, Math.ceil(cycles / 3))
      const options: PowerCutOptions = { fileSystem, flush: 'ASYNC_FLUSH', cycles: few, seed, log }
      const report = await powerCutRun(options)
      deepEqual(report.problems, [])
      ok(report.lost > 0, 'a check that cannot fail proves nothing')
    })
  }
})

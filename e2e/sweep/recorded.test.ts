import { deepEqual } from 'node:assert/strict'
import { test } from 'node:test'
import { RequestCode } from '@apogee/protocol'
import { servedCodes } from '../../scripts/compatibility/registries.ts'
import { sweepApogee } from './apogee.ts'
import { assertListed, recordedOutcomes } from './compare.ts'
import { SAMPLES } from './sweep.ts'

test("every supported request code of Apache's has a sample", async () => {
  const sampled = new Set(SAMPLES.map(({ code, server = 'broker' }) => `${server} ${code}`))
  const served = (await servedCodes()).filter(({ name }) => name in RequestCode)
  deepEqual(
    served.filter(({ code, server }) => !sampled.has(`${server} ${code}`)).map(({ name }) => name),
    [],
  )
})

test("requests that Apache's servers accepted have the same outcome, apart from the listed differences", async () => {
  assertListed(recordedOutcomes(), await sweepApogee())
})

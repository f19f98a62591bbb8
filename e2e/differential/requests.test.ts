// Runs the request sweep against Apache's real broker and NameServer.
import { deepEqual } from 'node:assert/strict'
import { after, test } from 'node:test'
import { endAllProcesses } from '../harness/processes.ts'
import { sweepApache } from '../sweep/apache.ts'
import { sweepApogee } from '../sweep/apogee.ts'
import { assertListed, recordedOutcomes } from '../sweep/compare.ts'

after(endAllProcesses)

test("Apache's servers have the recorded outcomes, and Apogee differs only as listed", async () => {
  const apache = await sweepApache()
  assertListed(apache, await sweepApogee())
  deepEqual(apache, recordedOutcomes())
})

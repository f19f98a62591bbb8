// Tests masters and slaves under random faults, with several kinds of clients. Every replica must have every
// acknowledged message. CLUSTER_JAVA=true adds the clients for Java and Go.
import { deepEqual, ok } from 'node:assert/strict'
import { describe, type TestContext, test } from 'node:test'
import { randomSeed, runCount } from '@apogee/base/testing'
import { temporaryFolder } from '../harness/processes.ts'
import { FaultRun, showReport } from './fault-run.ts'

const SEED = randomSeed()
const SECONDS = runCount({ quick: 25 })
const OTHERS = process.env['CLUSTER_JAVA'] === 'true'

describe(`three masters and three slaves, seed ${SEED}`, () => {
  test(`${SECONDS} s of random faults: nothing acknowledged is lost, moved, doubled or altered`, async (t: TestContext) => {
    const run = new FaultRun({
      seed: SEED,
      seconds: SECONDS,
      acknowledgedMin: SECONDS * 10 + 1,
      others: OTHERS,
      dir: temporaryFolder('cluster-faults'),
      log: (line) => t.diagnostic(line),
    })
    const report = await run.run()
    showReport(report, (line) => t.diagnostic(line))
    deepEqual(report.problems, [], `seed ${SEED}`)
    ok(report.faults.size >= 3, 'several kinds of faults happened')
    for (const { acknowledged, brokerName } of report.masters) {
      ok(acknowledged > SECONDS * 10, `${brokerName} was under load`)
    }
  })
})

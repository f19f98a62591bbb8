// Separates the followers of a Raft group, which only the kernel's TCP keep-alive notices. This test needs root.

import { after, before, type TestContext, test } from 'node:test'
import { assertBound } from '@apogee/base/testing'
import { type Place, SwitchedNetwork } from '../../faults/network/switched-network.ts'
import { apogeeCommand } from '../../harness/apogee.ts'
import { Cluster } from '../../harness/cluster.ts'
import { temporaryFolder } from '../../harness/processes.ts'
import { until } from '../../harness/until.ts'

const PROCEDURE = 'recovery.md#members-cannot-reach-each-other'
const SUBNET = 85
const WAIT_MS = 60_000

let network: SwitchedNetwork
let group: Cluster
let n1: Place
let n2: Place

before(async () => {
  network = await SwitchedNetwork.create('apogee-followers', SUBNET, 3)
  n1 = network.places[1]!
  n2 = network.places[2]!
  const dir = temporaryFolder('follower-cut')
  group = await Cluster.start({ dir, topology: 'raft', network, conf: { preferredLeaderId: 'n0' } })
  await group.leader(group.nodes.slice(0, 1))
  await group.waitUntilInSync()
})

after(async () => {
  await group?.kill()
  await network?.dispose()
})

/** Resolves to the output of `apogee doctor` when it exits with 1, and otherwise to null. */
function failure(): Promise<string | null> {
  return apogeeCommand(['doctor', '-n', group.namesrvAddr]).then(() => null, String)
}

async function assertReported(t: TestContext, text: RegExp, withinMs: number): Promise<void> {
  let output = ''
  const untilReported = (expected: RegExp): Promise<number> => {
    const isReported = async (): Promise<boolean> => {
      output = ((await failure()) ?? '').replaceAll(/\s+/g, ' ')
      return expected.test(output)
    }
    return until('doctor reports the cut', WAIT_MS, isReported, { state: () => output })
  }
  const tookMs = await untilReported(/cannot elect another one/)
  t.diagnostic(`reported after ${Math.round(tookMs)} ms`)
  // The member that still receives packets can need a second keep-alive period to notice its own direction.
  await untilReported(text)
  await network.mend()
  await until('doctor reports no problem', WAIT_MS, async () => (await failure()) === null)
  assertBound(tookMs < withinMs, `reported after ${tookMs} ms`)
}

test('doctor reports dropped packets between two followers until the cut heals [full]', async (t) => {
  await network.cut(n1, n2)
  await assertReported(t, /n1 and \S+n2 cannot reach each other: .* cannot elect/, 20_000)
})

test(`${PROCEDURE}: doctor names the refused direction, and the repaired group fails over [full]`, async (t) => {
  await network.refuse(n2, n1, Number(group.nodes[1]!.haAddress.split(':')[1]))
  await assertReported(t, /n2 cannot connect to \S+n1: .* cannot elect another one/, 10_000)
  await group.nodes[0]!.kill()
  await group.leader(group.nodes.slice(1))
})

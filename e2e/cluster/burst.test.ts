// Only the timing run keeps the default time limits of client and broker.
import { deepEqual, equal } from 'node:assert/strict'
import { test } from 'node:test'
import { assertBound, isTimingRun } from '@apogee/base/testing'
import { rocketmqVersions } from '../harness/builds.ts'
import { Cluster } from '../harness/cluster.ts'
import { startJavaClient } from '../harness/java-client.ts'
import { temporaryFolder } from '../harness/processes.ts'

const BURST = { topic: 'burst', mode: 'async', count: 10_000, size: 200, defaults: true } as const
const ROUNDS = 3
const LONG_WAIT_MS = 60_000
/** The client's timeout does not include the time in which the program builds and reports the messages. */
const ROUND_MAX_MS = 10_000

test('a new broker absorbs bursts of 10,000 asynchronous sends from Java [full]', async (t) => {
  const dir = temporaryFolder('burst')
  const cluster = await Cluster.start({
    dir,
    topology: 'masters',
    masters: 1,
    usesProductDefaults: true,
    conf: isTimingRun()
      ? {}
      : { waitTimeMillsInSendQueue: LONG_WAIT_MS, osPageCacheBusyTimeOutMills: LONG_WAIT_MS },
  })
  t.after(() => cluster.kill())
  await cluster.createTopic(BURST.topic, 4)
  const { namesrvAddr } = cluster
  const client = await startJavaClient({ version: rocketmqVersions.current, namesrvAddr, dir })
  t.after(() => client.kill())
  const options = isTimingRun() ? BURST : { ...BURST, sendTimeoutMs: LONG_WAIT_MS }
  for (let round = 0; round < ROUNDS; round++) {
    const startMs = performance.now()
    const { sent } = await client.run('send', options)
    const tookMs = Math.round(performance.now() - startMs)
    deepEqual(sent.filter(({ status }) => status !== 'SEND_OK').slice(0, 3), [], `round ${round}`)
    equal(sent.length, BURST.count)
    t.diagnostic(`round ${round}: ${tookMs} ms`)
    assertBound(tookMs < ROUND_MAX_MS, `round ${round} took ${tookMs} ms`)
  }
})

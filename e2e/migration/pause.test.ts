// Measures how long writes pause when Apogee replaces an Apache master that has files of the default sizes.
import { ok } from 'node:assert/strict'
import { rmSync } from 'node:fs'
import { type TestContext, test } from 'node:test'
import { assertBound, isTimingRun } from '@apogee/base/testing'
import { logRange } from '../harness/broker-facts.ts'
import { endAllProcesses } from '../harness/processes.ts'
import { createTopic } from '../harness/raw-client.ts'
import { isSelected } from '../programs/driver.ts'
import { DIRECT_TOPIC, fill, PAUSE_MAX_MS, seconds, writePause } from './direct-writes.ts'
import { APACHE_VERSIONS, type ApacheVersion, type Member, Site } from './site.ts'

const GROWTH_MAX = 1.5
/** The harness changes these settings to make Apache start and stop faster. */
const APACHE_DEFAULTS = {
  mappedFileSizeCommitLog: 1 << 30,
  timerFlushIntervalMs: 1000,
  transactionMetricFlushInterval: 10_000,
}

const sizesText = process.env['MIGRATION_GB'] ?? (isTimingRun() ? '0.5,5' : '0.05')
const sizes = sizesText.split(',').map(Number)
ok(
  sizes.every((size) => size > 0 && Number.isFinite(size)),
  `MIGRATION_GB must list sizes such as 0.5,5, but is "${sizesText}"`,
)

async function measure(t: TestContext, version: ApacheVersion, gigabytes: number): Promise<number> {
  const site = await Site.create(version, [
    APACHE_DEFAULTS,
    { ...APACHE_DEFAULTS, brokerRole: 'SLAVE', brokerId: 1 },
  ])
  const [master, slave] = site.members as [Member, Member]
  try {
    await site.start(master, 'apache')
    await site.start(slave, 'apogee')
    await createTopic(master.address, DIRECT_TOPIC, 1)
    await fill(master.address, gigabytes * 1e9)
    await site.replicated()
    const before = await logRange(master.address)
    await site.prepareStop()
    let stopMs = 0
    const pauseMs = await writePause(site, async () => {
      const signalMs = performance.now()
      await site.stop(master)
      stopMs = performance.now() - signalMs
      await site.start(master, 'apogee')
    })
    t.diagnostic(
      `${gigabytes} GB: writes paused for ${seconds(pauseMs)}; Apache took ${seconds(stopMs)} to stop`,
    )
    const after = await logRange(master.address)
    ok(after.min === before.min && after.max > before.max, 'the log continues')
    await site.replicated()
    return pauseMs
  } finally {
    await endAllProcesses()
    for (const { conf } of site.members)
      rmSync(String(conf['storePathRootDir']), { recursive: true, force: true })
  }
}

for (const version of APACHE_VERSIONS.filter((one) => isSelected(`pause ${one}`))) {
  test(`the pause of a ${version} pair does not grow with its store`, {
    timeout: 1_800_000,
  }, async (t) => {
    const pauses: number[] = []
    for (const size of sizes) pauses.push(await measure(t, version, size))
    const limitMs = Math.min(PAUSE_MAX_MS, GROWTH_MAX * pauses[0]!)
    assertBound(Math.max(...pauses) <= limitMs, `a pause exceeds ${seconds(limitMs)}`)
  })
}

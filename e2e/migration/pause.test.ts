// Measures how long writes pause when Apogee replaces an Apache master that has files of the default sizes.
import { ok } from 'node:assert/strict'
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { assertBound, isTimingRun } from '@apogee/base/testing'
import { logRange } from '../harness/broker-facts.ts'
import { endAllProcesses } from '../harness/processes.ts'
import { createTopic } from '../harness/raw-client.ts'
import type { BrokerConf } from '../harness/target.ts'
import { isSelected } from '../programs/driver.ts'
import { configureGroup, controllerConfs } from './controller-pair.ts'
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

interface Path {
  readonly name: string
  readonly version: ApacheVersion
  /** A member with `brokerId=1` runs Apogee from the start. */
  confs(): BrokerConf[] | Promise<BrokerConf[]>
  /** Runs the steps before Apache stops, and returns those that follow. */
  prepare(site: Site, master: Member, slave: Member): Switch | Promise<Switch>
}
type Switch = () => Promise<unknown>

const SLAVE = { brokerRole: 'SLAVE', brokerId: 1 }
const PATHS: readonly Path[] = [
  ...APACHE_VERSIONS.map(
    (version): Path => ({
      name: 'pair',
      version,
      confs: () => [{}, SLAVE],
      prepare: (site, master) => () => site.start(master, 'apogee'),
    }),
  ),
  {
    name: 'controller',
    version: '5.5',
    confs: controllerConfs,
    async prepare(site, master, slave) {
      const witness = await configureGroup(site, master, slave)
      return () => Promise.all([witness, slave, master].map((one) => site.start(one, 'apogee')))
    },
  },
  {
    name: 'rocksdb',
    version: '5.5',
    confs: () => [{ storeType: 'defaultRocksDB' }, SLAVE],
    prepare: (site, master, slave) => async () => {
      await site.check('--old-config', join(master.dir, 'broker.conf'))
      slave.conf = { ...slave.conf, brokerRole: 'ASYNC_MASTER', brokerId: 0 }
      await site.replace(slave, 'apogee')
    },
  },
]

interface Pause {
  readonly pauseMs: number
  /** The part of the pause that Apache's shutdown took. */
  readonly stopMs: number
}

async function measure(t: TestContext, path: Path, gigabytes: number): Promise<Pause> {
  const confs = (await path.confs()).map((conf) => ({ ...APACHE_DEFAULTS, ...conf }))
  const site = await Site.create(path.version, confs)
  const apache = site.members.filter(({ conf }) => conf['brokerId'] !== SLAVE.brokerId)
  try {
    for (const one of site.members)
      await site.start(one, apache.includes(one) ? 'apache' : 'apogee')
    const master = await site.master()
    const slave = site.members.find((one) => one !== master)!
    await createTopic(master.address, DIRECT_TOPIC, 1)
    await fill(master.address, gigabytes * 1e9)
    await site.replicated()
    const before = await logRange(master.address)
    const startApogee = await path.prepare(site, master, slave)
    await site.prepareStop()
    let stopMs = 0
    const pauseMs = await writePause(site, async () => {
      const signalMs = performance.now()
      await Promise.all(
        [slave, master].filter((one) => apache.includes(one)).map((one) => site.stop(one)),
      )
      stopMs = performance.now() - signalMs
      await startApogee()
    })
    t.diagnostic(
      `${gigabytes} GB: writes paused for ${seconds(pauseMs)}; Apache took ${seconds(stopMs)} to stop`,
    )
    const after = await logRange((await site.master()).address)
    ok(after.min === before.min && after.max > before.max, 'the log continues')
    await site.replicated()
    assertBound(pauseMs - stopMs <= PAUSE_MAX_MS, `writes paused for ${seconds(pauseMs)}`)
    return { pauseMs, stopMs }
  } finally {
    await endAllProcesses()
    for (const { conf } of site.members)
      rmSync(String(conf['storePathRootDir']), { recursive: true, force: true })
  }
}

for (const path of PATHS.filter(({ name, version }) => isSelected(`pause ${name} ${version}`))) {
  test(`the pause of ${path.name} ${path.version} does not grow with the store`, {
    timeout: 1_800_000,
  }, async (t) => {
    const pauses: Pause[] = []
    for (const size of sizes) pauses.push(await measure(t, path, size))
    const first = pauses[0]!
    const limitMs = GROWTH_MAX * first.pauseMs
    // Apache's shutdown varies by up to 6 s at any store size, because it waits for two threads that poll every 3 s.
    // The comparison therefore uses the first shutdown's duration for every size.
    const longestMs = Math.max(
      ...pauses.map(({ pauseMs, stopMs }) => pauseMs - stopMs + first.stopMs),
    )
    assertBound(longestMs <= limitMs, `a pause exceeds ${seconds(limitMs)}`)
  })
}

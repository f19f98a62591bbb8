import { deepEqual, ok } from 'node:assert/strict'
import { mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { writeHeapSnapshot } from 'node:v8'
import { isFullRun, testSeed } from '@apogee/base/testing'
import { type Resident, runApplication, startResident } from './application-churn.ts'
import * as bulk from './bulk-churn.ts'
import { SimulatedSite } from './simulated-site.ts'
import { assertNoSurvivors, censusOf, DISCARDED, discardedNames } from './survivors.ts'

/** The numbers of objects that exist at once. They are on both sides of the servers' thresholds. */
const WAVES = isFullRun() ? [100, 600, 600, 100, 600, 600, 400] : [200, 560, 200]
const TERMS = isFullRun() ? 2000 : 50
/** Twelve cover every combination of client and consumer. */
const APPLICATIONS = isFullRun() ? 36 : 6
/** Longer than every grace period, in steps that are too short to close a connection. */
const SKIPS = { count: 14, ms: 50_000 }

async function wave(site: SimulatedSite, resident: Resident, size: number): Promise<void> {
  await Promise.all([
    bulk.topicsAndGroups(site, discardedNames('topic', size)),
    bulk.usersAndClients(site, discardedNames('user', size)),
    bulk.grpcClients(site, discardedNames('grpc', size)),
    bulk.transactions(resident, discardedNames('transaction', 2 * size)),
    bulk.probes(site, 2 * size),
  ])
}

async function applications(site: SimulatedSite, resident: Resident): Promise<void> {
  const names = discardedNames('application', APPLICATIONS)
  const scrape = async (): Promise<void> => {
    await site.sleep(10_000)
    ok((await site.scrape()).some((series) => DISCARDED.test(series)))
  }
  await Promise.all([scrape(), ...names.map((name, i) => runApplication(site, resident, name, i))])
}

async function churn(site: SimulatedSite, resident: Resident): Promise<void> {
  // Elections come first, because they reset the state of a leader.
  await bulk.raftTerms(site, TERMS)
  await site.sleep(3000)
  const waves = async (): Promise<void> => {
    for (const size of WAVES) await wave(site, resident, size)
  }
  await Promise.all([waves(), applications(site, resident)])
}

async function outliveRetention(site: SimulatedSite, resident: Resident): Promise<void> {
  for (const skips of [SKIPS.count, 0]) {
    await site.expireLogs()
    // Decided transactions expire in the next round of checks.
    await bulk.transactions(resident, ['a', 'b'])
    await site.sleep(12_000)
    for (let i = 0; i < skips; i++) await site.skip(SKIPS.ms)
  }
}

/** Returns the files of two heap snapshots, and the metric series of discarded objects. */
async function simulate(
  folder: string,
): Promise<{ before: string; after: string; series: string[] }> {
  const site = new SimulatedSite(testSeed(1))
  const run = <T>(work: Promise<T>): Promise<T> => site.settle(work, 3_600_000)
  await run(site.start())
  const resident = await run(startResident(site))
  await run(wave(site, resident, 40))
  const before = writeHeapSnapshot(join(folder, 'before'))
  await run(churn(site, resident))
  await run(outliveRetention(site, resident))
  const series = (await run(site.scrape())).filter((one) => DISCARDED.test(one))
  const after = writeHeapSnapshot(join(folder, 'after'))
  await run(resident.mq.close())
  return { before, after, series }
}

// This runs before the first test, because the test runner then tracks every promise, which slows a simulation.
using folder = mkdtempDisposableSync(join(tmpdir(), 'apogee-aging-'))
const result = await simulate(folder.path)
const first = censusOf(result.before)
const last = censusOf(result.after, first)

test('servers and clients release clients, topics, groups, filters, users, transactions and terms', () => {
  assertNoSurvivors(first, last)
})

test('deleted topics and groups leave no metric series', () => {
  deepEqual(result.series, [])
})

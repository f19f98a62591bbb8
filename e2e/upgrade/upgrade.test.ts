// Opens the folders that earlier versions have written, and runs the programs that were written for them.

import { deepEqual, equal, match, ok, rejects } from 'node:assert/strict'
import { cpSync, globSync, mkdirSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { after, afterEach, before, describe, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { isFullRun } from '@apogee/base/testing'
import { RocketMQ } from '@apogee/client'
import { connectAdmin, startCluster } from 'apogee'
import { apogeeBin, rootFolder } from '../harness/builds.ts'
import { quietMs } from '../harness/drained.ts'
import {
  endAllProcesses,
  freePorts,
  mustRun,
  RunningProcess,
  temporaryFolder,
} from '../harness/processes.ts'
import { createTopic } from '../harness/raw-client.ts'
import { until } from '../harness/until.ts'
import { serveConverted } from './conversion.ts'
import { type Library, popTopic, readOn, readTopic } from './facts.ts'
import { startGroup, stopGroup } from './raft-group.ts'
import {
  reserveSitePorts,
  SITES,
  SITES_PORT,
  startNode,
  startSites,
  statusOf,
  untilCopied,
} from './sites.ts'
import {
  command,
  FIXTURES,
  fixtures,
  KEEP,
  type Manifest,
  OVERLAPPING,
  offlineCommand,
  START,
  serve,
  settle,
  unpack,
} from './stores.ts'
import { assertUsers } from './users.ts'

const library = { RocketMQ } as unknown as Library
const timeout = 240_000

/** Unpacks a fixture. Returns its folder and the list of what it must contain. */
async function unpackFixture(
  commit: string,
  name: string,
): Promise<[dir: string, manifest: Manifest]> {
  const into = temporaryFolder(`upgrade-${name}`)
  mkdirSync(into, { recursive: true })
  await unpack(join(fixtures, commit, `${name}.tar.gz`), into)
  const manifest = readFileSync(join(fixtures, commit, `${name}.json`), 'utf8')
  return [join(into, name), JSON.parse(manifest) as Manifest]
}

/**
 * Checks that every listed message is at its position. There can be more, which were being sent when the process was
 * killed.
 */
async function assertHolds(
  nameservers: string,
  topic: string,
  { messages }: Manifest,
): Promise<void> {
  const hasAll = (facts: ReadonlySet<string>): boolean => messages.every((one) => facts.has(one))
  const found = new Set(await readTopic(library, nameservers, topic, hasAll))
  deepEqual(
    messages.filter((message) => !found.has(message)),
    [],
  )
}

/** Consumes at least `least` messages as the group `readers`, and continues until the group has no lag. */
async function readUnread(nameservers: string, least: number): Promise<string[]> {
  const group = 'readers'
  const admin = await connectAdmin({ nameservers, logger: false })
  try {
    return await readOn(library, nameservers, { group, topic: 'orders', least }, async () => {
      await until(`${group} has no lag`, 60_000, async () => {
        const { totalLag, unknown } = await admin.groups.lag(group)
        return totalLag === 0 && unknown.length === 0
      })
      await sleep(quietMs())
    })
  } finally {
    await admin.close()
  }
}

function contentsOf(dir: string, pattern: string): Map<string, Buffer> {
  return new Map(
    globSync(pattern, { cwd: dir }).map((name) => [name, readFileSync(join(dir, name))]),
  )
}

/** Commits that have written a folder of this name. */
function writersOf(name: string): string[] {
  return Object.keys(FIXTURES).filter((commit) => FIXTURES[commit]!.includes(name))
}

test('the fixtures are those that FIXTURES lists', () => {
  const filesOf = (commit: string): string[] => readdirSync(join(fixtures, commit))
  const files = readdirSync(fixtures).map((commit) => [commit, filesOf(commit).toSorted()])
  const listed = Object.entries(FIXTURES).map(([commit, names]) => [
    commit,
    names.flatMap((name) => [`${name}.json`, `${name}.tar.gz`]),
  ])
  deepEqual(Object.fromEntries(files), Object.fromEntries(listed))
})

for (const commit of writersOf('single')) {
  describe(`folders that ${commit} has written`, () => {
    after(endAllProcesses)

    test('a store that was closed: messages, offsets and a delayed message', {
      timeout,
    }, async () => {
      const [dir, manifest] = await unpackFixture(commit, 'single')
      const { ports, running } = await serve(rootFolder, START, dir)
      const nameservers = `127.0.0.1:${ports.namesrv}`
      await assertHolds(nameservers, 'orders', manifest)
      deepEqual(await readUnread(nameservers, manifest.unread!.length), manifest.unread)
      equal((await running.stop()).code, 0)
    })

    test('a store whose broker was killed under load', { timeout }, async () => {
      const [dir, manifest] = await unpackFixture(commit, 'killed')
      const { ports, running } = await serve(rootFolder, START, dir)
      await assertHolds(`127.0.0.1:${ports.namesrv}`, 'load', manifest)
      equal((await running.stop()).code, 0)
    })

    test('the folder of a cluster', { timeout }, async () => {
      const [dir, manifest] = await unpackFixture(commit, 'cluster')
      const base = await freePorts(100)
      settle(dir, base)
      const running = new RunningProcess({
        name: 'apogee cluster',
        command: process.execPath,
        args: [apogeeBin, 'cluster', 'start', '--dir', dir],
        logFile: join(dir, 'cluster.out'),
      })
      await running.waitForLine(/boot.success/, 60_000)
      await assertHolds(`127.0.0.1:${base}`, 'both', manifest)
      equal((await running.stop()).code, 0)
    })

    test('the folder of a cluster in a test', { timeout }, async () => {
      const [folder, manifest] = await unpackFixture(commit, 'embedded')
      const keys = Object.entries(KEEP).map(([key, value]) => [key, Number(value)])
      const config = Object.fromEntries(keys) as Record<string, number>
      await using cluster = await startCluster({ mode: 'async-replica', store: { folder }, config })
      await assertHolds(cluster.nameservers.join(';'), 'kept', manifest)
    })
  })
}

describe('messages that waited in the store of an earlier version', () => {
  after(endAllProcesses)

  for (const commit of writersOf('unmounted')) {
    test(`skipped messages whose log files return, by ${commit}`, { timeout }, async () => {
      const [dir, manifest] = await unpackFixture(commit, 'unmounted')
      cpSync(join(dir, 'volume'), join(dir, 'store/commitlog'), { recursive: true })
      const { ports, running } = await serve(rootFolder, START, dir)
      const nameservers = `127.0.0.1:${ports.namesrv}`
      await assertHolds(nameservers, 'orders', manifest)
      deepEqual(await readUnread(nameservers, manifest.unread!.length), manifest.unread)
      equal((await running.stop()).code, 0)
    })
  }

  for (const commit of writersOf('waiting')) {
    test(`messages that were locked by POP or had a later delivery time, by ${commit}`, {
      timeout,
    }, async () => {
      const [dir, manifest] = await unpackFixture(commit, 'waiting')
      const { ports, running } = await serve(rootFolder, START, dir)
      const jobs = { group: 'workers', topic: 'jobs', least: 3 }
      const found = await popTopic(library, `127.0.0.1:${ports.namesrv}`, jobs, () => true)
      deepEqual(found, manifest.unread)
      equal((await running.stop()).code, 0)
    })
  }
})

describe('failed messages in the store of an earlier version', () => {
  after(endAllProcesses)

  for (const commit of writersOf('retries')) {
    test(`retries of groups whose names overlap, by ${commit}`, { timeout }, async () => {
      const [dir] = await unpackFixture(commit, 'retries')
      const { ports, running } = await serve(rootFolder, START, dir)
      for (const { group, topic } of OVERLAPPING) {
        const own = { group, topic, least: 1 }
        const found = await popTopic(library, `127.0.0.1:${ports.namesrv}`, own, () => true)
        deepEqual(found, [`of ${group}`])
      }
      equal((await running.stop()).code, 0)
    })
  }

  for (const commit of writersOf('operated')) {
    test(`a resolved dead letter and skipped retries, by ${commit}`, { timeout }, async () => {
      const [dir, manifest] = await unpackFixture(commit, 'operated')
      const { ports, running } = await serve(rootFolder, START, dir)
      const nameservers = `127.0.0.1:${ports.namesrv}`
      const jobs = { group: 'workers', topic: 'jobs', least: 1 }
      deepEqual(await popTopic(library, nameservers, jobs, () => true), manifest.unread)
      const listed = async (flags: string): Promise<number> => {
        const json = await command(rootFolder, nameservers, `dlq list doomed -o json${flags}`)
        return (JSON.parse(json) as { items: unknown[] }).items.length
      }
      deepEqual([await listed(''), await listed(' --all')], [1, 2])
      equal((await running.stop()).code, 0)
    })
  }
})

describe('the folder of a Raft group of an earlier version', () => {
  after(endAllProcesses)

  // The gate opens only the oldest fixture, because each one starts six processes.
  for (const commit of isFullRun() ? writersOf('group') : ['b948894']) {
    test(`messages and offsets on every broker, and new masters, by ${commit}`, {
      timeout,
    }, async () => {
      const [dir, manifest] = await unpackFixture(commit, 'group')
      const group = await startGroup(rootFolder, dir)
      const nameservers = group.namesrv.address
      await group.waitUntilInSync()
      await assertHolds(nameservers, 'orders', manifest)
      deepEqual(await readUnread(nameservers, manifest.unread!.length), manifest.unread)
      // The producer retries a send that an election interrupts, which must not store it twice.
      const attributes = '+dedup.window=600'
      await createTopic((await group.leader()).address, 'orders', 4, { attributes })
      // Each broker but the last one stops as the master once, so that another one takes over with the old messages.
      const mq = new RocketMQ({ nameservers })
      const producer = await mq.producer({ group: 'shop', timeoutMs: 30_000 })
      const sent: string[] = []
      for (const round of [1, 2]) {
        const leader = await group.leader()
        await leader.stop()
        await group.waitForLeader('AfterStop')
        sent.push(`new ${round}`)
        await producer.send({ topic: 'orders', body: `new ${round}` })
        await assertHolds(nameservers, 'orders', manifest)
        await leader.start()
        await group.waitUntilInSync()
      }
      await mq.close()
      deepEqual(await readUnread(nameservers, sent.length), sent)
      await stopGroup(group)
    })
  }
})

describe('programs for earlier versions', () => {
  test('the first ones', { timeout }, async () => {
    const program = join(import.meta.dirname, './programs/first-programs.ts')
    const said = await mustRun({ command: process.execPath, args: [program], timeoutMs: 60_000 })
    equal(said.trim().split('\n').at(-1), 'steps 123, orders first second third')
  })
})

for (const commit of writersOf('secured')) {
  describe(`the users that ${commit} has written`, () => {
    after(endAllProcesses)

    test('passwords, rules, a rotation, a deletion and the audit log', { timeout }, async () => {
      const [dir] = await unpackFixture(commit, 'secured')
      const { ports, running } = await serve(rootFolder, START, dir)
      await assertUsers(ports.broker)
      equal((await running.stop()).code, 0)
    })
  })
}

for (const commit of writersOf('witness')) {
  test(`the witness of ${commit} keeps its mark, so that one data member can be elected`, {
    timeout,
  }, async () => {
    const [folder, manifest] = await unpackFixture(commit, 'witness')
    const config = Object.fromEntries(
      Object.entries(KEEP).map(([key, value]) => [key, Number(value)]),
    )
    rmSync(join(folder, 'broker-a'), { recursive: true })
    await using cluster = await startCluster({
      mode: 'raft',
      witness: true,
      store: { folder },
      config,
    })
    await assertHolds(cluster.nameservers.join(';'), 'kept', manifest)
  })
}

for (const commit of writersOf('backup')) {
  describe(`the backup that ${commit} has written`, () => {
    after(endAllProcesses)

    test('is restored with messages, offsets and a delayed message', { timeout }, async () => {
      const [dir, manifest] = await unpackFixture(commit, 'backup')
      const args = [apogeeBin, 'restore', join(dir, 'backup'), '--store', join(dir, 'store')]
      await mustRun({ command: process.execPath, args, timeoutMs: 60_000 })
      const { ports, running } = await serve(rootFolder, START, dir)
      const nameservers = `127.0.0.1:${ports.namesrv}`
      await assertHolds(nameservers, 'orders', manifest)
      deepEqual(await readUnread(nameservers, manifest.unread!.length), manifest.unread)
      const apogee = (...words: string[]): Promise<string> =>
        mustRun({
          command: process.execPath,
          args: [apogeeBin, ...words, '-o', 'json'],
          cwd: dir,
          timeoutMs: 60_000,
        })
      const old = JSON.parse(await apogee('verify', 'backup'))
      await apogee('backup', '-n', nameservers, '-b', 'broker-a', '--to', 'backup')
      const { restorePoints } = JSON.parse(await apogee('verify', 'backup'))
      deepEqual(restorePoints.slice(0, -1), old.restorePoints)
      const again = await apogee('restore', 'backup', '--store', 'again', '--at', old.takenAt)
      equal(JSON.parse(again).takenAtMs, old.takenAtMs)
      equal((await running.stop()).code, 0)
    })
  })
}

for (const commit of writersOf('site-backup')) {
  test(`a backup by ${commit} records that a standby existed`, { timeout }, async (t) => {
    t.after(endAllProcesses)
    const [dir, manifest] = await unpackFixture(commit, 'site-backup')
    const restore = new RunningProcess({
      name: 'apogee restore',
      command: process.execPath,
      args: [apogeeBin, 'restore', join(dir, 'backup'), '--store', join(dir, 'store')],
      logFile: join(dir, 'restore.out'),
    })
    equal((await restore.exited).code, 0)
    match(readFileSync(restore.logFile, 'utf8'), /The broker had a standby/)
    const { ports } = await serve(rootFolder, START, dir)
    await assertHolds(`127.0.0.1:${ports.namesrv}`, 'orders', manifest)
  })
}

for (const commit of writersOf('variants')) {
  test(`a store that ${commit} has written on exFAT keeps its queues`, { timeout }, async (t) => {
    t.after(endAllProcesses)
    const [dir, manifest] = await unpackFixture(commit, 'variants')
    const { ports } = await serve(rootFolder, START, dir)
    const nameservers = `127.0.0.1:${ports.namesrv}`
    await assertHolds(nameservers, 'orders', manifest)
    deepEqual(await readUnread(nameservers, manifest.unread!.length), manifest.unread)
    deepEqual(globSync('**/orders', { cwd: join(dir, 'store/consumequeue') }), ['variant.1/orders'])
  })
}

for (const commit of writersOf('incident')) {
  describe(`the incident state written by ${commit}`, () => {
    after(endAllProcesses)

    test('keeps a skip, a retirement, a missing broker and the events', { timeout }, async () => {
      const [dir, manifest] = await unpackFixture(commit, 'incident')
      const { ports, running } = await serve(rootFolder, START, dir)
      const nameservers = `127.0.0.1:${ports.namesrv}`
      await using admin = await connectAdmin({ nameservers })
      equal((await admin.retirement.status('broker-a')).isRetired, true)
      const { problems, results } = await admin.history.events()
      deepEqual(
        problems.map(({ target }) => target),
        ['broker-b'],
      )
      equal(results.filter(({ event }) => event === 'server_stopped').length, 2)
      // The lag is unknown while a broker is missing.
      await admin.retirement.retire('broker-b', { acceptsLoss: true })
      deepEqual(await readUnread(nameservers, 1), manifest.unread)
      equal((await running.stop()).code, 0)
    })
  })
}

for (const commit of writersOf('rehearsal')) {
  describe(`the store with enableLmq and its rehearsal copy, written by ${commit}`, () => {
    after(endAllProcesses)

    for (const store of ['store', 'copy']) {
      test(`the ${store} keeps messages, offsets and a dead letter's reason`, {
        timeout,
      }, async () => {
        const [dir, manifest] = await unpackFixture(commit, 'rehearsal')
        const { ports, running } = await serve(
          rootFolder,
          START.with(START.indexOf('store'), store),
          dir,
        )
        const nameservers = `127.0.0.1:${ports.namesrv}`
        await assertHolds(nameservers, 'orders', manifest)
        deepEqual(await readUnread(nameservers, manifest.unread!.length), manifest.unread)
        match(await command(rootFolder, nameservers, 'dlq list doomed -o json'), /card declined/)
        equal((await running.stop()).code, 0)
      })
    }

    test('the copy cannot join a cluster', { timeout }, async () => {
      const [dir] = await unpackFixture(commit, 'rehearsal')
      const started = offlineCommand(rootFolder, dir, 'broker -c broker.conf --store copy --port 0')
      await rejects(started, /REHEARSAL_NOT_ISOLATED/)
    })
  })
}

for (const commit of writersOf('conversion')) {
  describe(`the DLedger conversions written by ${commit}`, () => {
    after(endAllProcesses)

    test('an unfinished one resumes, and a finished one opens', { timeout }, async () => {
      const [dir, manifest] = await unpackFixture(commit, 'conversion')
      const convertedBytes = async (to: string): Promise<number> => {
        const json = await offlineCommand(
          rootFolder,
          dir,
          `store convert -c broker.conf --to ${to} --json`,
        )
        return (JSON.parse(json) as { convertedBytes: number }).convertedBytes
      }
      ok((await convertedBytes('begun')) < (await convertedBytes('fresh')), 'the progress was lost')
      for (const store of ['begun', 'store']) {
        const { ports, running } = await serveConverted(rootFolder, dir, store)
        deepEqual(await readUnread(`127.0.0.1:${ports.namesrv}`, 2), manifest.unread)
        equal((await running.stop()).code, 0)
      }
    })
  })
}

for (const commit of writersOf('repaired')) {
  test(`a store that ${commit} has repaired keeps its messages and the files set aside`, {
    timeout,
  }, async (t) => {
    t.after(endAllProcesses)
    const [dir, manifest] = await unpackFixture(commit, 'repaired')
    const pattern = 'store/{damaged/*,config/*.rejected}'
    const saved = contentsOf(dir, pattern)
    equal(saved.size, 2)
    const { ports, running } = await serve(rootFolder, START, dir)
    const nameservers = `127.0.0.1:${ports.namesrv}`
    await assertHolds(nameservers, 'orders', manifest)
    deepEqual(await readUnread(nameservers, manifest.unread!.length), manifest.unread)
    equal((await running.stop()).code, 0)
    deepEqual(contentsOf(dir, pattern), saved)
  })
}

for (const commit of writersOf('founding')) {
  test(`a Raft group that ${commit} began to found gets the former master's offsets [full]`, {
    timeout,
  }, async (t) => {
    t.after(endAllProcesses)
    const [dir, manifest] = await unpackFixture(commit, 'founding')
    const group = await startGroup(rootFolder, dir)
    await group.waitUntilInSync()
    await assertHolds(group.namesrvAddr, 'orders', manifest)
    deepEqual(await readUnread(group.namesrvAddr, manifest.unread!.length), manifest.unread)
    await stopGroup(group)
  })
}

describe('cluster directories with two sites', () => {
  before(reserveSitePorts)
  afterEach(endAllProcesses)

  for (const [name, primary, standby] of [
    ['standby', SITES[0], SITES[1]],
    ['switched', SITES[1], SITES[0]],
  ] as const) {
    for (const commit of writersOf(name)) {
      test(`${name} of ${commit} keeps its roles, messages and offsets, and can switch [full]`, {
        timeout,
      }, async () => {
        const [dir, manifest] = await unpackFixture(commit, name)
        settle(dir, SITES_PORT)
        const saved = contentsOf(dir, '*/store/diverged/*')
        equal(saved.size > 0, name === 'switched')
        const namesrvs = await Promise.all(
          SITES.map((site) => startNode(rootFolder, dir, site, 'namesrv')),
        )
        // Each broker runs alone, so that it cannot learn its role from the other.
        for (const site of SITES) {
          const broker = await startNode(rootFolder, dir, site, 'broker')
          const { isMaster, role, switchedAtMs } = await statusOf(site)
          deepEqual([role, isMaster], site === primary ? ['primary', true] : ['standby', false])
          equal(switchedAtMs > 0, name === 'switched')
          equal((await broker.stop()).code, 0)
        }
        await Promise.all(namesrvs.map((one) => one.stop()))

        const running = await startSites(rootFolder, dir)
        await assertHolds(primary.nameservers, 'orders', manifest)
        await untilCopied(primary, standby)
        equal((await statusOf(standby)).reseededAtMs, 0)
        await using admin = await connectAdmin({ nameservers: standby.nameservers, logger: false })
        for await (const page of admin.standby.unreplicated())
          deepEqual(page, { records: [], problems: [] })
        deepEqual((await admin.standby.switch()).problems, [])
        await assertHolds(standby.nameservers, 'orders', manifest)
        deepEqual(await readUnread(standby.nameservers, manifest.unread!.length), manifest.unread)
        equal((await running.stop()).code, 0)
        deepEqual(contentsOf(dir, '*/store/diverged/*'), saved)
      })
    }
  }
})

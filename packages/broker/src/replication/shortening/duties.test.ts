import { deepEqual, equal, match, ok, rejects } from 'node:assert/strict'
import { test } from 'node:test'
import { Prng, silentLogger } from '@apogee/base'
import { drainPromises, SimClock, SimDisk } from '@apogee/env/sim'
import { messageStoreDefaults } from '@apogee/store'
import type { Shortening } from './plan-shortening.ts'
import { logFactsOf, shortenLog } from './shorten-log.ts'

type Deps = Parameters<typeof shortenLog>[1]
type Role = 'master' | 'slave' | 'standby' | 'member'

const LOG = '/store/commitlog/00000000000000000000'
const WALL_MS = 9000
const DIVERGED = { cause: 'diverged', at: 300 } as const
const EXPIRED = { cause: 'behind', expiredBelow: 500, isCopy: true } as const
const FORK = ['fork at 300', 'clear held offsets']
const PROGRESS = [
  'delays []',
  'save delays',
  'timers {}',
  'save timers',
  'remove CID_RMQ_SYS_TRANS',
]
const TABLES = ['offsets []', 'delete g', 'delete orders']

/** A broker whose tables record their changes. Its log ends at 500. */
class Scene {
  readonly clock = new SimClock({ wallStartMs: WALL_MS })
  readonly disk = new SimDisk({ clock: this.clock, prng: new Prng(1) })
  readonly calls: string[] = []
  readonly events: { event: string }[] = []
  readonly deletions = new Map<string, number>()
  readonly loggedDeletions = new Map<string, number>()
  readonly store = {
    options: { ...messageStoreDefaults, root: '/store', commitLogFileSize: 4096 },
    replication: { minOffset: 0, appended: 500 },
    maxPhysicalOffset: 500,
    lastStoreTimestamp: 0,
    hasQueuedMessages: true,
    minOffset: () => 0,
    maxOffset: () => 5,
    positionOf: (_topic: string, _queueId: number, offset: number) => offset * 100,
  }
  readonly deps: Deps

  constructor(role: Role) {
    const { clock, disk, store } = this
    this.write(LOG, Buffer.alloc(4096).fill(1, 0, 600))
    const add = (fields: { event: string }): number => this.events.push(fields)
    const values = {
      brokerRole: role === 'master' ? 'SYNC_MASTER' : 'SLAVE',
      enableDLegerCommitLog: role === 'member',
    }
    const change = (_: unknown, edit: () => object): Promise<void> => {
      this.calls.push(`site ${JSON.stringify(edit())}`)
      return Promise.reject(new Error('disk full'))
    }
    this.deps = {
      ...this.fakeTables(),
      env: { clock, disk },
      log: { ...silentLogger, warn: add, error: add },
      config: { values },
      siteFile: { isStandby: role === 'standby', change },
      store,
      stop: () => Promise.resolve(this.calls.push(`stop with ${this.logBytes} bytes`)),
    } as unknown as Deps
  }

  get logBytes(): number {
    return this.disk.contents().get(LOG)?.indexOf(0) ?? 0
  }

  /** The names and sizes of the files in diverged/. */
  get saved(): string[] {
    const sizeOf = (name: string): number => this.disk.stat(`/store/diverged/${name}`)!.size
    return this.disk.list('/store/diverged').map((name) => `${name} ${sizeOf(name)}`)
  }

  write(path: string, bytes: Buffer): void {
    this.disk.makeFolder(path.slice(0, path.lastIndexOf('/')))
    this.disk.open(path, { create: true }).close()
    this.disk.overwrite(path, bytes)
  }

  async run(shortening: Shortening): Promise<this> {
    await Promise.all([
      shortenLog(shortening, this.deps),
      this.clock.runForAsync(1000, drainPromises),
    ])
    return this
  }

  private fakeTables(): object {
    const add = (call: string): number => this.calls.push(call)
    const rows = ['g', 'CID_RMQ_SYS_TRANS'].map((group) => ({
      group,
      topic: 'orders',
      offsets: new Map([[0, 5]]),
    }))
    return {
      deleted: {
        entries: () => this.deletions,
        fit: (end: number) => add(`fit deletions to ${end}`),
      },
      loggedDeletions: { topics: this.loggedDeletions },
      repairs: { has: () => false },
      deletedGroups: { clear: () => add('clear deleted groups') },
      logBreaks: { addFork: (at: number) => add(`fork at ${at}`) },
      slaveOffsets: { clear: () => add('clear held offsets'), among: () => [] },
      offsets: {
        all: () => rows,
        merge: (entries: unknown) => add(`merge ${JSON.stringify(entries)}`),
        removeTable: (_topic: string, group: string) => add(`remove ${group}`),
        replaceAll: (all: unknown) => add(`offsets ${JSON.stringify(all)}`),
      },
      schedule: {
        load: (levels: unknown) => add(`delays ${JSON.stringify(levels)}`),
        onChange: () => add('save delays'),
      },
      timers: {
        progress: { load: (text: string) => add(`timers ${text}`) },
        onChange: () => add('save timers'),
      },
      groups: { all: () => [{ groupName: 'g' }], delete: (name: string) => add(`delete ${name}`) },
      topics: {
        all: () => [{ topicName: 'orders' }, { topicName: 'TBW102' }],
        isSystemTopic: (name: string) => name === 'TBW102',
        delete: (names: string[]) => add(`delete ${names.join()}`),
      },
    }
  }
}

const STOP = 'stop with 600 bytes'
const eventsOf = (it: Scene): string[] => it.events.map(({ event }) => event)

test('the facts include the role, the latest deletion and the age of the log', () => {
  for (const role of ['master', 'slave', 'standby', 'member'] as const) {
    const facts = logFactsOf(new Scene(role).deps, WALL_MS)
    deepEqual([facts.role, facts.lastDeletionAt, facts.ageMs], [role, -1, 0])
  }
  const it = new Scene('slave')
  it.deletions.set('a', 400).set('b', 200)
  it.store.lastStoreTimestamp = 1000
  const { ageMs, lastDeletionAt } = logFactsOf(it.deps, WALL_MS)
  deepEqual([ageMs, lastDeletionAt], [8000, 400])
  it.loggedDeletions.set('c', 450)
  deepEqual(logFactsOf(it.deps, WALL_MS).lastDeletionAt, 450)
})

for (const role of ['slave', 'standby'] as const) {
  test(`a diverged ${role} records a fork, adjusts its tables and stops before it saves and truncates its log`, async () => {
    const it = await new Scene(role).run(DIVERGED)
    deepEqual(it.calls, [...FORK, 'clear deleted groups', ...PROGRESS, STOP])
    deepEqual([it.logBytes, it.saved], [300, ['300-9000-kept.log 200']])
    const keep = '/store/diverged/300-9000-kept.log'
    deepEqual(it.events[0], {
      event: 'diverged_log_truncated',
      at: 300,
      end: 500,
      bytes: 200,
      keep,
    })
  })
}

test('a master keeps its progress, and also saves what it appended while it stopped', async () => {
  const it = new Scene('master')
  it.store.maxPhysicalOffset = 600
  await it.run({ cause: 'chosen', at: 300 })
  deepEqual(it.calls, [...FORK, 'clear deleted groups', STOP])
  deepEqual([it.saved, it.disk.list('/store/config')], [['300-9000-kept.log 300'], []])
})

test('a master that discards its whole log first lowers the offsets to the fork', async () => {
  const it = new Scene('master')
  it.deletions.set('other', 400)
  await it.run({ cause: 'chosen', at: 300 })
  deepEqual(it.calls.slice(0, 3), [
    ...FORK,
    'merge [{"group":"g","topic":"orders","offsets":[[0,3]]}]',
  ])
})

test('a slave that an operator has overruled starts over with the tables of its master', async () => {
  const it = await new Scene('slave').run({ cause: 'chosen', at: 300 })
  deepEqual(it.calls, [...FORK, 'clear deleted groups', ...PROGRESS, ...TABLES, STOP])
  deepEqual(eventsOf(it), ['diverged_log_truncated', 'log_truncated'])
})

test('a standby discards an expired log, even if it cannot save that it is not seeded', async () => {
  const it = new Scene('standby')
  it.store.replication.minOffset = 100
  await it.run(EXPIRED)
  const site = 'site {"isSeeded":false,"reseededAtMs":9000}'
  deepEqual(it.calls, [
    site,
    'clear deleted groups',
    'fit deletions to 500',
    ...PROGRESS,
    ...TABLES,
    STOP,
  ])
  deepEqual([it.logBytes, it.saved], [0, []])
  deepEqual(it.events.slice(0, 2), [
    { event: 'standby_reseed', end: 500 },
    { event: 'log_reseed', at: 100, end: 500, bytes: 400 },
  ])
})

test('a member saves a log that has not expired, and leaves its tables to the group', async () => {
  const it = await new Scene('member').run({ ...EXPIRED, expiredBelow: 0 })
  deepEqual([it.calls, it.logBytes, it.saved], [[STOP], 0, ['0-9000-kept.log 500']])
})

test('removing control records logs no error, unless the whole log is discarded with them', async () => {
  const control = { cause: 'control', at: 300 } as const
  deepEqual(eventsOf(await new Scene('slave').run(control)), ['log_truncated'])
  const uncommitted = await new Scene('member').run({ ...control, cause: 'uncommitted' })
  deepEqual(eventsOf(uncommitted), ['diverged_log_truncated', 'log_truncated'])
  const it = new Scene('slave')
  it.deletions.set('orders', 400)
  deepEqual(eventsOf(await it.run(control)), ['diverged_log_truncated', 'log_discarded'])
})

test('only a saved part without acknowledged messages evicts older parts', async () => {
  for (const [cause, count] of [
    ['uncommitted', 16],
    ['diverged', 21],
  ] as const) {
    const it = new Scene('slave')
    for (let i = 0; i < 20; i++) it.write(`/store/diverged/0-${i}.log`, Buffer.alloc(1))
    equal((await it.run({ cause, at: 300 })).saved.length, count)
  }
})

test('the file size changes only if the log is still empty', async () => {
  const it = new Scene('slave')
  const resized = { cause: 'resized', fileSize: 8192 } as const
  await it.run(resized)
  deepEqual([it.logBytes, it.disk.list('/store/config'), it.events], [600, [], []])
  it.store.maxPhysicalOffset = 0
  await it.run(resized)
  equal(it.logBytes, 0)
  ok([...it.disk.contents().values()].some((bytes) => Buffer.from(bytes).includes('8192')))
})

test('the log is not truncated if the part to remove cannot be saved', async () => {
  const it = new Scene('slave')
  it.disk.faults.failWhen(({ kind, path }) => kind === 'write' && path.includes('/diverged/'), {
    code: 'ENOSPC',
  })
  await rejects(it.run(DIVERGED), ({ cause, code, message }: Error & { code: string }) => {
    match(message, /could not be truncated.*ENOSPC/)
    return code === 'HA_LOG_NOT_CUT' && cause !== undefined
  })
  equal(it.logBytes, 600)
})

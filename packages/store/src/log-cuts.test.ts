import { deepEqual, equal, throws } from 'node:assert/strict'
import { test } from 'node:test'
import { silentLogger } from '@apogee/base'
import { type Cut, type ShortenedLog, shortenLog } from './shorten-log.ts'
import { makeWorld } from './testing/store-fixture.ts'
import { testRecord } from './testing/test-record.ts'

type Recovered = Extract<Cut, { cause: 'recovered' }>

const FILE_SIZE = 1000
const CHANGED = { isChanged: true, hasSaved: false }
const CLEAN: Recovered = {
  cause: 'recovered',
  recovered: { end: 1050, endDoubtful: false },
  crashed: false,
  mayHaveRest: true,
  isKnownEnd: true,
  sync: false,
}

/** A log of three files, which records how it is changed. The files in `used` begin with a record. */
class Log {
  readonly world = makeWorld(1)
  readonly calls: string[] = []
  readonly files = {
    fileSize: FILE_SIZE,
    minOffset: 0,
    isExpiring: false,
    isRecreated: (): boolean => false,
    fileStarts: () => [0, 1000, 2000],
    startOf: (offset: number) => offset - (offset % FILE_SIZE),
    pathOf: (start: number) => `/log/${start}`,
    readable: (offset: number) => this.world.disk.open(`/log/${offset - (offset % FILE_SIZE)}`),
    dropFirst: () => 'first',
    truncateAt: (at: number, sync: boolean) =>
      this.calls.push(`truncate ${at}${sync ? ' and sync' : ''}`),
    removeAll: () => this.calls.push('remove all'),
  }

  constructor(used = [0, 1000]) {
    const { disk } = this.world
    disk.makeFolder('/log')
    for (const start of this.files.fileStarts()) {
      const bytes = Buffer.alloc(FILE_SIZE)
      if (used.includes(start)) testRecord(start, { storeTimestamp: 0 }).copy(bytes)
      disk.open(`/log/${start}`, { create: true }).close()
      disk.overwrite(`/log/${start}`, bytes)
    }
  }

  cut(cut: object): ReturnType<typeof shortenLog> {
    const log = {
      files: this.files,
      options: { root: '/store' },
      deps: { ...this.world, log: silentLogger },
    }
    return shortenLog(log as unknown as ShortenedLog, cut as Cut)
  }

  /** The first offsets of the files that were saved in diverged/. */
  get saved(): number[] {
    return this.world.disk.list('/store/diverged').map((name) => Number.parseInt(name, 10))
  }
}

test('the first file is dropped if it has expired or was lost, and only the former counts as retention', () => {
  for (const cause of ['expired', 'lost']) {
    const log = new Log()
    log.files.isRecreated = () => cause === 'lost'
    const pending = new Set()
    deepEqual(log.cut({ cause, removals: { pending } }), CHANGED)
    deepEqual([[...pending], log.files.isExpiring], [['first'], cause === 'expired'])
  }
})

test('uncommitted records are truncated through the running log, and discarded ones directly in the files', () => {
  const log = new Log()
  const running = { truncate: (at: number) => log.calls.push(`cut ${at}`) }
  log.cut({ cause: 'uncommitted', log: running, at: 100 })
  log.cut({ cause: 'given_up', at: 0 })
  log.cut({ cause: 'given_up', at: null })
  deepEqual(log.calls, ['cut 100', 'truncate 0 and sync', 'remove all'])
  throws(() => log.cut({ cause: 'other' }), /unreachable/)
})

test('recovery changes nothing at the known end of a cleanly closed log', () => {
  const log = new Log()
  deepEqual(log.cut(CLEAN), { isChanged: false, hasSaved: false })
  deepEqual([log.calls, log.world.disk.list('/store')], [[], []])
  deepEqual(log.cut({ ...CLEAN, isKnownEnd: false, sync: true }), CHANGED)
  deepEqual(log.calls, ['truncate 1050 and sync'])
})

test('recovery saves a torn tail after a crash', () => {
  const log = new Log()
  deepEqual(log.cut({ ...CLEAN, crashed: true }), CHANGED)
  deepEqual([log.calls, log.world.disk.list('/store/damaged').length], [['truncate 1050'], 1])
})

test('recovery saves the files that have records after the end of the log', () => {
  const savedFor = (cut: Partial<Recovered>): number[] => {
    const log = new Log([0, 1000, 2000])
    const { hasSaved, isChanged } = log.cut({ ...CLEAN, ...cut })
    equal(hasSaved && isChanged, log.saved.length > 0)
    return log.saved
  }
  deepEqual(savedFor({}), [2000])
  deepEqual(savedFor({ recovered: { end: 1000, endDoubtful: false } }), [2000])
  deepEqual(savedFor({ recovered: { end: 1050, endDoubtful: true } }), [1000, 2000])
  deepEqual(savedFor({ mayHaveRest: false }), [])
})

import { deepEqual, equal, rejects, throws } from 'node:assert/strict'
import { test } from 'node:test'
import { ApogeeError, Prng, silentLogger } from '@apogee/base'
import { applyNow } from '@apogee/env'
import { drainPromises, SimClock, SimDisk } from '@apogee/env/sim'
import { STANDBY_ID_BASE } from '@apogee/protocol'
import { CONFIG_CHECKSUMS, ConfigChecksums, prepareFolders } from '@apogee/store'
import { BrokerConfig } from '../../config/broker-config.ts'
import type { BrokerConfigValues } from '../../config/config-table.ts'
import { LogBreaks } from '../../position/log-breaks.ts'
import { NO_SITE, SiteFile, type SiteState, sharedEndOf, withSites } from './site-state.ts'

type Values = Partial<BrokerConfigValues>

const PATH = '/store/config/site.json'
const MEMBER: Values = {
  enableDLegerCommitLog: true,
  dLegerSelfId: 'n1',
  dLegerPeers: 'n0-10.2.0.1:40911;n1-10.2.0.2:40911',
}

class Store {
  readonly clock = new SimClock()
  readonly disk = new SimDisk({ clock: this.clock, prng: new Prng(1) })
  readonly errors: { event?: string; table?: string }[] = []
  file!: SiteFile

  /** Returns the settings with the role applied. */
  start(values: Values = {}, isRehearsal = false): BrokerConfigValues {
    const config = BrokerConfig.of({ storePathRootDir: '/store', ...values })
    const log = { ...silentLogger, error: (fields: object) => this.errors.push(fields) }
    this.file = new SiteFile(config, { clock: this.clock, disk: this.disk, log }, isRehearsal)
    return config.values
  }

  async save(...edits: ((state: SiteState) => Partial<SiteState>)[]): Promise<void> {
    const { clock, disk, file } = this
    const checksums = new ConfigChecksums(`/store/${CONFIG_CHECKSUMS}`, { disk, log: silentLogger })
    const changes = Promise.all(edits.map((edit) => file.change(checksums, edit)))
    await Promise.all([changes, clock.runForAsync(1000, drainPromises)])
  }

  static async saved(state: Partial<SiteState>): Promise<Store> {
    const store = new Store()
    store.start()
    await store.save(() => state)
    return store
  }
}

function pick<T extends object>(from: T, like: Partial<T>): object {
  return Object.fromEntries(Object.keys(like).map((key) => [key, from[key as keyof T]]))
}

test('a store without a file is a primary in its configured role', () => {
  const store = new Store()
  const roles = [{}, { brokerRole: 'SLAVE', brokerId: 1 } as const, MEMBER].map((values) => {
    deepEqual(
      store.start(values),
      BrokerConfig.of({ storePathRootDir: '/store', ...values }).values,
    )
    return store.file.configured
  })
  deepEqual([roles, store.file.isStandby], [['master', 'slave', 'member'], false])
  deepEqual(store.file.state, {
    role: 'primary',
    epoch: 0,
    previousEpoch: 0,
    forkAt: 0,
    otherSites: [],
    standbyOf: '',
    ownFrom: -1,
    isSeeded: false,
    reseededAtMs: 0,
    followsRaft: false,
    group: '',
    promotion: '',
  })
})

test('a standby runs as a slave, regardless of its settings', () => {
  const store = new Store()
  const expected: Values = {
    enableDLegerCommitLog: false,
    brokerRole: 'SLAVE',
    haMasterAddress: '',
    haPeerProtocol: 'apogee',
    syncFromLastFile: false,
    dLegerClientAddress: '',
    dLegerExternalClientAddress: '',
  }
  deepEqual(pick(store.start({ ...MEMBER, standbyOf: 'a:9876' }), expected), expected)
  equal(
    store.start({ brokerRole: 'SLAVE', brokerId: 2, standbyOf: 'a:9876' }).brokerId,
    STANDBY_ID_BASE + 2,
  )
  equal(store.file.isStandby, true)
})

test('a promoted group of one runs as a Raft member, unless its settings decide that', async () => {
  const store = await Store.saved({ group: 'n0-10.2.0.1:10912' })
  const expected: Values = {
    enableDLegerCommitLog: true,
    dLegerSelfId: 'n0',
    dLegerPeers: 'n0-10.2.0.1:10912',
    brokerRole: 'SLAVE',
    brokerId: 1,
    flushDiskType: 'SYNC_FLUSH',
  }
  deepEqual(pick(store.start(), expected), expected)
  equal(store.start({ dLegerPeers: MEMBER.dLegerPeers! }).dLegerPeers, MEMBER.dLegerPeers)
  equal(store.start({ enableDLegerCommitLog: false }).enableDLegerCommitLog, false)
})

const SETTINGS: [string, Partial<SiteState> | null, string, Partial<SiteState>][] = [
  [
    'makes a new store an empty standby',
    null,
    'a:1',
    { role: 'standby', ownFrom: -1, isSeeded: false, otherSites: ['a:1'] },
  ],
  [
    'makes a primary a standby whose log may differ',
    { epoch: 3 },
    'a:1',
    { role: 'standby', ownFrom: 0, isSeeded: true },
  ],
  [
    'does not demote a promoted standby',
    { standbyOf: 'a:1', otherSites: ['c:1', 'a:1'] },
    'a:1',
    { role: 'primary', otherSites: ['c:1', 'a:1'] },
  ],
  [
    'replaces only the address when it changes',
    { standbyOf: 'a:1', otherSites: ['c:1', 'a:1'] },
    'a:2',
    { role: 'primary', standbyOf: 'a:2', otherSites: ['a:2', 'c:1'] },
  ],
  [
    'does not demote a promoted standby when a NameServer is added',
    { standbyOf: 'a:1' },
    'a:1;a:2',
    { role: 'primary', standbyOf: 'a:1;a:2' },
  ],
  [
    'keeps the fork of a demoted primary',
    { role: 'standby', ownFrom: 500 },
    'a:1',
    { ownFrom: 500, standbyOf: 'a:1' },
  ],
  [
    'promotes nothing when it is removed',
    { role: 'standby', standbyOf: 'a:1' },
    '',
    { role: 'standby', standbyOf: 'a:1' },
  ],
]

for (const [effect, saved, standbyOf, expected] of SETTINGS) {
  test(`standbyOf ${effect}`, async () => {
    const store = saved === null ? new Store() : await Store.saved(saved)
    store.start({ standbyOf })
    deepEqual(pick(store.file.state, expected), expected)
  })
}

test('a rehearsal copy belongs to no site', async () => {
  const store = await Store.saved({ role: 'standby' })
  store.start({ standbyOf: 'a:9876' }, true)
  equal(store.file.state, NO_SITE)
})

test('changes apply in order, and `settled` waits for them', async () => {
  const store = await Store.saved({ epoch: 1 })
  const saving = store.save(
    ({ epoch }) => ({ epoch: epoch + 1 }),
    ({ epoch }) => ({ epoch: epoch * 10 }),
  )
  equal(store.file.state.epoch, 1)
  await store.file.settled()
  equal(store.file.state.epoch, 20)
  await saving
})

test('a change that cannot be saved is logged and not applied, and the next one succeeds', async () => {
  const store = await Store.saved({ epoch: 1 })
  store.disk.faults.failWhen(({ kind, path }) => kind === 'write' && path.includes('site.json'), {
    code: 'ENOSPC',
  })
  await rejects(
    store.save(() => ({ role: 'standby' })),
    { code: 'ENOSPC' },
  )
  deepEqual(pick(store.errors[0]!, { event: '', table: '' }), {
    event: 'table_file_failed',
    table: 'site',
  })
  store.disk.faults.clear()
  await store.save(() => ({ epoch: 2 }))
  deepEqual(store.file.state, { ...NO_SITE, epoch: 2 })
})

test('both copies of the file have the latest role', async () => {
  for (const lost of [PATH, `${PATH}.bak`]) {
    const store = await Store.saved({ epoch: 1 })
    await store.save(() => ({ role: 'standby' }))
    const files = store.disk.contents()
    deepEqual(files.get(`${PATH}.bak`), files.get(PATH))
    store.disk.remove(lost)
    store.start()
    equal(store.file.isStandby, true)
  }
})

test('a flipped bit does not change the epoch', async () => {
  const store = await Store.saved({ epoch: 1 })
  store.disk.corrupt(PATH, Buffer.from(store.disk.contents().get(PATH)!).indexOf('1'), 2)
  store.start()
  equal(store.file.state.epoch, 1)
})

test('a file that lacks a field is refused', async () => {
  const store = await Store.saved({ role: undefined } as unknown as SiteState)
  throws(() => store.start(), { code: 'CONFIG_FILE_DAMAGED' })
})

test('at most four other sites are kept, newest first', () => {
  deepEqual(withSites(['a', 'b', 'c', 'd'], 'e', '', 'b'), ['e', 'b', 'a', 'c'])
})

test("the primary's retention applies unless it is set, until standbyOf names another site", async () => {
  const followed = {
    site: 'a:9876',
    settings: { fileReservedTime: '720', deleteWhen: 'never', maxMessageSize: '1' },
  }
  const store = await Store.saved({ role: 'standby', standbyOf: 'a:9876', followed })
  const { deleteWhen, fileReservedTime, maxMessageSize } = store.start({
    standbyOf: 'a:9876;a2:9876',
  })
  deepEqual([fileReservedTime, deleteWhen, maxMessageSize], [720, '04', 4 << 20])
  equal(store.start({ fileReservedTime: 72 }).fileReservedTime, 72)
  equal(store.start({ standbyOf: 'c:9876' }).fileReservedTime, 72)
  equal(store.file.state.standbyOf, 'c:9876')
  deepEqual(
    [
      store.file.isSyncMaster,
      store.start({ brokerRole: 'SYNC_MASTER' }) && store.file.isSyncMaster,
    ],
    [false, true],
  )
})

test('a file with malformed facts about the primary is damaged', async () => {
  for (const followed of [{ site: 1 }, { site: 'a:1', settings: null }, 'a:1']) {
    const store = await Store.saved({ followed: followed as never })
    const cause = new ApogeeError('CONFIG_BAD_VALUE', 'a field is missing or has the wrong type')
    throws(() => store.start(), { code: 'CONFIG_FILE_DAMAGED', cause })
  }
})

test("the shared log ends where a former primary's own records begin", () => {
  const ends = [-1, 0, 400, 900].map((ownFrom) => sharedEndOf({ ownFrom }, 500))
  deepEqual(ends, [500, 0, 400, 500])
})

test('a restored store with standbyOf is a standby that can be promoted', () => {
  const seeded = [false, true].map((isRestored) => {
    const store = new Store()
    const breaks = new LogBreaks()
    breaks.markLoss(isRestored ? 'restored' : 'lost')
    prepareFolders(store.disk, ['/store/config'])
    const chunks = [Buffer.from(breaks.encode())]
    applyNow(store.disk, [{ kind: 'replace', path: '/store/config/logBreaks.json', chunks }])
    store.start({ standbyOf: '10.2.0.100:9876' })
    equal(store.file.isStandby, true)
    return store.file.state.isSeeded
  })
  deepEqual(seeded, [false, true])
})

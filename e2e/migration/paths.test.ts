// Follows the recommended paths of docs/operating/migrating.md: rehearse, check, switch and roll back.

import { equal, ok, rejects } from 'node:assert/strict'
import { copyFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, type TestContext, test } from 'node:test'
import { apogeeCommand } from '../harness/apogee.ts'
import { endAllProcesses, freePorts } from '../harness/processes.ts'
import { RawClient } from '../harness/raw-client.ts'
import { until } from '../harness/until.ts'
import { isSelected } from '../programs/driver.ts'
import { configureGroup, controllerConfs, syncStateSet } from './controller-pair.ts'
import { JOURNEY_CONF, Journey } from './journey.ts'
import {
  APACHE_VERSIONS,
  type ApacheVersion,
  BROKER_NAME,
  type Member,
  type Site,
  STEP_MS,
} from './site.ts'

/** The request of `mqadmin switchTimerEngine`. */
const SWITCH_TIMER_ENGINE = 5001

async function restoreBackup(site: Site, store: string): Promise<void> {
  const backup = join(site.dir, 'backup')
  await site.command('backup', '-b', BROKER_NAME, '--to', backup)
  await apogeeCommand(['restore', backup, '--store', store])
}

async function fromPair(t: TestContext, version: ApacheVersion): Promise<void> {
  const journey = await Journey.start(t, version, [
    { brokerRole: version === '4.9' ? 'SYNC_MASTER' : 'ASYNC_MASTER' },
    { brokerRole: 'SLAVE', brokerId: 1 },
  ])
  const { site } = journey
  const [master, slave] = site.members as [Member, Member]

  await site.check()
  await journey.rehearse((store) => restoreBackup(site, store))
  for (const member of site.members) await site.configure(member, member.conf)

  await site.replace(slave, 'apogee')
  await site.replicated()
  await site.check()
  await site.prepareStop()
  await journey.switchMaster('to Apogee', () => site.replace(master, 'apogee'))
  await site.replaceNamesrv('apogee')
  await site.replicated()

  await site.replaceNamesrv('apache')
  await journey.switchMaster('back to Apache', () => site.replace(master, 'apache'))
  await site.replace(slave, 'apache')
  await journey.finish()
}

async function fromDLedger(t: TestContext, version: ApacheVersion): Promise<void> {
  const port = await freePorts(3)
  const peers = [0, 1, 2].map((index) => `n${index}-127.0.0.1:${port + index}`)
  const group = {
    enableDLegerCommitLog: true,
    dLegerGroup: BROKER_NAME,
    dLegerPeers: peers.join(';'),
  }
  const confs = peers.map((_, index) => ({ ...group, dLegerSelfId: `n${index}` }))
  const journey = await Journey.start(t, version, confs)
  const { site } = journey
  const { members } = site
  const newStore = ({ dir }: Member): string => join(dir, 'converted')
  const convert = ({ dir }: Member, to: string, ...flags: string[]): Promise<string> =>
    apogeeCommand(['store', 'convert', '-c', join(dir, 'broker.conf'), '--to', to, ...flags])

  await site.check()
  await journey.rehearse(async (store) => await convert(await site.master(), store, '--rehearsal'))
  for (const member of members) {
    const { storePathCommitLog: _, ...kept } = member.conf
    await site.configure(member, { ...kept, storePathRootDir: newStore(member) })
    await convert(member, newStore(member), '--ahead')
  }

  await site.prepareStop()
  const oldConfig = join(site.dir, 'old-leader.conf')
  await journey.switchMaster('to Apogee', async () => {
    const last = await site.master()
    copyFileSync(join(last.dir, 'broker.conf'), oldConfig)
    await journey.stopApache(...members.filter((one) => one !== last), last)
    await Promise.all(
      members.map(async (member) => {
        await convert(member, newStore(member))
        await site.start(member, 'apogee')
      }),
    )
  })
  await site.replicated()
  await site.check('--old-config', oldConfig)
  await site.replaceNamesrv('apogee')

  await site.replaceNamesrv('apache')
  const leader = await site.master()
  const followers = members.filter((member) => member !== leader)
  await site.command('broker', 'set-members', peers[members.indexOf(leader)]!, '--yes')
  await Promise.all(followers.map((member) => site.stop(member)))
  leader.conf = { ...leader.conf, enableDLegerCommitLog: false }
  await journey.switchMaster('back to Apache', () => site.replace(leader, 'apache'))
  const slave = followers[0]!
  slave.conf = { ...slave.conf, enableDLegerCommitLog: false, brokerRole: 'SLAVE', brokerId: 1 }
  await site.start(slave, 'apache')
  await journey.finish()
}

async function fromController(t: TestContext, version: ApacheVersion): Promise<void> {
  const journey = await Journey.start(t, version, await controllerConfs())
  const { site } = journey
  const master = await site.master()
  const slave = site.members.find((one) => one !== master)!
  const old = { master: master.conf, slave: slave.conf }

  await site.check()
  await journey.rehearse((store) => restoreBackup(site, store))
  const witness = await configureGroup(site, master, slave)

  await site.prepareStop()
  await journey.switchMaster('to Apogee', async () => {
    await journey.stopApache(slave, master)
    await Promise.all([witness, slave, master].map((one) => site.start(one, 'apogee')))
  })
  await site.replicated()
  await site.check()

  // The controller can have elected the slave during the shutdown.
  const electable = await syncStateSet(String(old.master['controllerAddr']))
  const [first, second] = electable.includes(master.address) ? [master, slave] : [slave, master]
  await site.command('broker', 'lead', `${BROKER_NAME}/${first.conf['dLegerSelfId']}`)
  await site.stop(second)
  master.conf = old.master
  slave.conf = old.slave
  await journey.switchMaster('back to Apache', () => site.replace(first, 'apache'))
  await site.stop(witness)
  await site.start(second, 'apache')
  await journey.finish()
}

async function fromRocksDb(t: TestContext, version: ApacheVersion): Promise<void> {
  const rocksDb = {
    storeType: 'defaultRocksDB',
    timerRocksDBEnable: true,
    timerStopEnqueue: true,
    transRocksDBEnable: true,
    transWriteOriginTransHalfEnable: false,
  }
  const journey = await Journey.start(t, version, [rocksDb])
  const { site } = journey
  const master = site.members[0]!

  await rejects(site.check(), /Do not continue/)
  const client = await RawClient.connect(master.address)
  equal((await client.request(SWITCH_TIMER_ENGINE, { E_T: 'F' })).code, 0)
  client.close()
  await site.command(
    'broker',
    'set-config',
    'transWriteOriginTransHalfEnable',
    'true',
    '-b',
    master.address,
    '--yes',
  )
  await until('the transactions in RocksDB are decided', STEP_MS, () =>
    site.check().then(() => true),
  )
  await journey.rehearse((store) => restoreBackup(site, store))

  const successor = await site.add(JOURNEY_CONF)
  const plain = successor.conf
  successor.conf = { ...plain, ...rocksDb, brokerRole: 'SLAVE', brokerId: 1 }
  await site.start(successor, 'apogee')
  await site.replicated()
  await site.check()
  await rejects(site.check('--old-config', join(master.dir, 'broker.conf')), /is in use/)
  await site.prepareStop()
  await journey.switchMaster('to Apogee', async () => {
    await journey.stopApache(master)
    await site.check('--old-config', join(master.dir, 'broker.conf'))
    successor.conf = { ...plain, ...rocksDb }
    await site.replace(successor, 'apogee')
  })

  successor.conf = plain
  await journey.switchMaster('back to Apache', () => site.replace(successor, 'apache'))
  await journey.finish()
}

const cases = Object.entries({ pair: fromPair, dledger: fromDLedger })
  .flatMap(([name, run]) =>
    APACHE_VERSIONS.map((version) => ({ title: `${name} ${version}`, run, version })),
  )
  .concat(
    { title: 'controller 5.5', run: fromController, version: '5.5' },
    { title: 'rocksdb 5.5', run: fromRocksDb, version: '5.5' },
  )
  .filter(({ title }) => isSelected(title))
const isPauseSelected = process.env['APOGEE_CASE']?.includes('pause') === true
ok(
  cases.length > 0 || isPauseSelected,
  'APOGEE_CASE must be pair, dledger, controller, rocksdb, pause, 4.9 or 5.5',
)

afterEach(endAllProcesses)

for (const { run, title, version } of cases) {
  test(`${title} migrates and rolls back without loss or reordering`, { timeout: 900_000 }, (t) =>
    run(t, version),
  )
}

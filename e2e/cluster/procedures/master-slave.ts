// The procedures for masters with slaves.
import { deepEqual, match, notEqual, ok } from 'node:assert/strict'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { TestContext } from 'node:test'
import { startApogeeProcess } from '../../harness/apogee.ts'
import type { BrokerNode } from '../../harness/broker-node.ts'
import type { ClientProgram } from '../../harness/client-program.ts'
import { temporaryFolder } from '../../harness/processes.ts'
import { until } from '../../harness/until.ts'
import { logFileNames } from '../compare-logs.ts'
import { sendOnce } from '../one-send.ts'
import { TOPIC, untilAnswers, WAIT_MS } from '../witness-steps.ts'
import { storedBodies } from './application.ts'
import { FILE_SIZES, openHttpPort, restart, Site, snapshot, untilLogged } from './site.ts'

const OK = 0
const SLAVE_NOT_AVAILABLE = 11
const DIVERGED = /only the master has \d+ messages .*stored .* only slave 1 has \d+ messages/s

export async function synchronousPair(t: TestContext, jvm: ClientProgram): Promise<void> {
  const conf = { haSharedSecret: 'the secret of this pair' }
  const site = await Site.prepare(t, jvm, { topology: 'sync-replica', conf })
  await site.start()
  const { master, slave } = site.cluster
  await site.procedure('recovery.md#a-slave-does-not-follow', async () => {
    await restart(slave, { haSharedSecret: 'the secret of another pair' })
    await untilAnswers(slave, '/readyz', /^503/)
    const isAlone = async (): Promise<boolean> =>
      (await sendOnce(master.address, TOPIC)) === SLAVE_NOT_AVAILABLE
    await until('SLAVE_NOT_AVAILABLE', WAIT_MS, isAlone)
    await site.shows('cluster replicas', /HA_SECRET_WRONG/)
    await site.shows(`broker replication -b ${slave.address}`, /SLAVE/)
    await restart(slave, conf)
    await untilAnswers(slave, '/readyz', /^200/)
  })
  await damagedMessage(site)
  await lostStores(site)
}

async function damagedMessage(site: Site): Promise<void> {
  await site.procedure('recovery.md#messages-are-damaged', async () => {
    const { master } = site.cluster
    const [oldest] = await site.application.catchUp()
    await master.stop()
    const file = join(master.logDir, logFileNames(master.logDir)[0]!)
    const bytes = readFileSync(file)
    bytes.write('?', bytes.indexOf(oldest!.body, oldest!.logOffset))
    writeFileSync(file, bytes)
    await master.start()
    await site.untilNoLag()
    await storedBodies(site.cluster)
    await untilLogged([master], /log_damaged|record_damaged/)
    await untilAnswers(master, '/metrics', /^apogee_storage_damaged_records_total\S* [1-9]/m)
  })
}

async function lostStores(site: Site): Promise<void> {
  const { master, slave } = site.cluster
  const name = 'recovery.md#a-store-is-lost-or-restored'
  await site.procedure(`${name} empty master`, async () => {
    await master.loseDisk()
    await master.start()
    await site.untilNoLag()
  })
  await site.procedure(`${name} empty slave`, async () => {
    await slave.loseDisk()
    await slave.start()
    await site.untilNoLag()
  })
  await site.procedure(`${name} restored master`, async () => {
    const backup = await site.backUp()
    await site.application.sends()
    await master.loseDisk()
    await site.restore(backup, master)
    await master.start()
    await site.untilNoLag()
  })
}

export async function twoPairs(t: TestContext, jvm: ClientProgram): Promise<void> {
  const site = await Site.prepare(t, jvm, { topology: 'async-replica', masters: 2 })
  await site.start()
  const { application, cluster } = site
  const { master, slave } = cluster
  await site.procedure('recovery.md#another-broker-has-the-address', async () => {
    await restart(slave, { haMasterAddress: cluster.masters[1]!.haAddress })
    await untilLogged([slave], /HA_IDENTITY_WRONG/)
    await application.sends()
    await restart(slave, { haMasterAddress: master.haAddress })
    await site.untilNoLag()
  })
  await site.procedure('recovery.md#two-brokers-claim-one-name', async () => {
    const second = await cluster.placeCopyOf(master)
    openHttpPort(second)
    await second.start()
    await untilLogged([second], /BROKER_REPLACED/)
    notEqual(await sendOnce(second.address, TOPIC), OK)
    match(await site.shows('doctor', /tries to register/), new RegExp(second.address))
    await application.sends()
    cluster.nodes.push(second)
    await restart(second, { brokerRole: 'SLAVE', brokerId: 2 })
    await site.untilNoLag()
  })
  await site.procedure('cluster-changes.md#retiring-a-broker', async () => {
    await site.apogee('broker retire broker-b --dry-run')
    match(await site.apogee('broker retire broker-b --yes'), /broker-b is retired/)
    for (const node of cluster.nodes) if (node.brokerName === 'broker-b') await node.stop()
    application.mayDelete(({ brokerName }) => brokerName === 'broker-b')
  })
}

export async function asynchronousPair(t: TestContext, jvm: ClientProgram): Promise<void> {
  const site = await Site.prepare(t, jvm, { topology: 'async-replica' })
  await site.start()
  const { application } = site
  const { master: first, slave: second } = site.cluster
  let lost: string[] = []
  await site.procedure('recovery.md#a-master-is-lost-for-good', async () => {
    await application.mayLoseDuring(async () => {
      await site.leaveBehind(second)
      await first.kill()
    })
    await second.start()
    await site.shows('doctor', /has no master/)
    await restart(second, { brokerRole: 'ASYNC_MASTER', brokerId: 0 })
    await application.sends()
    lost = (await application.removed()).map(({ body }) => body)
  })
  await site.procedure('recovery.md#logs-have-diverged keep the master', async () => {
    first.set({ brokerRole: 'SLAVE', brokerId: 1 })
    await first.start()
    await untilLogged([first], /HA_DIVERGED_TOO_FAR/)
    await site.shows('doctor', DIVERGED)
    const saved = await bodiesInCopy(first)
    deepEqual(
      lost.filter((body) => !saved.has(body)),
      [],
    )
    await site.apogee('broker resolve-divergence -b broker-a --keep master --yes')
    await site.untilNoLag()
    ok(existsSync(join(first.storeDir, 'diverged')))
  })
  await keepSlave(site, second, first)
}

/** The master is restored while its slave is down, and the consumer reads beyond the end of the slave's log. */
async function keepSlave(site: Site, master: BrokerNode, slave: BrokerNode): Promise<void> {
  const { application } = site
  await site.procedure('recovery.md#logs-have-diverged keep the slave', async () => {
    const backup = await site.backUp()
    await application.sends()
    await application.mayLoseDuring(async () => {
      await site.untilNoLag()
      await slave.stop()
      await application.catchUp()
      await master.loseDisk()
      await site.restore(backup, master)
      await master.start()
      await application.sends(120)
      await slave.start()
      await site.shows('doctor', DIVERGED)
      await site.apogee('broker resolve-divergence -b broker-a --keep slave --yes')
    })
    await site.untilNoLag()
  })
}

/** Starts a snapshot of the broker's store as in a restore rehearsal, and reads its messages. */
async function bodiesInCopy(node: BrokerNode): Promise<Set<string>> {
  const dir = temporaryFolder('rehearsal')
  await snapshot(node, node.storeDir, join(dir, 'rehearsal'))
  const settings = Object.entries({ grpcServerPort: 0, brokerName: node.brokerName, ...FILE_SIZES })
  const words = [
    ...'--store rehearsal --namesrv-port 0 --port 0 --http-port 0'.split(' '),
    ...settings.flatMap(([key, value]) => ['--set', `${key}=${value}`]),
  ]
  const { ports, running } = await startApogeeProcess('start', words, dir)
  try {
    return await storedBodies({ namesrvAddr: `127.0.0.1:${ports.namesrv}`, options: {} })
  } finally {
    await running.stop()
  }
}

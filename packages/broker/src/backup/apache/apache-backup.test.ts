import { deepEqual, equal, match, ok, rejects, throws } from 'node:assert/strict'
import { test } from 'node:test'
import { Prng, silentLogger } from '@apogee/base'
import { RequestCode, ResponseCode } from '@apogee/protocol'
import { readRehearsalMark } from '@apogee/store'
import { Broker } from '../../broker.ts'
import { BrokerConfig } from '../../config/broker-config.ts'
import { type BrokerNode, ClusterWorld } from '../../replication/slave/testing/cluster-world.ts'
import { SMALL_FILES } from '../../replication/testing/small-files.ts'
import { heartbeatRequest } from '../../testing/requests.ts'
import { restoreBackup } from '../restore-backup.ts'
import type { BackupResult } from '../take-backup.ts'
import { APACHE_HA_PORT, ApacheMaster } from '../testing/apache-master.ts'
import { BackupLoad } from '../testing/backup-load.ts'
import { BackupMachine, expireFiles, FOLDER } from '../testing/backup-machine.ts'

const VALUES = { ...SMALL_FILES, messageDelayLevel: '1s 2s 3s', transactionCheckInterval: 1000 }

class Scene {
  readonly cluster = new ClusterWorld(1)
  readonly master = this.cluster.node('10.0.0.1', VALUES)
  readonly machine = new BackupMachine(this.cluster, () => this.master.address)
  apache!: ApacheMaster

  static async withMessages(count: number): Promise<Scene> {
    const scene = new Scene()
    await scene.cluster.startNameServers()
    await scene.master.start()
    scene.apache = new ApacheMaster(scene.cluster, scene.master)
    await scene.send(count)
    return scene
  }

  /** Six of these messages fill a file. */
  async send(count: number, topic = 'orders', node = this.master): Promise<void> {
    for (let i = 0; i < count; i++) await this.cluster.send(node, topic, `m${i}`.padEnd(10_000))
  }

  start(): Promise<BackupResult> {
    return this.machine.start({ source: this.apache.sourceFor(this.machine) })
  }

  backUp(started = this.start()): Promise<BackupResult> {
    return this.cluster.settle(started, 200_000)
  }

  async untilStreaming(): Promise<void> {
    await this.cluster.until(() => (this.apache.connections[1]?.reports.length ?? 0) > 1)
  }

  async copy(): Promise<BrokerNode> {
    const node = this.cluster.node('10.0.5.1', { ...VALUES, namesrvAddr: '' })
    await this.machine.restoreTo(node)
    const deps = { env: node.simHost.boot(), log: silentLogger, hasOwnNameServer: true }
    node.broker = new Broker(BrokerConfig.of(node.values), deps)
    await this.cluster.settle(node.broker.start())
    return node
  }
}

test('a backup acknowledges only offsets whose sends have timed out, and is then never in sync', async () => {
  const scene = await Scene.withMessages(14)
  const { apache, cluster, master } = scene
  Object.assign(apache.settings, { brokerRole: 'SYNC_MASTER', slaveTimeout: 20_000 })
  const { end, lastRecord } = (await scene.backUp()).manifest
  await scene.send(8)
  const sentMs = cluster.world.clock.monotonicMs()
  const { copiedBytes, manifest } = await scene.backUp()
  ok(copiedBytes <= manifest.end - end)
  const { connections } = apache
  deepEqual(
    connections.map(({ reports }) => reports[0]),
    [0, 1, 0, lastRecord!.offset],
  )
  ok(connections[3]!.atMs > sentMs + 21_000)
  deepEqual(new Set(connections.flatMap(({ reports }) => reports.slice(1))), new Set([-(2 ** 31)]))
  ok(connections[1]!.reports.length > 3, 'the connection is kept alive')
  deepEqual(
    await cluster.allTexts(await scene.copy(), 'orders'),
    await cluster.allTexts(master, 'orders'),
  )
  ok(connections.every(({ isOpen }) => !isOpen))
})

test('a backup reads from the client port if its first report would be in sync', async () => {
  const scene = await Scene.withMessages(14)
  scene.apache.settings['haMaxGapNotInSync'] = 100_000
  await scene.backUp()
  equal(scene.apache.connections.length, 2)
  await scene.send(7)
  await scene.backUp()
  equal(scene.apache.connections.length, 2)
  equal((await scene.cluster.allTexts(await scene.copy(), 'orders')).length, 21)
})

test('a backup in controller mode avoids the replication port, and allows for unconfirmed records', async () => {
  const scene = await Scene.withMessages(14)
  const { apache, cluster, master } = scene
  const slave = cluster.slave('10.0.0.2', VALUES)
  await slave.start()
  await cluster.pass(3000)
  slave.simHost.pause()
  const confirmed = master.services.store.maxPhysicalOffset
  await scene.send(1)
  apache.settings['enableControllerMode'] = true
  const { manifest } = await scene.backUp()
  deepEqual(manifest.origin.apache, { dispatched: confirmed, omissions: [] })
  deepEqual(apache.connections, [])
  equal((await cluster.allTexts(await scene.copy(), 'orders')).length, 15)
})

test('a backup leaves the replication port of a 4.x SYNC_MASTER when its slave stops', async () => {
  const scene = await Scene.withMessages(30)
  const { apache, cluster } = scene
  const slave = cluster.slave('10.0.0.2', VALUES)
  await slave.start()
  await cluster.pass(3000)
  Object.assign(apache, { isVersion5: false, slaves: [slave.address] })
  apache.settings['brokerRole'] = 'SYNC_MASTER'
  const started = scene.start()
  await scene.untilStreaming()
  slave.simHost.pause()
  await cluster.until(() => !apache.connections[1]!.isOpen, 2500)
  match((await scene.backUp(started)).warnings.join(), /client port/)
  equal(apache.connections.length, 2)
  equal((await cluster.allTexts(await scene.copy(), 'orders')).length, 30)
})

test('a backup survives retention and a restart, and keeps the offsets of expired queues', async () => {
  for (const event of ['retention', 'restart']) {
    const scene = await Scene.withMessages(3)
    const { apache, machine, master } = scene
    await scene.send(20, 'later')
    const started = scene.start()
    await scene.untilStreaming()
    if (event === 'retention') expireFiles(master)
    else {
      master.kill()
      await master.start()
      apache.listen()
    }
    const { manifest } = await scene.backUp(started)
    equal(manifest.min > 0, event === 'retention')
    deepEqual(await machine.verify(), [])
    const { store } = (await scene.copy()).services
    deepEqual([store.maxOffset('orders', 0), store.maxOffset('later', 0)], [3, 20])
  }
})

test('a copy has no messages of deleted topics', async () => {
  const scene = await Scene.withMessages(0)
  const { cluster, master } = scene
  equal((await scene.backUp()).manifest.end, 0)
  for (const topic of ['deleted', 'empty', 'reused']) {
    for (const queueId of [0, 0, 1]) await cluster.send(master, topic, 'old', queueId)
    await cluster.deleteTopic(master, topic)
    if (topic !== 'deleted') await cluster.createTopic(master, topic)
  }
  await cluster.send(master, 'reused', 'new')
  await scene.backUp()
  const copy = await scene.copy()
  const { store, topics } = copy.services
  equal(topics.select('deleted'), undefined)
  deepEqual([store.maxOffset('empty', 0), store.maxOffset('reused', 1)], [0, 0])
  deepEqual(await cluster.allTexts(copy, 'reused'), ['new'])
})

test('a copy delivers the delayed, timer, transactional and POP messages that were pending', async () => {
  const scene = await Scene.withMessages(0)
  const { cluster, master } = scene
  const load = new BackupLoad(cluster, new Prng(1))
  load.address = master.address
  for (let i = 0; i < 40; i++) await cluster.settle(load.send().then(() => load.pop(0.5)))
  await scene.backUp()
  master.kill()
  load.address = (await scene.copy()).address
  const heartbeat = heartbeatRequest({ group: 'other', producerGroup: 'p' })
  await cluster.settle(load.client.invoke(load.address, heartbeat, 3000))
  const pending = new Set(
    load.acknowledged.map(({ id }) => id).filter((id) => !load.finished.has(id)),
  )
  for (let i = 0; i < 100 && pending.size > 0; i++) {
    for (const id of await cluster.settle(load.pop(1))) pending.delete(id)
    await cluster.pass(500)
  }
  deepEqual([...pending], [])
})

test('another store, a wrong replication port and unsupported modes are errors', async () => {
  const scene = await Scene.withMessages(2)
  const { apache, cluster, machine } = scene
  await scene.backUp()
  const node = cluster.node('10.0.0.3', { ...VALUES, namesrvAddr: '' })
  await node.start()
  await scene.send(3, 'orders', node)
  const other = new ApacheMaster(cluster, node)
  for (const port of [APACHE_HA_PORT, 1]) {
    const source = apache.sourceFor(machine, { host: node.host, port })
    await rejects(machine.backUp({ source }), { code: 'BACKUP_REPLICATION_PORT' })
  }
  ok(other.connections.flatMap(({ reports }) => reports).every((offset) => offset <= 0))
  for (const haAddress of [undefined, null]) {
    const source = other.sourceFor(machine, haAddress)
    await rejects(machine.backUp({ source }), { code: 'BACKUP_SOURCE_DIVERGED' })
  }
  for (const [key, value, code] of [
    ['brokerName', 'broker-b', 'BACKUP_OTHER_STORE'],
    ['mappedFileSizeCommitLog', 'large', 'BACKUP_NOT_SUPPORTED'],
    ['brokerRole', 'SLAVE', 'BACKUP_SOURCE_NOT_MASTER'],
    ['enableDLegerCommitLog', true, 'BACKUP_SOURCE_DLEDGER'],
  ] as const) {
    apache.settings[key] = value
    await rejects(scene.backUp(), { code })
  }
})

test('a table that the master denies fails the backup', async () => {
  const { apache, machine } = await Scene.withMessages(1)
  const source = apache.sourceFor(machine)
  for (const code of [RequestCode.GET_TOPIC_STATS_INFO, RequestCode.GET_TIMER_CHECK_POINT]) {
    const invoke: typeof source.invoke = async (address, request) => ({
      ...(await source.invoke(address, request)),
      ...(request.code === code && { code: ResponseCode.NO_PERMISSION }),
    })
    await rejects(machine.backUp({ source: { ...source, invoke } }), {
      code: 'BACKUP_NO_PERMISSION',
    })
  }
})

test('a copy cannot join a cluster, unless it was restored for production', async () => {
  const scene = await Scene.withMessages(1)
  const { cluster, machine } = scene
  await scene.backUp()
  const copy = await scene.copy()
  const body = Buffer.from(`namesrvAddr=${cluster.nameservers[0]}`)
  const { remark } = await cluster.ask(copy.address, {
    code: RequestCode.UPDATE_BROKER_CONFIG,
    body,
  })
  match(remark!, /REHEARSAL_NOT_ISOLATED/)
  copy.kill()
  const refused = { code: 'REHEARSAL_NOT_ISOLATED' }
  throws(() => copy.boot(), refused)
  const deps = { env: copy.env!, log: silentLogger, hasOwnNameServer: true }
  for (const values of [
    { brokerRole: 'SLAVE', brokerId: 1 },
    { haMasterAddress: '10.0.0.1:10912' },
    { storePathCommitLog: '/production/commitlog' },
    { fetchNamesrvAddrByAddressServer: true },
    {
      enableDLegerCommitLog: true,
      dLegerGroup: 'g',
      dLegerSelfId: 'n0',
      dLegerPeers: 'n0-10.0.5.1:40911',
    },
  ] as const) {
    throws(() => new Broker(BrokerConfig.of({ ...copy.values, ...values }), deps), refused)
  }
  await cluster.settle(restoreBackup(FOLDER, '/store', { ...machine.env, isRehearsal: false }))
  equal(readRehearsalMark(machine.env.disk, '/store'), null)
})

test('a backup retries while a starting Apache 4 broker cannot report its runtime info', async () => {
  const scene = await Scene.withMessages(2)
  const source = scene.apache.sourceFor(scene.machine)
  let failures = 2
  const invoke: typeof source.invoke = async (address, request) => {
    const response = await source.invoke(address, request)
    if (request.code !== RequestCode.GET_BROKER_RUNTIME_INFO || failures-- <= 0) return response
    return {
      ...response,
      code: ResponseCode.SYSTEM_ERROR,
      remark: 'java.util.NoSuchElementException',
    }
  }
  const { copiedBytes } = await scene.backUp(scene.machine.start({ source: { ...source, invoke } }))
  ok(copiedBytes > 0)
})

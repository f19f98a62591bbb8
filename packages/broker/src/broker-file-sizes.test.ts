import { deepEqual, equal, rejects } from 'node:assert/strict'
import { test } from 'node:test'
import { silentLogger } from '@apogee/base'
import { removeTree } from '@apogee/store'
import { BackupMachine } from './backup/testing/backup-machine.ts'
import { BrokerConfig } from './config/broker-config.ts'
import { SIZE_KEYS } from './config/volume-size.ts'
import { RaftBrokers } from './replication/raft/testing/raft-brokers.ts'
import { type BrokerNode, ClusterWorld } from './replication/slave/testing/cluster-world.ts'
import { stoppedLog } from './stopped-log.ts'

const MIB = 2 ** 20
const GIB = 2 ** 30

/** Gives the node a volume of this size, and removes the file sizes from its configuration. */
function onVolume(node: BrokerNode, bytes: number): BrokerNode {
  for (const key of SIZE_KEYS) delete node.values[key]
  node.fitsVolume = true
  node.noticesCuts = true
  node.simHost.disk.setCapacity(bytes)
  return node
}

function withNewVolume(node: BrokerNode, bytes: number): BrokerNode {
  node.kill()
  node.simHost.replaceDisk()
  return onVolume(node, bytes)
}

function logSize(node: BrokerNode): number {
  return node.services.store.replication.fileSize
}

function warningsOf(cluster: ClusterWorld): unknown[] {
  const codes: unknown[] = []
  cluster.log = { ...silentLogger, warn: (fields) => void codes.push(Reflect.get(fields, 'code')) }
  return codes
}

async function untilCopied(cluster: ClusterWorld, to: BrokerNode, from: BrokerNode): Promise<void> {
  const end = from.services.store.maxPhysicalOffset
  await cluster.until(() => to.isCut || to.services.store.watermarks.dispatched >= end)
  if (!to.isCut) return
  await to.start()
  await cluster.until(() => to.services.store.watermarks.dispatched >= end)
}

async function newCluster(): Promise<ClusterWorld> {
  const cluster = new ClusterWorld(1)
  await cluster.startNameServers()
  return cluster
}

test('a new store on 1 GiB gets smaller files, and keeps them after a power failure on a larger volume', async () => {
  const cluster = await newCluster()
  const warnings = warningsOf(cluster)
  const node = onVolume(cluster.node('10.0.0.1'), GIB)
  await node.start({ flushDiskType: 'SYNC_FLUSH' })
  equal(logSize(node), 128 * MIB)
  await cluster.send(node, 'orders', 'one')
  node.simHost.cutPower()

  await onVolume(node, 100 * GIB).start()
  equal(logSize(node), 128 * MIB)
  equal(node.services.config.values.maxIndexNum, 2_500_000)
  deepEqual(await cluster.allTexts(node, 'orders'), ['one'])
  equal(warnings.includes('CONFIG_VOLUME_TOO_SMALL'), false)

  await node.stop()
  const { end } = stoppedLog(BrokerConfig.of(node.values), { ...node.env!, log: silentLogger })
  equal(end, node.services.store.maxPhysicalOffset)
})

test('configured sizes and existing files that do not fit give a warning', async () => {
  const cluster = await newCluster()
  const warnings = warningsOf(cluster)
  const configured = onVolume(cluster.node('10.0.0.1'), GIB)
  await configured.start({ mappedFileSizeCommitLog: GIB })
  equal(logSize(configured), GIB)

  const existing = onVolume(cluster.node('10.0.0.2', { brokerName: 'other' }), 100 * GIB)
  await existing.start()
  await cluster.send(existing, 'orders', 'one')
  await existing.stop()
  equal(existing.simHost.disk.exists('/store/config/fileSizes.json'), false)
  await onVolume(existing, GIB).start()
  equal(logSize(existing), GIB)
  equal(warnings.filter((code) => code === 'CONFIG_VOLUME_TOO_SMALL').length, 2)
})

test('a small disk under an unmounted log volume does not change the file size', async () => {
  const cluster = await newCluster()
  const node = onVolume(cluster.node('10.0.0.1'), 100 * GIB)
  await node.start()
  await cluster.send(node, 'orders', 'one')
  await node.stop()
  node.simHost.disk.rename('/store/commitlog', '/volume')
  await onVolume(node, GIB).start()
  await node.stop()
  removeTree(node.simHost.disk, '/store/commitlog')
  node.simHost.disk.rename('/volume', '/store/commitlog')
  await onVolume(node, 100 * GIB).start()
  deepEqual(await cluster.allTexts(node, 'orders'), ['one'])
})

function withSizesFile(node: BrokerNode, text: string): BrokerNode {
  const { disk } = node.simHost.boot()
  disk.makeFolder('/store/config')
  const file = disk.open('/store/config/fileSizes.json', { create: true })
  file.writeNow(Buffer.from(text), 0)
  file.close()
  node.kill()
  return onVolume(node, 100 * GIB)
}

test('fileSizes.json of store format 6 is read, and a damaged one stops the start', async () => {
  const cluster = await newCluster()
  const text = '{\n\t"mappedFileSizeCommitLog": 8388608,\n\t"maxIndexNum": 156250\n}'
  const node = withSizesFile(cluster.node('10.0.0.1'), text)
  await node.start()
  deepEqual([logSize(node), node.services.store.options.indexEntries], [8 * MIB, 156_250])

  const damaged = withSizesFile(cluster.node('10.0.0.2'), '{"maxIndexNum":-1}')
  await rejects(damaged.start(), { code: 'CONFIG_FILE_DAMAGED' })
})

for (const [masterVolume, slaveVolume, size] of [
  [GIB, 100 * GIB, 128 * MIB],
  [100 * GIB, GIB, GIB],
] as const) {
  for (const isSlaveFirst of [false, true]) {
    const order = isSlaveFirst ? 'before' : 'after'
    test(`a slave that starts ${order} its master takes files of ${size / MIB} MiB from it`, async () => {
      const cluster = await newCluster()
      const master = onVolume(cluster.node('10.0.0.1'), masterVolume)
      const slave = onVolume(cluster.slave('10.0.0.2'), slaveVolume)
      for (const node of isSlaveFirst ? [slave, master] : [master, slave]) {
        await node.start()
        await cluster.pass(200)
      }
      await cluster.send(master, 'orders', 'one')
      await untilCopied(cluster, slave, master)
      deepEqual([logSize(master), logSize(slave)], [size, size])
    })
  }
}

for (const isSlaveDown of [false, true]) {
  const slaveState = isSlaveDown ? 'starts later' : 'is running'
  test(`a master on a new, larger volume recovers the log of a slave that ${slaveState}`, async () => {
    const cluster = await newCluster()
    const master = onVolume(cluster.node('10.0.0.1'), GIB)
    const slave = onVolume(cluster.slave('10.0.0.2'), GIB)
    await master.start()
    await slave.start()
    await cluster.send(master, 'orders', 'one')
    await untilCopied(cluster, slave, master)

    if (isSlaveDown) await slave.stop()
    await withNewVolume(master, 100 * GIB).start()
    if (isSlaveDown) await slave.start()
    for (
      let restarts = 0;
      restarts < 3 && master.services.store.maxPhysicalOffset === 0;
      restarts++
    ) {
      await cluster.until(() => master.isCut)
      await master.start()
    }
    equal(logSize(master), 128 * MIB)
    deepEqual(await cluster.allTexts(master, 'orders'), ['one'])
  })
}

test('a new Raft group on different volumes agrees on one size, and a replaced member follows it', async () => {
  const group = new RaftBrokers(1)
  const { cluster, nodes } = group
  const volumes = [100 * GIB, GIB, 256 * MIB]
  for (const [i, node] of nodes.entries()) onVolume(node, volumes[i]!)
  await group.start()
  await cluster.send(await group.leader(), 'orders', 'one')
  await group.untilSame()
  const size = logSize(nodes[0]!)
  deepEqual(nodes.map(logSize), [size, size, size])
  equal(size < GIB, true)

  await withNewVolume(nodes[0]!, 100 * GIB).start()
  await group.untilSame()
  equal(logSize(nodes[0]!), size)
})

test('a restored store has the sizes of its backup without any setting', async () => {
  const cluster = await newCluster()
  const node = onVolume(cluster.node('10.0.0.1'), GIB)
  await node.start()
  await cluster.send(node, 'orders', 'one')
  const machine = new BackupMachine(cluster, () => node.address)
  await machine.backUp()
  await node.stop()

  await machine.restoreTo(node)
  await onVolume(node, 100 * GIB).start()
  equal(logSize(node), 128 * MIB)
  deepEqual(await cluster.allTexts(node, 'orders'), ['one'])
})

test('on Windows, a Raft group has small files, and keeps reserved names through kills', async () => {
  const group = new RaftBrokers(1)
  const { cluster, nodes } = group
  const topics = ['CON', 'a|b%c']
  for (const node of nodes) {
    node.simHost.replaceDisk({ isWindows: true })
    onVolume(node, 100 * GIB)
  }
  await group.start()
  for (const topic of topics) {
    const leader = await group.leader()
    await cluster.send(leader, topic, 'one')
    leader.kill()
    await leader.start()
    await group.untilSame()
  }
  const leader = await group.leader()
  deepEqual(nodes.map(logSize), [64 * MIB, 64 * MIB, 64 * MIB])
  for (const topic of topics) deepEqual(await cluster.allTexts(leader, topic), ['one'])
})

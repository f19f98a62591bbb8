// Reads of one page of a master's store do not return, as while a disk retries a weak sector.
import { equal, match, rejects } from 'node:assert/strict'
import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { apogeeCommand } from '../harness/apogee.ts'
import type { BrokerNode } from '../harness/broker-node.ts'
import { rocketmqVersions } from '../harness/builds.ts'
import { Cluster, type ClusterOptions } from '../harness/cluster.ts'
import { assertAcknowledged, assertDelivered } from '../harness/expect.ts'
import { startJavaClient } from '../harness/java-client.ts'
import { mustRun, temporaryFolder } from '../harness/processes.ts'
import { until } from '../harness/until.ts'

const BACKLOG = 1000
/** Both pages belong to the backlog of the topic `weak`. */
const IN_LOG = { folder: '/commitlog/', position: 25 * 4096 }
const IN_QUEUE = { folder: '/consumequeue/weak/1/', position: 4096 }
type Place = typeof IN_LOG

/** Restarts the broker with the preloaded library, and returns the file whose existence makes the page hang. */
async function restartOnWeakDisk(master: BrokerNode, dir: string, place: Place): Promise<string> {
  const [library, flag] = [join(dir, 'weak-sector.so'), join(dir, 'weak')]
  const source = join(import.meta.dirname, 'weak-sector.c')
  await mustRun({
    command: 'gcc',
    args: ['-shared', '-fPIC', '-o', library, source],
    timeoutMs: 60_000,
  })
  await master.stop()
  const env = {
    LD_PRELOAD: library,
    WEAK_SECTOR_FLAG: flag,
    WEAK_SECTOR_FOLDER: place.folder,
    WEAK_SECTOR_POSITION: String(place.position),
  }
  Object.assign(process.env, env)
  await master.start().finally(() => {
    for (const name of Object.keys(env)) delete process.env[name]
  })
  return flag
}

/** Stores a backlog in each of the topics `weak` and `healthy`, and lets the page hang. */
async function prepare(t: TestContext, topology: ClusterOptions['topology'], place = IN_LOG) {
  const dir = temporaryFolder('weak-sector')
  const conf = { mappedFileSizeCommitLog: 8 << 20, scrubBytesPerSecond: 0 }
  const cluster = await Cluster.start({ dir, topology, conf })
  t.after(() => cluster.kill())
  const { master, namesrvAddr } = cluster
  const java = await startJavaClient({ version: rocketmqVersions.current, namesrvAddr, dir })
  t.after(() => java.kill())
  const fill = async (topic: string) => {
    await cluster.createTopic(topic, 4)
    const { sent } = await java.run('send', { topic, prefix: topic, count: BACKLOG })
    assertAcknowledged(sent, BACKLOG)
    return sent
  }
  const sent = { weak: await fill('weak'), healthy: await fill('healthy') }
  const flag = await restartOnWeakDisk(master, dir, place)
  await cluster.waitUntilInSync()
  writeFileSync(flag, '')
  const start = (name: keyof typeof sent): Promise<unknown> =>
    java.run('start-consumer', { name, topic: name, group: name, instance: name, defaults: true })
  const assertAllArrive = async (name: keyof typeof sent): Promise<void> => {
    await java.run('await-consumer', { name, expected: BACKLOG, timeoutMs: 90_000 })
    assertDelivered((await java.run('stop-consumer', { name })).received, sent[name])
  }
  const logText = (): string => readFileSync(master.outputFile, 'utf8')
  await start('weak')
  await until('the hung read is logged', 60_000, () => logText().includes('"read_hung"'))
  return { assertAllArrive, cluster, flag, logText, start }
}

test('a weak sector holds up only its own messages, which arrive once it is readable', async (t) => {
  const { assertAllArrive, cluster, flag, start } = await prepare(t, 'masters')
  await start('healthy')
  await assertAllArrive('healthy')
  const report = await apogeeCommand(['doctor', '-n', cluster.namesrvAddr])
  match(report, /disk reads that do not return.* bytes at position \d+ of .*commitlog/s)
  rmSync(flag)
  await assertAllArrive('weak')
})

test('a default consumer gets the messages of a weak sector from the slave, and the master stops on a signal', async (t) => {
  const { assertAllArrive, cluster, logText } = await prepare(t, 'async-replica')
  await assertAllArrive('weak')
  await rejects(cluster.master.stop(), /ended with SIGKILL/)
  match(logText(), /"shutdown_read_hung","exitCode":0/)
  equal(existsSync(join(cluster.master.storeDir, 'abort')), false)
})

test('a weak sector in a consume queue is reported once, and holds up no other topic', async (t) => {
  const { assertAllArrive, cluster, flag, logText, start } = await prepare(t, 'masters', IN_QUEUE)
  await start('healthy')
  await assertAllArrive('healthy')
  const report = await apogeeCommand(['doctor', '-n', cluster.namesrvAddr])
  match(report, /disk reads that do not return.* of .*consumequeue.weak.1/s)
  equal(logText().match(/"read_hung"/g)!.length, 1)
  rmSync(flag)
  await assertAllArrive('weak')
})

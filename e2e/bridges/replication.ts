// Apache's slave replicates from Apogee's master, and Apogee's slave from Apache's master. Both logs have the same
// bytes at the same offsets, also after either side was killed under load. Synchronous double write works in both
// directions.
import { deepEqual, equal, ok } from 'node:assert/strict'
import type { TestContext } from 'node:test'
import { compareLogs } from '../cluster/compare-logs.ts'
import {
  caughtUp,
  commitOffset,
  committedOffset,
  knowsGroup,
  knowsTopic,
  logRange,
} from '../harness/broker-facts.ts'
import { rocketmqVersions } from '../harness/builds.ts'
import type { ClientProgram } from '../harness/client-program.ts'
import { startJavaClient } from '../harness/java-client.ts'
import { startApogeeClient } from '../harness/other-clients.ts'
import { temporaryFolder } from '../harness/processes.ts'
import { createGroup } from '../harness/raw-client.ts'
import { until } from '../harness/until.ts'
import { readAll, topic } from '../kill/load.ts'
import { Bridge } from './bridge.ts'
import { ours, seed, selfCheck } from './options.ts'

const LOAD_MS = 1200
const LOADS_MAX = 20
const CATCH_UP_MS = 30_000
/** Apache's slave asks for topics, groups and offsets once a minute. */
const METADATA_MS = 75_000
const GROUP = 'bridge_group'
const COMMITTED = 7

/**
 * Checks that both logs end at the same offset, and that the slave's log is a part of the master's. No messages may be
 * sent meanwhile.
 */
async function assertSameBytes(bridge: Bridge, t: TestContext): Promise<void> {
  const { master, slave } = bridge
  await caughtUp(master.address, slave.address, CATCH_UP_MS)
  const { min, max } = await logRange(slave.address)
  const found = compareLogs(master.logDir, slave.logDir)
  t.diagnostic(
    `${found.records} records in ${found.files} files, ${found.from} to ${found.to}: the same bytes`,
  )
  equal(found.difference, null)
  deepEqual([found.from, found.to], [min, max])
  ok(found.files > 1, 'the log of the slave crosses the end of a file')
}

/**
 * Checks that the slave gets topics, groups and offsets. Apache's slave cannot read the offsets of Apache's own master
 * once a consumer has pulled: the decoder of 5.5.0 does not know the field pullOffsetTable and cannot skip its unquoted
 * names. Both products can read what Apogee's master sends.
 */
async function waitForMetadata(bridge: Bridge, t: TestContext): Promise<void> {
  const { master, slave } = bridge
  const withOffsets = master.kind === 'apogee' || slave.kind === 'apogee'
  await createGroup(master.address, GROUP)
  await commitOffset(master.address, GROUP, topic, 3, COMMITTED)
  const waitedMs = await until('topics, groups and offsets on the slave', METADATA_MS, async () => {
    const known =
      (await knowsTopic(slave.address, topic)) && (await knowsGroup(slave.address, GROUP))
    if (!withOffsets) return known
    return known && (await committedOffset(slave.address, GROUP, topic, 3)) === COMMITTED
  })
  t.diagnostic(`the slave has topic, group and offset after ${Math.round(waitedMs)} ms`)
}

let java: Promise<ClientProgram> | null = null

/** Starts one JVM for both tests. Each consumer gets the address of its NameServer. */
function sharedJava(): Promise<ClientProgram> {
  const dir = temporaryFolder('bridge-java')
  const version = rocketmqVersions.current
  // The client returns all messages that it has received. On a fast machine these are tens of thousands.
  java ??= startJavaClient({ version, namesrvAddr: '', dir, heap: '1g' })
  return java
}

/**
 * Checks that, without the master, new groups of both clients read all messages from the slave, at the same offsets.
 */
async function readWithoutMaster(bridge: Bridge, t: TestContext): Promise<void> {
  const { namesrvAddr: namesrv } = bridge
  const own = await startApogeeClient(namesrv, temporaryFolder('bridge-client'))
  const programs: [string, ClientProgram][] = [
    ['java', await sharedJava()],
    ['apogee', own],
  ]
  const stored = await readAll(bridge.slave.address)
  const wanted = stored.map(({ id, queueId, queueOffset }) => `${queueId}/${queueOffset} ${id}`)
  await bridge.master.kill()
  try {
    await Promise.all(
      programs.map(async ([name, program]) => {
        const startedMs = performance.now()
        const consumer = `${name}-${bridge.slave.port}`
        const given = { topic, group: consumer, batch: 32, instance: consumer, namesrv }
        await program.run('start-consumer', { name: consumer, ...given })
        const enough = { expected: wanted.length, timeoutMs: 45_000 }
        await program.run('await-consumer', { name: consumer, ...enough })
        const { received } = await program.run('stop-consumer', { name: consumer })
        const places = received.map(
          ({ queueId, queueOffset, body }) => `${queueId}/${queueOffset} ${body.split(':')[0]}`,
        )
        deepEqual([...new Set(places)].toSorted(), wanted.toSorted(), name)
        const seconds = (performance.now() - startedMs) / 1000
        t.diagnostic(
          `${name}: ${received.length} messages from the slave in ${seconds.toFixed(1)} s`,
        )
      }),
    )
  } finally {
    await own.stop()
  }
}

/** Kills the master and the slave one after the other under load, and starts each again. */
async function killsAndReturns(bridge: Bridge, t: TestContext): Promise<void> {
  const { master, slave } = bridge
  await bridge.waitForSlave()
  await bridge.underLoad(LOAD_MS, async () => await slave.kill())
  ok(bridge.counts.acknowledged > 0, `acknowledged by the slave: ${refusals(bridge)}`)
  await slave.start()
  await bridge.waitForSlave()
  await bridge.underLoad(LOAD_MS, async () => await master.kill())
  await master.start()
  await bridge.waitForSlave()
  const { acknowledged } = await bridge.underLoad(LOAD_MS)
  ok(acknowledged > 0, `after both returned: ${refusals(bridge)}`)
  // On a busy machine, one load may not be enough to fill a file.
  for (let i = 0; i < LOADS_MAX; i++) {
    await caughtUp(master.address, slave.address, CATCH_UP_MS)
    if (compareLogs(master.logDir, slave.logDir).files > 1) break
    await bridge.underLoad(LOAD_MS)
  }
  await assertSameBytes(bridge, t)
}

function refusals(bridge: Bridge): string {
  return [...bridge.refusals].map(([reason, count]) => `${count} x ${reason}`).join('; ')
}

/**
 * Checks that the slave delivers every message that the master has acknowledged. The master acknowledges a message only
 * when the slave has reported its bytes.
 */
async function assertPromisesHold(bridge: Bridge, t: TestContext): Promise<void> {
  deepEqual(await bridge.judge(bridge.slave.address), [])
  const { acknowledged, refused, unanswered } = bridge.counts
  t.diagnostic(
    `${acknowledged} acknowledged, all on the slave; ${refused} refused (${refusals(bridge)}), ${unanswered} in the air`,
  )
}

/** Tests Apache's slave with Apogee's master. */
export async function theirSlave(t: TestContext): Promise<void> {
  const dir = temporaryFolder('their-slave')
  const bridge = await Bridge.start({
    dir,
    namesrv: ours,
    master: ours,
    slave: 'apache',
    seed: seed,
  })
  try {
    await bridge.fill(9 << 20)
    await bridge.slave.start()
    await assertLogStart(bridge)
    await killsAndReturns(bridge, t)
    await waitForMetadata(bridge, t)
    await assertPromisesHold(bridge, t)
    await readWithoutMaster(bridge, t)
    if (!selfCheck) await promoteSlave(bridge)
  } finally {
    await bridge.end()
  }
}

/** Makes Apache's slave the master. It must have every message and the offsets of the groups. */
async function promoteSlave(bridge: Bridge): Promise<void> {
  const { slave } = bridge
  await slave.stop()
  slave.role = 'ASYNC_MASTER'
  slave.brokerId = 0
  await slave.start()
  deepEqual(await bridge.judge(slave.address), [])
  equal(await committedOffset(slave.address, GROUP, topic, 3), COMMITTED)
}

/** Tests Apogee's slave with Apache's master. */
export async function ourSlave(t: TestContext): Promise<void> {
  const dir = temporaryFolder('our-slave')
  const bridge = await Bridge.start({
    dir,
    namesrv: ours,
    master: 'apache',
    slave: ours,
    seed: seed + 1,
  })
  try {
    await bridge.fill(9 << 20)
    await bridge.slave.start()
    await assertLogStart(bridge)
    await killsAndReturns(bridge, t)
    await waitForMetadata(bridge, t)
    await assertPromisesHold(bridge, t)
    await readWithoutMaster(bridge, t)
    await bridge.master.start()
    await bridge.waitForSlave()
    const { acknowledged } = await bridge.underLoad(LOAD_MS)
    ok(acknowledged > 0, `after the master returned: ${refusals(bridge)}`)
    await assertSameBytes(bridge, t)
    await assertPromisesHold(bridge, t)
  } finally {
    await bridge.end()
  }
}

/** Only an Apache slave of an Apache master starts at the last file. */
async function assertLogStart({ master, slave }: Bridge): Promise<void> {
  await caughtUp(master.address, slave.address, CATCH_UP_MS)
  const { max } = await logRange(master.address)
  const fileSize = 4 << 20
  equal((await logRange(slave.address)).min, selfCheck ? max - (max % fileSize) : 0)
}

// A master loses its log volume, or a part of its log and the files that describe it.
import { deepEqual, doesNotMatch, equal } from 'node:assert/strict'
import { test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import {
  apogee,
  COMMAND_POLL_MS,
  commit,
  committed,
  consume,
  damage,
  eventually,
  labels,
  remove,
  Site,
  stored,
  TOPIC,
  trySend,
  unmountLog,
} from './site.ts'

const ORDERS = labels('order', 80)
const TAKE_BACK_MS = 2000

async function restartWithoutLog(site: Site): Promise<void> {
  const { master } = site.cluster
  await master.stop()
  unmountLog(master)
  await master.start()
  await site.send(['later'])
}

/**
 * Waits until `site` serves the earlier messages and the later one. `holder` is the site that has the earlier messages.
 * If `doctor` reports a divergence there, runs `command` to keep the log of `holder`, and resends the later message.
 */
async function untilAllServed(
  site: Site,
  holder: Site,
  code: string,
  command: readonly string[],
): Promise<void> {
  const all = [...ORDERS, 'later']
  let isDiverged = false
  await eventually(async () => {
    const { code: exitCode, stdout } = await holder.run('doctor', '-o', 'json')
    isDiverged = exitCode === 1 && stdout.includes(code)
    if (!isDiverged) await site.assertServed(all)
  }, COMMAND_POLL_MS)
  if (!isDiverged) return
  await holder.command(...command)
  await holder.untilServed(ORDERS)
  // A broker's diverged messages can be resent only once it replicates from the other broker.
  await eventually(async () => {
    await holder.run('standby', 'resend', '--yes')
    await holder.assertServed(all)
  }, COMMAND_POLL_MS)
}

test('no message is lost when a primary with a standby restarts without its log', async (t) => {
  const primary = await Site.start(t, 'masters')
  const other = await primary.addStandby(t)
  const standby = other.cluster.master
  await primary.send(ORDERS)
  await eventually(() => deepEqual(stored(standby, ORDERS), ORDERS))
  await restartWithoutLog(primary)
  await untilAllServed(primary, other, 'STANDBY_DIVERGED', ['standby', 'switch', '--accept-loss'])
  deepEqual(stored(standby, ORDERS), ORDERS)
})

test('no message is lost when a slave returns to a master that has restarted without its log', async (t) => {
  const site = await Site.start(t, 'async-replica')
  const { master, slave } = site.cluster
  await site.send(ORDERS)
  await site.cluster.waitUntilInSync()
  await slave.stop()
  await master.stop()
  await master.start()
  await restartWithoutLog(site)
  await slave.start()
  const keepSlave = ['broker', 'resolve-divergence', '-b', master.brokerName, '--keep', 'slave']
  await untilAllServed(site, site, 'HA_DIVERGED_TOO_FAR', keepSlave)
  deepEqual(stored(slave, ORDERS), ORDERS)
})

test("the messages that follow a damaged one are served after the queues and Apache's checkpoint are deleted", async (t) => {
  const site = await Site.start(t, 'masters')
  const { master } = site.cluster
  const sent = labels('order', 99)
  await site.send(sent)
  await master.stop()
  await master.start()
  await master.stop()
  damage(master, sent[5]!)
  remove(master, 'consumequeue', 'checkpoint', 'abort')

  await master.start()
  await site.untilServed(sent.toSpliced(5, 1))
  deepEqual(await site.send(['next']), [sent.length])
  await site.untilDoctorReports(new RegExp(`${TOPIC}\\b.*\\b5\\b`))
})

test('a group skips no message after the log volume is mounted late and config check --strict is run', async (t) => {
  const site = await Site.start(t, 'masters')
  const { master } = site.cluster
  await site.send(ORDERS)
  await commit(master, 10)
  await master.stop()
  const mount = unmountLog(master)
  await master.start()
  await consume(master)
  equal(await committed(master), ORDERS.length)
  await master.stop()
  mount()

  const { stderr, stdout } = await apogee('config', 'check', master.writeConf(), '--strict')
  doesNotMatch(stdout + stderr, /missingLog/)
  await master.start()
  deepEqual(await consume(master), ORDERS.slice(10))
})

for (const lost of ['apogee.queues', 'apogee.checkpoint', 'checkpoint']) {
  test(`a master with a damaged log and without ${lost} skips no message and reuses no offset while its slave is down`, async (t) => {
    const site = await Site.start(t, 'async-replica', { haTakeBackTimeout: TAKE_BACK_MS })
    const { cluster } = site
    const { master, slave } = cluster
    const sent = labels('order', 5)
    await cluster.createTopic('other', 1)
    await site.send(sent)
    await site.send(labels('other', 30), 'other')
    await commit(master, 0)
    await cluster.waitUntilInSync()
    await site.stop()
    damage(master, sent[0]!, sent.at(-1)!)
    remove(master, lost, 'consumequeue')

    // The master may serve, wait for its slave, or refuse to start.
    const started = master.start().catch(() => {})
    await Promise.race([started, sleep(10 * TAKE_BACK_MS, null, { ref: false })])
    const received = master.isRunning ? await consume(master) : []
    const offset = master.isRunning ? await trySend(master, 'next') : null
    await slave.start()
    await started
    await site.start()

    equal(offset ?? (await site.send(['next']))[0], sent.length)
    await site.untilServed([...sent, 'next'])
    received.push(...(await consume(master)))
    deepEqual(new Set(received), new Set([...sent, 'next']))
  })
}

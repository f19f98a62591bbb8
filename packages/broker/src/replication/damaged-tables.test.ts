import { deepEqual, equal, ok, rejects } from 'node:assert/strict'
import { test } from 'node:test'
import { ReplicaPair } from './testing/replica-pair.ts'
import {
  assertTables,
  changeTables,
  damagedFiles,
  edit,
  type Files,
  HARMS,
  metadataOf,
  openDamage,
  ROOT,
} from './testing/table-damage.ts'

const TOPICS = `${ROOT}/config/topics.json`
const OFFSETS = `${ROOT}/config/consumerOffset.json`

async function prepared(role: 'master' | 'slave'): Promise<[ReplicaPair, Files]> {
  const pair = await new ReplicaPair(76).start()
  return [pair, await changeTables(pair.cluster, pair.master, pair[role])]
}

for (const [name, harm] of Object.entries(HARMS)) {
  for (const role of ['master', 'slave'] as const) {
    test(`the tables of a stopped ${role} are repaired after they were ${name}`, async () => {
      const [pair, before] = await prepared(role)
      const node = pair[role]
      const { storeId } = node.services.identity
      await node.stop()
      deepEqual(damagedFiles(node), [])
      for (const path of metadataOf(node).keys()) {
        // An empty folder would mean that the operator has discarded it.
        if (path.includes('/config/') && !path.endsWith('scrub.json')) harm(node, path, before)
      }
      ok(damagedFiles(node).includes(TOPICS))
      await node.start()
      await pair.untilInSync()
      await pair.cluster.pass(8000)
      for (const one of [pair.master, pair.slave]) assertTables(one)
      deepEqual([openDamage(node), node.services.identity.storeId], [[], storeId])
      ok(node.services.store.damageReport.repairedByKind.table >= 3)
      await pair.stop()
      deepEqual(damagedFiles(node), [])
    })
  }
}

test("an operator's edit on a stopped master reaches its slave, and is reported", async () => {
  const [pair] = await prepared('master')
  await pair.master.stop()
  edit(pair.master, OFFSETS, /\b0: ?2\b/, '0:10')
  await pair.master.start()
  await pair.cluster.until(() => pair.slave.services.offsets.queryOffset('g', 'orders', 0) === 10)
  deepEqual(openDamage(pair.master), [OFFSETS])
  await pair.stop()
})

test('a single master uses a file with one changed bit as it is, and reports it', async () => {
  const { cluster, master } = new ReplicaPair(76)
  await cluster.startNameServers()
  await master.start()
  await changeTables(cluster, master, master)
  await master.stop()
  edit(master, OFFSETS, /(\b0: ?)2\b/, '$16')
  await master.start()
  equal(master.services.offsets.queryOffset('g', 'orders', 0), 6)
  deepEqual(openDamage(master), [OFFSETS])
  await master.stop()
})

test('a master with an unusable table does not start until its slave runs', async () => {
  const [pair] = await prepared('master')
  const { master, slave } = pair
  await pair.stop()
  for (const path of [OFFSETS, `${OFFSETS}.bak`]) HARMS.truncated(master, path)
  await rejects(master.start(), { code: 'CONFIG_FILE_DAMAGED' })
  await slave.start()
  await master.start()
  assertTables(master)
  await pair.stop()
})

test('a slave does not hand over offsets from a damaged file', async () => {
  const [{ cluster, master, slave }] = await prepared('slave')
  await master.stop()
  await cluster.commit(slave, 'g', 'orders', 1)
  await cluster.commit(slave, 'g', 'orders', 3)
  await slave.stop()
  edit(slave, `${ROOT}/config/slaveOffsets.json`, /\b0: ?3\b/, '0:10')
  await master.start()
  await slave.start()
  await cluster.pass(8000)
  equal(master.services.offsets.queryOffset('g', 'orders', 0), 3)
})

test('the scrub and a clean stop rewrite files that are damaged while the broker runs', async () => {
  const [pair] = await prepared('master')
  const { cluster, master } = pair
  const harmAll = (): void => {
    for (const path of metadataOf(master).keys()) HARMS.truncated(master, path)
  }
  harmAll()
  await master.stop()
  deepEqual(damagedFiles(master), [])
  await master.start()
  await cluster.pass(1000)
  harmAll()
  await cluster.until(() => master.services.store.scrub.status.passes > 0)
  deepEqual([damagedFiles(master), openDamage(master)], [[], []])
  master.kill()
  await master.start()
  assertTables(master)
})

import { deepEqual, equal, ok, rejects } from 'node:assert/strict'
import { test } from 'node:test'
import { DeleteSubscriptionGroupRequestHeader, RequestCode } from '@apogee/protocol'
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
  write,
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

for (const table of ['topics', 'subscriptionGroup', 'consumerOffset']) {
  for (const role of ['master', 'slave'] as const) {
    test(`deletions stay when only the ${table} table of a ${role} is reverted`, async () => {
      const pair = await new ReplicaPair(76).start()
      const { cluster, master, slave } = pair
      await cluster.createTopic(master, 'old')
      for (const topic of ['recreated', 'orders']) {
        await cluster.createTopic(master, topic)
        await cluster.fill(master, topic, 3)
        for (const group of ['g', 'gone']) {
          master.services.groups.find(group)
          await cluster.commit(master, group, topic, 2)
        }
      }
      await cluster.pass(12_000)
      const before = metadataOf(pair[role])
      await cluster.deleteTopic(master, 'recreated')
      await cluster.createTopic(master, 'recreated')
      await cluster.fill(master, 'recreated', 3)
      const code = RequestCode.DELETE_SUBSCRIPTIONGROUP
      const header = { groupName: 'gone', cleanOffset: true }
      await cluster.call(master.address, code, DeleteSubscriptionGroupRequestHeader, header)
      // The slave then has exactly the master's record of this deletion.
      await slave.stop()
      await cluster.deleteTopic(master, 'old')
      await slave.start()
      await cluster.pass(12_000)
      // After one more save, the .bak file cannot restore the current offsets.
      master.services.groups.find('other')
      await cluster.commit(master, 'other', 'orders', 1)
      await cluster.pass(12_000)
      await pair[role].stop()
      HARMS.reverted(pair[role], `${ROOT}/config/${table}.json`, before)
      const dropped: string[] = []
      const warn = (line: { event?: string; group?: string; topic?: string }): void => {
        if (line.event === 'offsets_predate_deletion') dropped.push(`${line.topic}@${line.group}`)
      }
      cluster.log = { ...cluster.log, warn }
      await pair[role].start()
      await cluster.pass(12_000)
      const revived = ['orders@gone', 'recreated@g', 'recreated@gone']
      deepEqual(dropped.sort(), table === 'consumerOffset' ? revived : [])
      for (const { groups, offsets, topics } of [master.services, slave.services]) {
        deepEqual(
          ['old', 'recreated'].filter((name) => topics.select(name)),
          ['recreated'],
        )
        deepEqual(
          ['g', 'gone'].filter((name) => groups.select(name)),
          ['g'],
        )
        equal(offsets.queryOffset('g', 'recreated', 0), -1)
        equal(offsets.queryOffset('gone', 'orders', 0), -1)
        equal(offsets.queryOffset('g', 'orders', 0), 2)
      }
      await pair.stop()
    })
  }
}

for (const missed of ['a new group', 'the deletion', 'many commits'] as const) {
  test(`a master with a damaged table loses no valid offset to a slave that has missed ${missed}`, async () => {
    const step = missed === 'many commits' ? { consumerOffsetUpdateVersionStep: 1 } : {}
    const pair = await new ReplicaPair(76, step).start()
    const { cluster, master, slave } = pair
    const recreate = async (): Promise<void> => {
      await cluster.deleteTopic(master, 'orders')
      await cluster.createTopic(master, 'orders')
      await cluster.fill(master, 'orders', 5)
    }
    await cluster.fill(master, 'orders', 1)
    await recreate()
    await cluster.commit(master, 'g', 'orders', 1)
    await cluster.pass(12_000)
    await slave.stop()
    if (missed === 'the deletion') await recreate()
    const group = missed === 'a new group' ? 'new' : 'g'
    master.services.groups.find(group)
    await cluster.commit(master, group, 'orders', 4)
    await cluster.pass(7000)
    await cluster.commit(master, group, 'orders', 5)
    await master.stop()
    write(master, OFFSETS, Buffer.alloc(100))

    await slave.start()
    await master.start()
    await cluster.pass(12_000)
    for (const { services } of [master, slave])
      equal(services.offsets.queryOffset(group, 'orders', 0), 4)
    await pair.stop()
  })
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

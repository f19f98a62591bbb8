import { deepEqual, equal, ok } from 'node:assert/strict'
import { test } from 'node:test'
import type { BrokerNode } from '../slave/testing/cluster-world.ts'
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
  read,
  write,
} from '../testing/table-damage.ts'
import { Stores } from './testing/stores.ts'
import { WitnessGroup } from './testing/witness-group.ts'

const OFFSETS = `${ROOT}/config/consumerOffset.json`
const LOG = `${ROOT}/commitlog/00000000000000000000`
const SMALL = { mappedFileSizeCommitLog: 1 << 20 }

async function prepared(): Promise<{ group: Stores; follower: BrokerNode; before: Files }> {
  const group = await new Stores(76, 3, SMALL).start()
  const leader = await group.leader()
  const follower = group.nodes.find((node) => node !== leader)!
  return { group, follower, before: await changeTables(group.cluster, leader, follower) }
}

/** Lets `node` lead, and then checks all members. */
async function assertHealed(group: Stores, node: BrokerNode): Promise<void> {
  await group.lead(node)
  await group.pass(7000)
  for (const one of group.nodes) assertTables(one)
  deepEqual(group.nodes.flatMap(openDamage), [])
}

/** Damages the body of each record in the log that contains `text`. */
function damageRecords(node: BrokerNode, text: string): void {
  const log = read(node, LOG)
  ok(log.includes(text))
  for (let at = log.indexOf(text); at >= 0; at = log.indexOf(text, at + 1))
    node.simHost.disk.corrupt(LOG, at, 1)
}

for (const [name, harm] of Object.entries(HARMS)) {
  test(`a member whose tables and state files were ${name} leads with those of the group`, async () => {
    const { before, follower, group } = await prepared()
    await follower.stop()
    for (const path of metadataOf(follower).keys())
      if (!path.includes('/apogee.') && !path.endsWith('scrub.json')) harm(follower, path, before)
    await follower.start()
    await assertHealed(group, follower)
    ok(follower.services.store.damageReport.repairedByKind.table >= 3)
    await follower.stop()
    deepEqual(damagedFiles(follower), [])
  })
}

test('a group whose members all have changed tables replays them from the log', async () => {
  const { follower, group } = await prepared()
  await group.stop()
  for (const node of group.nodes) edit(node, OFFSETS, /\b0: ?2\b/, '0:10')
  await group.join(...group.nodes)
  await assertHealed(group, follower)
})

test('without an intact table or snapshot, a group continues only when all members run', async () => {
  const { group } = await prepared()
  await group.stop()
  for (const node of group.nodes) {
    HARMS.truncated(node, `${ROOT}/config/subscriptionGroup.json`)
    damageRecords(node, 'whole-end')
  }
  const [first, second, third] = group.nodes
  await group.join(first!, second!)
  for (let i = 0; i < 2; i++) await group.pass(25_000)
  ok([first!, second!].every(({ services }) => !services.ha.raft!.node.isLeading))
  await group.join(third!)
  await group.pass(15_000)
  const leader = await group.leader()
  await group.send(leader, 'again')
  await group.pass(7000)
  ok(openDamage(leader).includes(`${ROOT}/config/subscriptionGroup.json`))
})

for (const others of ['intact', 'damaged too'] as const) {
  test(`a control record that recovery skips is applied in order when other members are ${others}`, async () => {
    const { follower, group } = await prepared()
    const { cluster } = group
    const leader = await group.leader()
    const names = group.nodes.map((_, at) => `created-${at}`)
    for (const name of names) await cluster.createTopic(leader, name, 3)
    await cluster.createTopic(leader, names[0]!, 5)
    await group.send(leader, 'last')
    await cluster.pass(1500)
    const victims = others === 'intact' ? [follower] : group.nodes
    for (const node of victims) node.kill()
    for (const [at, node] of victims.entries()) {
      node.simHost.disk.corrupt(LOG, read(node, LOG).indexOf(`"${names[at]}"`), 1)
    }
    await group.join(...victims)
    await group.pass(20_000)
    await assertHealed(group, follower)
    for (const { services } of group.nodes) {
      const queues = names.map((name) => services.topics.select(name)?.writeQueueNums)
      deepEqual(queues, [5, 3, 3])
      equal(services.ha.raft!.node.tables.wasAccepted, false)
    }
  })
}

test('the scrub rewrites the state files of a running member', async () => {
  const { follower, group } = await prepared()
  await follower.stop()
  await follower.start()
  await group.pass(3000)
  for (const path of metadataOf(follower).keys())
    if (path.includes('raft')) HARMS.deleted(follower, path)
  await group.until(() => follower.services.store.damageReport.repairedByKind.raft_state === 3)
  deepEqual(damagedFiles(follower), [])
})

test('a member rejoins when all three files of its state are damaged', async () => {
  const { follower, group } = await prepared()
  await follower.stop()
  for (const path of metadataOf(follower).keys())
    if (path.includes('raft')) HARMS.truncated(follower, path)
  await follower.start()
  ok(follower.services.ha.raft!.node.isDoubtful)
  await group.send(await group.leader(), 'later')
  await assertHealed(group, follower)
})

test('a witness keeps its mark when its state files are damaged, and rewrites them while it runs', async () => {
  const { group } = await WitnessGroup.running(76)
  const { third } = group
  const damage = (): void => {
    for (const name of ['state-0', 'state-1'])
      write(third, `${ROOT}/raft/${name}`, Buffer.from('x'))
    equal(damagedFiles(third).length, 2)
  }
  damage()
  await group.until(() => damagedFiles(third).length === 0)
  await group.cluster.settle(group.witness.stop())
  const { mark } = group.witness.node!
  damage()
  await group.startWitness()
  deepEqual(group.witness.node!.mark, mark)
  await group.untilWhole()
  deepEqual(damagedFiles(third), [])
})

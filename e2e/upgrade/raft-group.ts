// The Raft group of the fixtures `group` and `founding`, whose members are n0, n1 and n2 in one folder.
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { Cluster } from '../harness/cluster.ts'
import { KEEP, programOf } from './stores.ts'

/** Starts only the NameServer. The brokers are those of the checkout at `project`. */
export async function prepareGroup(project: string, dir: string): Promise<Cluster> {
  const group = await Cluster.prepare({
    dir,
    topology: 'raft',
    conf: KEEP,
    usesProductDefaults: true,
  })
  for (const node of group.nodes) node.command = [programOf(project), 'broker']
  return group
}

/** Starts the group in `dir`, and waits until it has a leader. */
export async function startGroup(project: string, dir: string): Promise<Cluster> {
  const group = await prepareGroup(project, dir)
  await group.startNodes()
  await group.leader()
  return group
}

/** Deletes the stores of both followers, and waits until they have copied the leader's. */
export async function loseMajority(group: Cluster): Promise<void> {
  const leader = await group.leader()
  const followers = group.nodes.filter((node) => node !== leader)
  for (const node of [...followers, leader]) await node.stop()
  for (const node of followers) await node.loseDisk()
  await Promise.all(group.nodes.map((node) => node.start()))
  await group.waitForLeader('AfterLoss')
  await group.waitUntilInSync()
}

/** Restarts all members at once, so that the next leader records in the log that the whole group has restarted. */
export async function restartMembers(group: Cluster): Promise<void> {
  for (const node of group.nodes) await node.stop()
  await Promise.all(group.nodes.map((node) => node.start()))
  await group.waitForLeader('AfterRestart')
  await group.waitUntilInSync()
}

/** Stops all processes of the group as an operator does, the master last. */
export async function stopGroup(group: Cluster): Promise<void> {
  const leader = await group.leader()
  for (const node of group.nodes) if (node !== leader) await node.stop()
  await leader.stop()
  await group.namesrv.stop()
}

/** The other files contain the paths and ports of this run. */
export function keepOnlyStores(group: Cluster): void {
  rmSync(join(group.options.dir, group.namesrv.name), { recursive: true })
  for (const node of group.nodes) {
    for (const name of ['broker.conf', 'logs']) rmSync(join(node.dir, name), { recursive: true })
  }
}

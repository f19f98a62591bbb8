// The Raft group of the fixture `group`, whose members are n0, n1 and n2 in one folder.
import { Cluster } from '../harness/cluster.ts'
import { KEEP, programOf } from './stores.ts'

/** Starts the group in `dir` with the brokers of the checkout at `project`, and waits until it has a leader. */
export async function startGroup(project: string, dir: string): Promise<Cluster> {
  const group = await Cluster.prepare({
    dir,
    topology: 'raft',
    conf: KEEP,
    usesProductDefaults: true,
  })
  for (const node of group.nodes) node.command = [programOf(project), 'broker']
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

/** Stops all processes of the group as an operator does, the master last. */
export async function stopGroup(group: Cluster): Promise<void> {
  const leader = await group.leader()
  for (const node of group.nodes) if (node !== leader) await node.stop()
  await leader.stop()
  await group.namesrv.stop()
}

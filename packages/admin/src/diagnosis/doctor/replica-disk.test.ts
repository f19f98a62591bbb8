import { match, ok, rejects } from 'node:assert/strict'
import { test } from 'node:test'
import { isLeader } from '@apogee/broker/testing'
import { replicaStatuses } from '../../operations/replica-status.ts'
import { AdminWorld } from '../../testing/admin-world.ts'
import { checkReplication } from './replication-checks.ts'

test('a follower whose disk hangs is behind, is reported, and cannot be made the leader', async () => {
  const world = new AdminWorld(1)
  world.watchesDisk = true
  await world.startNameServer()
  const hosts = ['10.0.0.1', '10.0.0.2', '10.0.0.3']
  const dLegerPeers = hosts.map((host, i) => `n${i}-${host}:40911`).join(';')
  const group = { brokerName: 'broker-1', enableDLegerCommitLog: true, dLegerPeers }
  const nodes = hosts.map((host, i) => world.node(host, { ...group, dLegerSelfId: `n${i}` }))
  for (const node of nodes) await node.start()
  await world.pass(5000)
  await world.topic('orders')
  const follower = nodes.find((node) => !isLeader(node))!
  const status = async () => {
    const { results } = await world.settle(world.admin.cluster.status())
    return replicaStatuses(results).find(({ address }) => address === follower.address)!
  }
  follower.simHost.disk.faults.failWhen(({ kind }) => kind !== 'read', { stallMs: 60_000 })
  await world.send('orders', 3)
  ok((await status()).lagBytes! > 0)
  await world.pass(8000)
  const [check] = checkReplication([await status()])
  match(`${check!.status} ${check!.message}`, /^problem cannot take over: REPLICA_DISK_HUNG/)
  const led = world.admin.raft.lead('broker-1', follower.values.dLegerSelfId!)
  await rejects(world.settle(led), { code: 'ADMIN_REFUSED', message: /REPLICA_DISK_HUNG/ })
})

import { equal, notEqual } from 'node:assert/strict'
import { test } from 'node:test'
import { ReplicaPair } from './testing/replica-pair.ts'

test('a slave joins the replica set of the master whose log it has verified, and remembers it', async () => {
  const pair = await new ReplicaPair(71_001).start()
  const { cluster, master, slave } = pair
  const { replicaSetId, storeId } = master.services.identity
  notEqual(replicaSetId, null)
  equal(slave.services.ha.slave!.status.masterStoreId, storeId)
  equal(master.services.ha.master!.peers[0]!.storeId, slave.services.identity.storeId)
  await master.stop()
  await cluster.until(() => slave.services.ha.slave!.status.masterStoreId === null)
  slave.kill()
  await slave.start()
  equal(slave.services.identity.replicaSetId, replicaSetId)
  await slave.stop()
})

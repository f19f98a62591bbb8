import { equal } from 'node:assert/strict'
import { test } from 'node:test'
import { PermName, ResponseCode } from '@apogee/protocol'
import { RaftBrokers } from './testing/raft-brokers.ts'

const STALL_MS = 20_000
const READ_WRITE = PermName.READ | PermName.WRITE

for (const hung of [1, 2]) {
  test(`a group ${hung === 1 ? 'stays in' : 'leaves'} the producers' routes while the syncs of ${hung} of 2 followers hang`, async () => {
    const group = await new RaftBrokers(99, 3, { flushDiskType: 'SYNC_FLUSH' }).start()
    const { cluster } = group
    const leader = await group.leader()
    await cluster.createTopic(leader, 'orders')
    await group.untilSame()
    const perm = async (): Promise<number | undefined> =>
      (await cluster.route('orders'))?.queueDatas[0]?.perm
    const followers = group.nodes.filter((node) => node !== leader).slice(0, hung)
    for (const { simHost } of followers)
      simHost.disk.faults.failWhen(({ kind }) => kind === 'sync', { stallMs: STALL_MS })
    const { code } = await cluster.send(leader, 'orders', 'during')
    equal(code === ResponseCode.SUCCESS, hung === 1)
    await cluster.pass(5000)
    equal(await perm(), hung === 1 ? READ_WRITE : PermName.READ)

    for (const { simHost } of followers) simHost.disk.faults.clear()
    await cluster.pass(STALL_MS)
    equal(await perm(), READ_WRITE)
    equal((await cluster.send(await group.leader(), 'orders', 'after')).code, ResponseCode.SUCCESS)
    await group.stop()
  })
}

// Installs each generated topology on three machines, and fails each machine in turn while default Java clients run.
import { test } from 'node:test'
import { Machines } from './generated-cluster.ts'

const SUBNET = 62
const MODES = ['single', 'multi-master', 'async-replica', 'sync-replica', 'raft'] as const

for (const mode of MODES) {
  test(`a generated ${mode} cluster keeps its guarantees when each machine fails in turn`, async (t) => {
    const machines = await Machines.boot(SUBNET, 3)
    t.after(() => machines.remove())
    const flags = mode === 'raft' ? ['--virtual-addresses', machines.virtualAddress] : []
    await machines.deploy('--mode', mode, ...flags)
    const users = await machines.startUsers(t)
    for (const index of machines.all.keys()) {
      const sinceMs = Date.now()
      await machines.lose(index)
      const isBrokerLost = mode === 'single' && index === 0
      if (!isBrokerLost) await Promise.all(users.map((user) => user.waitForDelivery()))
      // These topologies deliver every acknowledged message without the lost machine.
      const hasCopy = mode === 'sync-replica' || mode === 'raft'
      if (hasCopy) await Promise.all(users.map((user) => user.drain()))
      t.diagnostic(`machine ${index + 1} returns after ${Date.now() - sinceMs} ms`)
      await machines.bringBack(index)
      await machines.waitForDoctor()
    }
    await Promise.all(users.map((user) => user.waitForDelivery()))
    await Promise.all(users.map((user) => user.judge(t, mode)))
  })
}

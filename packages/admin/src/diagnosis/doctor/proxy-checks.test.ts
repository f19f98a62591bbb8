import { deepEqual } from 'node:assert/strict'
import { test } from 'node:test'
import { AdminWorld, NAMESRV } from '../../testing/admin-world.ts'
import { examine } from './examine.ts'

test('a remotingAccessAddr gets the listening port, is probed once, and must not reach another server', async () => {
  const world = new AdminWorld(1, { remotingListenPort: 9876, remotingAccessAddr: '10.0.1.1' })
  await world.startNameServer()
  await world.startBroker(1)
  await world.startBroker(2)
  await world.startBroker(3, { remotingListenPort: -1, remotingAccessAddr: '10.0.0.1:10911' })
  const { admin } = world
  const now = (): number => admin.transport.clock.wallMs()
  const deps = { admin, nameservers: [NAMESRV], timeoutMs: 3000, now, ownHosts: [] }
  const checks = (await world.settle(examine(deps))).filter(({ id }) => id === 'proxy-address')
  deepEqual(
    checks.map(({ message, status, target }) => `${status} ${target}: ${message}`),
    [
      `problem broker-1, broker-2: advertises ${NAMESRV} as its remotingAccessAddr, which belongs to a server that is not a proxy`,
    ],
  )
})

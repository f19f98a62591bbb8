// Checks the test network itself, because a fault that does not happen makes other tests pass. This test needs root.
import { deepEqual } from 'node:assert/strict'
import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { test } from 'node:test'
import { until } from '../../harness/until.ts'
import { runAt, SwitchedNetwork } from './switched-network.ts'

const SUBNET = 65
const WAIT_MS = 10_000

test('an unplugged machine cannot reach the host', async (t) => {
  const network = await SwitchedNetwork.create('apogee-unplugged', SUBNET, 3)
  t.after(() => network.dispose())
  const received: string[] = []
  const socket = createSocket('udp4', (datagram) => received.push(datagram.toString()))
  t.after(() => socket.close())
  await once(socket.bind(0, network.hostAddress), 'listening')
  const destination = `/dev/udp/${network.hostAddress}/${socket.address().port}`

  for (const place of network.places) {
    const send = (text: string) => runAt(place, 'bash', '-c', `printf ${text} >${destination}`)
    // The first datagram resolves the host's MAC address, so that the second one is not queued until the machine returns.
    await send('before')
    await until('the first datagram arrives', WAIT_MS, () => received.includes('before'))
    await network.setPlugged(place, false)
    await send('unplugged')
    await network.setPlugged(place, true)
    await send('after')
    await until('the last datagram arrives', WAIT_MS, () => received.includes('after'))
    deepEqual(received.splice(0), ['before', 'after'], place.name)
  }
})

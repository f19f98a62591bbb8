// Runs Apogee's client in its own network, and silently drops the packets of its established connections, as a firewall
// does that has forgotten them. New connections work all the time. This test needs root.

import { ok } from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import { assertBound } from '@apogee/base/testing'
import { startApogee } from '../../harness/apogee.ts'
import type { ClientProgram } from '../../harness/client-program.ts'
import { startApogeeClientIn } from '../../harness/other-clients.ts'
import { temporaryFolder } from '../../harness/processes.ts'
import { createTopic, waitForRoute } from '../../harness/raw-client.ts'
import { endTarget } from '../../harness/start-target.ts'
import type { Target } from '../../harness/target.ts'
import { until } from '../../harness/until.ts'
import { NetworkNamespace } from './network-namespace.ts'

const TOPIC = 'HalfOpen'
/** The client must recover within this time. */
const RECOVER_MS_MAX = 15_000
const FLOW_MS_MAX = 60_000

describe('half-open connections', () => {
  const dir = temporaryFolder('half-open')
  let cable: NetworkNamespace
  let target: Target
  let client: ClientProgram

  before(async () => {
    cable = await NetworkNamespace.create('apogee-half-open', 77)
    const brokerConf = { brokerIP1: cable.hostAddress, bindAddress: '0.0.0.0' }
    target = await startApogee({ dir, brokerConf, namesrvConf: { bindAddress: '0.0.0.0' } })
    await createTopic(target.brokerAddr, TOPIC, 4)
    await waitForRoute(target.namesrvAddr, TOPIC)
    const namesrvAddr = `${cable.hostAddress}:${target.ports.namesrv}`
    client = await startApogeeClientIn(cable.command, namesrvAddr, dir)
  })
  after(async () => {
    await client?.kill()
    if (target !== undefined) await endTarget(target)
    await cable?.dispose()
  })

  test('a consumer and a producer are back within 15 s, and nothing is lost', async (t) => {
    const consumer = { name: 'c', topic: TOPIC, group: 'half_open', stream: true }
    const seen = new Map<string, number>()
    client.onLine((line) => {
      if (!line.startsWith('{"got"')) return
      const { body, at } = JSON.parse(line) as { body: string; at: number }
      seen.set(body, at)
    })
    await client.run('start-consumer', consumer)
    await client.run('start-sender', {
      name: 's',
      topic: TOPIC,
      everyMs: 10,
      sendTimeoutMs: 20_000,
    })
    await until('messages flow before the cut', FLOW_MS_MAX, () => seen.size >= 100)
    const cutAt = Date.now()
    const cut = await cable.silenceEstablished(target.ports.broker)
    ok(cut > 0, 'there was a connection to cut')
    const silentAt = Date.now()
    const wanted = seen.size + 200
    await until('messages flow after the cut', FLOW_MS_MAX, () => seen.size >= wanted)
    const { sent, failed } = await client.run('stop-sender', { name: 's' })
    await until('every message is delivered', FLOW_MS_MAX, () => {
      return sent.every(({ body }) => seen.has(body))
    })
    const afterCut = [...seen.values()].filter((at) => at > silentAt + 500)
    const recoveredMs = Math.min(...afterCut) - cutAt
    t.diagnostic(
      `${cut} connections cut, first delivery after ${recoveredMs} ms; ${sent.length} sent, ${failed.length} failed`,
    )
    assertBound(recoveredMs < RECOVER_MS_MAX, `no delivery within ${RECOVER_MS_MAX} ms`)
  })
})

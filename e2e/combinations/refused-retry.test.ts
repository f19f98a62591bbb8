import { deepEqual } from 'node:assert/strict'
import { after, test } from 'node:test'
import { endAllProcesses } from '../harness/processes.ts'
import { RawClient } from '../harness/raw-client.ts'
import { until } from '../harness/until.ts'
import { Application, type Received } from './application.ts'
import { Servers } from './servers.ts'

const WAIT_MS = 60_000
const READ_ONLY = 4
const GROUP = {
  consumer: 'push',
  from: 'first',
  filter: { type: 'TAG', expression: '*' },
  end: 'acknowledge',
  retriesMax: 16,
} as const

after(endAllProcesses)

test('a Go consumer keeps a failed message whose retry the broker refuses', async (t) => {
  const servers = await Servers.start('none')
  const client = await RawClient.connect(servers.cluster.master.address)
  t.after(() => client.close())
  await servers.setTopic('jobs', 1)
  await servers.send('jobs', 0, { body: 'a', tag: 'a', keys: ['a'], properties: { name: 'job' } })
  const go = await Application.start('go', servers, [])
  const received: Received[] = []
  await go.subscribe({
    name: 'workers',
    topic: 'jobs',
    group: GROUP,
    timestampMs: 0,
    handler: (one) => void received.push(one),
  })
  await until('the first delivery', WAIT_MS, () => received.length === 1)
  await client.createTopic('%RETRY%workers', 1, { perm: READ_ONLY })
  await go.settle(received[0]!, 'fail')
  await until('the second delivery', WAIT_MS, () => received.length === 2)
  deepEqual([received[1]!.name, received[1]!.reconsumeTimes], ['job', 1])
})

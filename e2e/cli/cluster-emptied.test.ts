// Tests `apogee cluster start` on stores whose master needs its slave in order to start.
import { equal } from 'node:assert/strict'
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { connectAdmin, RocketMQ } from 'apogee'
import { basePort } from './base-port.ts'
import { bannerOf, clusterFolder, ownContexts } from './cluster-folder.ts'

async function send(nameservers: string, topic: string): Promise<number> {
  await using mq = new RocketMQ({ nameservers })
  const producer = await mq.producer({ group: 'shop' })
  return (await producer.send({ topic, body: 'order' })).queueOffset
}

test('a master and its slave start again after both of their logs were deleted', async (t) => {
  ownContexts(t)
  const { dir, run } = clusterFolder(t)
  const topology = ['--mode', 'sync-replica', '--masters', '1', '--base-port', await basePort()]
  const nameservers = String(bannerOf(await run('start', ...topology, '--detach'))['namesrv'])
  {
    await using admin = await connectAdmin({ nameservers })
    for (const topic of ['orders', 'drafts']) await admin.topics.create(topic, { queues: 1 })
    for (const topic of ['orders', 'drafts']) await send(nameservers, topic)
    // A starting master must read the log record of this deletion before it serves clients.
    await admin.topics.delete('drafts')
  }
  await run('stop')
  for (const broker of ['broker-a', 'broker-a-1']) {
    for (const folder of ['commitlog', 'consumequeue', 'index'])
      rmSync(join(dir, broker, 'store', folder), { recursive: true })
  }

  bannerOf(await run('start', '--detach'))
  equal(await send(nameservers, 'orders'), 1)
})

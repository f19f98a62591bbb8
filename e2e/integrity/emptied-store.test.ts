// An operator deletes the messages of test brokers.
import { deepEqual, equal, match, rejects } from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { eventually, findings, labels, remove, Site, served, unmountLog } from './site.ts'

for (const topology of ['masters', 'async-replica', 'raft'] as const) {
  test(`nothing is reported after the log, queues and index of all brokers are deleted (${topology})`, async (t) => {
    const site = await Site.start(t, topology)
    const { cluster } = site
    await site.send(labels('order', 80))
    for (const node of cluster.nodes)
      await eventually(async () => equal((await served(node)).length, 80))
    await site.stop()
    for (const node of cluster.nodes) remove(node, 'commitlog', 'consumequeue', 'index')

    await site.start()
    deepEqual(await site.send(['next']), [80])
    for (const node of cluster.nodes) {
      await eventually(async () => {
        deepEqual(await served(node), ['next'])
        deepEqual((await findings(node)).unrepaired, [])
      })
    }
    equal((await site.run('doctor')).code, 0)
  })
}

test('a killed broker without its log files starts only after the fix that its error suggests', async (t) => {
  const site = await Site.start(t, 'masters')
  const { master } = site.cluster
  await site.send(labels('order', 30))
  await master.stop()
  await master.start()
  await master.kill()
  unmountLog(master)

  await rejects(master.start())
  match(readFileSync(master.outputFile, 'utf8'), /STORE_LOG_MISSING.*empty the file \S+abort/)
  writeFileSync(join(master.storeDir, 'abort'), '')
  await master.start()
  deepEqual(await site.send(['next']), [30])
})

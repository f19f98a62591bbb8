import { deepEqual, equal, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { isStoreFile, sendRequest, topicRequest } from '@apogee/broker/testing'
import { breachOf } from '../outcome.ts'
import { SITE_SHAPES, Sites } from './sites.ts'

for (const shape of SITE_SHAPES) {
  test(`brokers write only listed files, also through a switch of sites (${shape})`, async () => {
    const sites = new Sites(1, [shape, shape])
    const { a, b, world } = sites
    const seen = new Set<string>()
    const look = (): void => {
      for (const { node } of [...a.processes, ...b.processes]) {
        const { disk } = node.simHost
        for (const name of disk.list('/store')) seen.add(name)
        for (const name of disk.list('/store/config')) seen.add(`config/${name}`)
      }
      world.clock.after(50, look)
    }
    const play = async (): Promise<void> => {
      look()
      await sites.start()
      await sites.waitUntil('the standby follows', () => a.master && b.isFollowing)
      const { address } = a.master!.node
      await sites.ask(address, topicRequest('orders', 1))
      await sites.ask(address, sendRequest({}, 'copied'))
      await sites.sleep(2000)
      world.network.partition(a.hosts, b.hosts)
      await sites.ask(address, sendRequest({}, 'lost'))
      await sites.switchTo(b, true)
      await sites.ask(b.master!.node.address, sendRequest({}, 'new'))
      world.network.heal()
      await sites.waitUntil('the old site follows', () => a.isFollowing)
      await sites.sleep(10_000)
    }
    equal(await breachOf(sites, play()), null)
    ok(seen.has('diverged') && seen.has('config/site.json'))
    deepEqual(
      [...seen].filter((path) => !isStoreFile(path)),
      [],
    )
  })
}

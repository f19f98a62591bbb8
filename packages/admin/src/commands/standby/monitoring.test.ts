import { deepEqual, equal } from 'node:assert/strict'
import { test } from 'node:test'
import { Admin } from '../../admin.ts'
import { TwoSites } from '../../testing/two-sites.ts'

test('reads at a healthy standby site report no missing broker', async () => {
  const world = await TwoSites.open('masters')
  await world.sendFirst('copied')
  await world.settle(world.first.groups.create('billing'))
  await world.pass(10_000)
  const transport = world.admin.transport.scoped()
  const { cluster, groups, offsets, topics } = new Admin(transport)
  await world.settle(
    Promise.all([
      cluster.status(),
      topics.list(),
      topics.stats('orders'),
      offsets.queues('orders'),
      groups.overview(),
      groups.lag('billing'),
    ]),
  )
  deepEqual([...transport.scope.problems, ...transport.scope.downMembers], [])
})

test('a gauge counts the saved ranges until they are resent, and lists no directory while there are none', async (t) => {
  const world = await TwoSites.open('masters')
  const node = world.primaries[0]!
  const scrape = async (): Promise<number | undefined> => {
    const { metrics } = node.services
    await world.settle(metrics.refresh())
    const samples = [...metrics.collect(true)]
    return samples.find(({ name }) => name === 'apogee_standby_unreplicated_ranges')?.value
  }
  const expectNone = async (): Promise<void> => {
    const list = t.mock.method(node.env!.disk, 'list')
    equal(await scrape(), 0)
    equal(list.mock.calls.filter((call) => call.arguments[0].endsWith('/diverged')).length, 0)
    list.mock.restore()
  }
  await world.sendFirst('copied')
  await world.pass(1000)
  await expectNone()
  await world.cutLink()
  await world.sendFirst('unreplicated')
  await world.run('standby switch', { acceptsLoss: true })
  world.world.network.heal()
  await world.pass(20_000)
  equal(await scrape(), 1)
  await world.stream('standby resend', {}, 1000)
  equal(await scrape(), 0)
  await expectNone()
})

import { deepEqual, equal, match, ok } from 'node:assert/strict'
import { addUser, pullRequest, SECURED, sendRequest, topicRequest } from '@apogee/broker/testing'
import { ApogeeRequestCode, RequestCode, ResponseCode } from '@apogee/protocol'
import { savedText } from './run.ts'
import { countAt, scenario, servicesOf } from './scene.ts'
import { statusOf } from './sites.ts'

const SMALL_FILES = { values: { mappedFileSizeCommitLog: 65_536, maxMessageSize: 20_000 } }
const UNLISTED = { haAllowedPeers: '127.0.0.0/8,::1' }

scenario(
  'a standby is in no route of the primary, acknowledges nothing, and serves no client',
  'pair',
  async (scene) => {
    const master = await scene.ready()
    const { node } = scene.standby
    const route = await scene.call('10.1.1.1:9876', RequestCode.GET_BROKER_CLUSTER_INFO)
    ok(route.body.includes(master.address) && !route.body.includes(node.host))
    scene.a.processes[1]!.hold('kill')
    await scene.sleep(100)
    equal(await scene.send(master), ResponseCode.SLAVE_NOT_AVAILABLE)
    const fields = new Map(
      Object.entries({ consumerGroup: 'g', topic: 'orders', queueId: '0', commitOffset: '1' }),
    )
    for (const request of [
      sendRequest({}, 'x'),
      pullRequest({}),
      { code: RequestCode.UPDATE_CONSUMER_OFFSET, fields },
    ])
      match((await scene.ask(node.address, request))!.remark!, /BROKER_IS_STANDBY/)
  },
)

scenario('a standby gets no record before a quorum has it', 'raft', async (scene) => {
  const leader = await scene.ready()
  for (const one of scene.a.processes) if (one !== leader) one.pause()
  await scene.send(leader)
  await scene.sleep(1000)
  equal(countAt(scene.standby), 1)
})

for (const shape of ['master', 'raft'] as const) {
  scenario(
    'a hung standby holds back no retention, and reseeds itself',
    shape,
    async (scene) => {
      const master = await scene.ready()
      const { store } = servicesOf(master)
      const resume = scene.standby.pause()
      for (let i = 0; i < 120; i++) equal(await scene.send(master, 'x'.repeat(16_000)), 0)
      await scene.sleep(1500)
      master.host.jumpWall(80 * 3_600_000)
      await scene.waitUntil('files expire', () => {
        store.deleteExpiredNow()
        return store.minPhysicalOffset > 0
      })
      equal(servicesOf(master).site.source.peers.length, 1, 'the standby is still connected')
      scene.world.network.resetConnections(master.address, scene.standby.address)
      resume()
      await scene.waitUntil(
        'it has caught up',
        () => countAt(scene.standby) === 121 && scene.b.isFollowing,
      )
      ok(statusOf(scene.standby)!.reseededAtMs > 0)
    },
    SMALL_FILES,
  )

  scenario(
    'a topic that was recreated while the standby was down has only its new messages',
    shape,
    async (scene) => {
      const master = await scene.ready()
      const { address } = master.node
      const queue = { consumerGroup: 'g', topic: 'orders', queueId: '0' }
      await scene.ask(address, pullRequest({}))
      await scene.call(address, RequestCode.UPDATE_CONSUMER_OFFSET, { ...queue, commitOffset: '1' })
      await scene.waitUntil(
        'it has the offset',
        () => servicesOf(scene.standby).offsets.queryOffset('g', 'orders', 0) === 1,
      )
      scene.standby.stop(1000)
      scene.cut()
      await scene.call(address, RequestCode.DELETE_TOPIC_IN_BROKER, { topic: 'orders' })
      await scene.ask(address, topicRequest('orders', 1))
      for (const body of ['second', 'third']) await scene.send(master, body)
      master.stop(1000)
      await scene.sleep(5000)
      scene.world.network.heal()
      for (const site of [scene.b, scene.a]) {
        await scene.waitUntil('it follows', () => site.isFollowing)
        await scene.switchTo(site, false)
        ok(servicesOf(site.master!).offsets.queryOffset('g', 'orders', 0) < 1)
        const pulled = await scene.ask(site.master!.node.address, pullRequest({}))
        deepEqual(pulled!.body.toString().match(/first|second|third/g), ['second', 'third'])
        equal(statusOf(site.master!)!.reseededAtMs, 0)
      }
    },
  )

  scenario('both sites report the lag', shape, async (scene) => {
    const master = await scene.ready()
    for (const one of [master, scene.standby])
      deepEqual(statusOf(one)!.lag, { ms: 0, messages: 0, isEstimate: false })
    scene.cut()
    for (let i = 0; i < 7; i++) await scene.send(master)
    await scene.sleep(10_000)
    const [primary, standby] = [statusOf(master)!, statusOf(scene.standby)!]
    deepEqual([primary.lag!.messages, primary.problem!.code], [7, 'STANDBY_ABSENT'])
    deepEqual([standby.lag!.messages, standby.problem!.code], [null, 'STANDBY_PRIMARY_UNREACHABLE'])
    for (const { lag } of [primary, standby]) ok(lag!.ms >= 9000 && lag!.ms < 12_000, `${lag!.ms}`)
    match(await scene.promote(scene.standby, false), /STANDBY_PRIMARY_UNREACHABLE/)
    equal((await scene.call(master.node.address, ApogeeRequestCode.FORGET_STANDBY)).code, 0)
    equal(statusOf(master), null)
  })

  scenario(
    'writes stay stopped across a restart, until the standby reports that it was not promoted',
    shape,
    async (scene) => {
      const master = await scene.ready()
      await scene.interruptSwitch()
      master.hold('power-cut')
      master.release()
      await scene.sleep(15_000)
      for (const one of scene.a.processes) ok((await scene.send(one)) !== 0)
      scene.standby.release()
      await scene.waitUntil('writes resume', async () => (await scene.send(master)) === 0)
    },
  )

  scenario(
    'the operator resumes a primary whose standby was lost during a switch',
    shape,
    async (scene) => {
      const master = await scene.ready()
      await scene.interruptSwitch()
      match(await scene.promote(master, false), /STANDBY_SWITCH_PENDING/)
      equal(await scene.promote(master, true), 'switched')
      equal(await scene.send(master), 0)
    },
  )

  scenario(
    'with access control, a standby needs no haAllowedPeers, and gets users and order configurations',
    shape,
    async (scene) => {
      const master = await scene.ready()
      const entry = { namespace: 'ORDER_TOPIC_CONFIG', key: 'orders' }
      await scene.call('10.1.1.1:9876', RequestCode.PUT_KV_CONFIG, {
        ...entry,
        value: 'broker-a:1',
      })
      addUser(master.broker!.access!, 'shop', 'Topic:orders=Pub')
      await scene.switchTo(scene.b, false)
      ok(scene.standby.broker!.access!.account('shop'))
      equal(
        (await scene.call('10.2.1.1:9876', RequestCode.GET_KV_CONFIG, entry)).fields.get('value'),
        'broker-a:1',
      )
      await scene.waitUntil('the old site follows', () => scene.a.isFollowing)
    },
    { namesrv: SECURED, values: { ...SECURED, ...UNLISTED } },
  )

  scenario(
    'without a secret, an unlisted standby gets no log and cannot be promoted',
    shape,
    async (scene) => {
      await scene.start()
      await scene.problem(scene.standby, 'HA_CONNECTION_LOST')
      match(statusOf(scene.standby)!.problem!.message, /haAllowedPeers/)
      match(await scene.promote(scene.standby, true), /STANDBY_NOT_PROMOTABLE/)
    },
    { values: UNLISTED },
  )
}

scenario(
  'the promoted standby grows into a Raft group without a failed send',
  'raft',
  async (scene) => {
    await scene.ready()
    await scene.switchTo(scene.b, false)
    const { standby: founder } = scene
    const dLegerPeers = 'n0-10.2.0.1:10912;n1-10.2.0.2:40911;n2-10.2.0.3:40911'
    for (const dLegerSelfId of ['n1', 'n2'])
      scene.add(scene.b, { enableDLegerCommitLog: true, dLegerPeers, dLegerSelfId }).start()
    const grown = scene.call(
      founder.node.address,
      RequestCode.UPDATE_BROKER_CONFIG,
      {},
      `dLegerPeers=${dLegerPeers}`,
    )
    await scene.waitUntil('the group has three voters', async () => {
      equal(await scene.send(founder), 0)
      return servicesOf(founder).ha.raft!.node.membership.voters.length === 3
    })
    equal((await grown).code, 0)
    const count = countAt(founder)
    founder.hold('kill')
    await scene.waitUntil('another member leads', () => scene.b.master)
    equal(countAt(scene.b.master!), count)
    founder.release()
    for (const [primary, standby] of [
      [scene.a, scene.b],
      [scene.b, scene.a],
    ] as const) {
      await scene.switchTo(primary, false)
      await scene.waitUntil('the old site follows', () => standby.isFollowing)
    }
    equal(servicesOf(scene.b.master!).ha.raft!.node.membership.voters.length, 3)
  },
)

scenario(
  'a returning primary acknowledges no send, and saves only its own messages',
  'master',
  async (scene) => {
    const master = await scene.ready()
    scene.cut()
    await scene.send(master, 'unreplicated')
    master.hold('power-cut')
    await scene.switchTo(scene.b, true)
    scene.world.network.heal()
    master.release()
    await scene.waitUntil('the old site follows', async () => {
      ok((await scene.send(master)) !== 0)
      return scene.a.isFollowing
    })
    deepEqual(savedText(master).match(/first|unreplicated/g), ['unreplicated'])
  },
)

scenario(
  'a standby keeps its messages when the primary returns with an empty store',
  'master',
  async (scene) => {
    const master = await scene.ready()
    master.hold('kill')
    master.node.values.storePathRootDir = '/empty'
    master.release()
    await scene.problem(scene.standby, 'STANDBY_DIVERGED')
    await scene.switchTo(scene.b, true)
    await scene.waitUntil('the empty broker copies them', () => countAt(master) === 1)
  },
)

scenario(
  'a replaced volume of the old site is fenced, and keeps the messages that it has accepted',
  'master',
  async (scene) => {
    const master = await scene.ready()
    scene.cut()
    master.hold('kill')
    master.node.values.storePathRootDir = '/other'
    master.release()
    await scene.switchTo(scene.b, true)
    await scene.waitUntil('it has a message', async () => (await scene.send(master)) === 0)
    scene.world.network.heal()
    await scene.problem(master, 'STANDBY_DIVERGED')
    equal(await scene.send(master), ResponseCode.SERVICE_NOT_AVAILABLE)
    equal(countAt(master), 1)
  },
)

scenario("the lag grows while the primary's disk serves no reads", 'master', async (scene) => {
  const master = await scene.ready()
  Object.assign(servicesOf(master).store.replication, { read() {}, readVerified() {} })
  scene.cut()
  await scene.send(master)
  await scene.sleep(20_000)
  const { messages, ms } = statusOf(master)!.lag!
  equal(messages, null)
  ok(ms > 14_000, `${ms} ms`)
})

scenario('a hung standby does not hold up the stop of a master', 'pair', async (scene) => {
  const master = await scene.ready()
  const { clock } = scene.world
  scene.standby.pause()
  await scene.sleep(5000)
  await scene.ask(master.node.address, sendRequest({ properties: 'DELAY\u00011\u0002' }, 'x'))
  equal(countAt(master), 1)
  await scene.waitUntil('the delayed message is delivered', () => countAt(master) === 2)
  const startMs = clock.monotonicMs()
  await master.broker!.stop(20_000)
  const tookMs = clock.monotonicMs() - startMs
  ok(tookMs < 3500, `${tookMs} ms`)
})

scenario('an empty standby takes the file size of the primary', 'master', async (scene) => {
  delete scene.standby.node.values.mappedFileSizeCommitLog
  await scene.ready()
  equal(countAt(scene.standby), 1)
})

scenario(
  'a planned switch stops no writes for a standby that is far behind',
  'master',
  async (scene) => {
    const master = await scene.ready()
    scene.standby.hold('kill')
    for (let i = 0; i < 30; i++) await scene.send(master, 'x'.repeat(100_000))
    await scene.sleep(3000)
    scene.standby.release()
    await scene.waitUntil('it is connected', () => scene.b.isFollowing)
    match(await scene.promote(scene.standby, false), /STANDBY_BEHIND/)
    equal(await scene.send(master), 0)
  },
)

scenario(
  'a planned switch waits until the standby has stored the log',
  'master',
  async (scene) => {
    const master = await scene.ready()
    // The tables wait for the log only if the delay offsets have changed. Stopping writes adds the unused delay levels.
    await scene.ask(master.node.address, sendRequest({ properties: 'DELAY\x011\x02' }, 'delayed'))
    await scene.sleep(4000)
    scene.world.network.limit(master.address, { bytesPerSecond: 200_000 }, scene.standby.address)
    for (let i = 0; i < 8; i++) equal(await scene.send(master, 'x'.repeat(100_000)), 0)
    equal(await scene.promote(scene.standby, false), 'switched')
    await scene.waitUntil('it is the master', () => scene.b.master)
    equal(countAt(scene.standby), 10)
  },
  { values: { messageDelayLevel: '1s', timerWheelEnable: false } },
)

scenario('both sites name a replication port that cannot be opened', 'raft', async (scene) => {
  for (const { node } of scene.a.processes)
    Object.assign(node.values, { haListenPort: 40_911, dLegerClientPort: 40_913 })
  await scene.start()
  await scene.problem(scene.standby, 'STANDBY_PORT_FAILED')
  match(statusOf(scene.a.master!)!.problem!.message, /port 40913/)
})

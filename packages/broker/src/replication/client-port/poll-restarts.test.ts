import { deepEqual, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { LanguageCode, MessageSysFlag, RequestCode } from '@apogee/protocol'
import { handler, success } from '@apogee/remoting'
import { answering } from '../../testing/java-consumer.ts'
import { heartbeatRequest, properties, sendRequest } from '../../testing/requests.ts'
import { portScene } from './testing/port-scene.ts'

const LIST = {
  code: RequestCode.GET_CONSUMER_LIST_BY_GROUP,
  fields: new Map([['consumerGroup', 'g']]),
}

for (const [language, lost, expected] of [
  ['GO', 'leader', [true, false, true]],
  ['GO', 'follower', [true, false, true]],
  ['JAVA', 'leader', [true]],
] as const) {
  const outcome = expected.length > 1 ? 'releases and retakes' : 'keeps'
  test(`a ${language} consumer ${outcome} its queues when the ${lost} with its connection is killed`, async () => {
    const { cluster, connect, followers, leader } = await portScene(42_000)
    const victim = lost === 'leader' ? leader : followers[0]
    const { client, registry } = connect(victim, { language: LanguageCode[language] })
    let stable = `${victim.host}:10915`
    const beat = (address: string) =>
      client.invoke(address, heartbeatRequest({ clientId: 'me' }), 3000)
    const ownsQueues: boolean[] = []
    const rebalance = async () => {
      const owns = (await client.invoke(stable, LIST, 3000)).body.includes('"me"')
      if (owns !== ownsQueues.at(-1)) {
        ownsQueues.push(owns)
        await beat(stable)
      }
      return success()
    }
    for (const address of [stable, ...followers.map((node) => node.address)])
      await cluster.settle(beat(address))
    await cluster.settle(rebalance())
    await cluster.pass(1000)
    registry.add(
      handler({
        code: RequestCode.NOTIFY_CONSUMER_IDS_CHANGED,
        lane: 'admin',
        header: {},
        handle: rebalance,
      }),
    )
    victim.kill()
    stable = `${followers[1].host}:10915`
    await cluster.pass(2500)
    deepEqual(ownsQueues, expected)
    await cluster.settle(rebalance())
    await cluster.pass(10_000)
    deepEqual(ownsQueues, expected)
  })
}

test('a new leader asks a Go consumer to rebalance when it first hears of it through a commit', async () => {
  const { cluster, connect, followers, leader } = await portScene(42_001)
  await cluster.ask(leader.address, heartbeatRequest({}))
  leader.kill()
  await cluster.pass(3000)
  const { ask, registry } = connect(followers[0], { language: LanguageCode.GO })
  let notices = 0
  registry.add(answering(RequestCode.NOTIFY_CONSUMER_IDS_CHANGED, () => notices++))
  const header = { consumerGroup: 'g', topic: 'orders', queueId: '0', commitOffset: '0' }
  const fields = new Map(Object.entries(header))
  for (let i = 0; i < 2; i++) await ask({ code: RequestCode.UPDATE_CONSUMER_OFFSET, fields })
  deepEqual(notices, 1)
})

test('a transaction is checked with a producer that has sent no heartbeat on its new connection', async () => {
  const values = { transactionCheckInterval: 1000, transactionTimeOut: 1000 }
  const { cluster, connect, followers } = await portScene(42_002, values)
  const { ask, registry } = connect(followers[0])
  let checks = 0
  registry.add(answering(RequestCode.CHECK_TRANSACTION_STATE, () => checks++))
  const half = properties(['TRAN_MSG', 'true'], ['PGROUP', 'p'])
  await ask(sendRequest({ sysFlag: MessageSysFlag.TRANSACTION_PREPARED, properties: half }, 'x'))
  await cluster.pass(4000)
  ok(checks > 0)
})

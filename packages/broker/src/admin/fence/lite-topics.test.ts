import { deepEqual, equal } from 'node:assert/strict'
import { test } from 'node:test'
import {
  encodeHeader,
  liteQueueOf,
  MessageConst,
  PopLiteMessageRequestHeader,
  RequestCode,
  ResponseCode,
} from '@apogee/protocol'
import { properties, sendRequest, textsOf, topicUpdate } from '../../testing/requests.ts'
import { GroupScene } from './testing/group-scene.ts'

test('a reset, a clone and a deletion cover the lite topics below a topic', async () => {
  const scene = await GroupScene.start('single')
  const { cluster, master } = scene
  const { groups, offsets, pop, topics } = master.services
  const { subscriptions } = pop.lite
  topics.update([topicUpdate('chats', { attributes: new Map([['+message.type', 'LITE']]) })])
  groups.update([{ ...groups.find('g')!, attributes: new Map([['+lite.bind.topic', 'chats']]) }])
  const client = { clientId: 'client', group: 'g', topic: 'chats' }
  subscriptions.add(client, ['a'])
  const lite = { topic: 'chats', properties: properties([MessageConst.LITE_TOPIC, 'a']) }
  const receive = async (): Promise<string[]> => {
    const reader = { clientId: 'client', consumerGroup: 'g', topic: 'chats' }
    const header = { ...reader, maxMsgNum: 8, invisibleTime: 600_000, pollTime: 0 }
    const fields = encodeHeader(PopLiteMessageRequestHeader, header)
    const answer = await cluster.ask(master.address, { code: RequestCode.POP_LITE_MESSAGE, fields })
    return answer.code === ResponseCode.SUCCESS ? textsOf(answer) : []
  }
  await cluster.ask(master.address, sendRequest(lite, 'old'))
  deepEqual(await receive(), ['old'])
  await scene.reset({ topic: 'chats' })
  await cluster.ask(master.address, sendRequest(lite, 'new'))
  deepEqual(await receive(), ['new'])
  await scene.clone('h', 'chats')
  equal(offsets.queryOffset('h', liteQueueOf('chats', 'a'), 0), 1)
  await scene.deleteGroup(true)
  deepEqual(subscriptions.sections(client, 0), [])
  subscriptions.add({ ...client, group: 'h' }, ['a'])
  await cluster.deleteTopic(master, 'chats')
  deepEqual(subscriptions.sections({ ...client, group: 'h' }, 0), [])
})

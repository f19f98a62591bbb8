import { deepEqual } from 'node:assert/strict'
import { test } from 'node:test'
import { encodeRecord } from '@apogee/protocol'
import { MessagePage, type PulledMessage, readRecords } from './pulled-message.ts'

function reportedTopic(topic: string): string {
  const host = { address: '10.0.0.1', port: 10911 }
  const record = encodeRecord({
    version: 1,
    topic,
    queueId: 0,
    queueOffset: 0,
    physicalOffset: 0,
    flag: 0,
    sysFlag: 0,
    body: Buffer.from('x'),
    properties: new Map([['RETRY_TOPIC', 'orders']]),
    bornTimestamp: 1,
    bornHost: host,
    storeTimestamp: 2,
    storeHost: host,
    reconsumeTimes: 0,
    preparedTransactionOffset: 0,
  })
  const source = { codec: null, topicName: (name: string) => name }
  const messages: PulledMessage<unknown>[] = []
  readRecords(
    new MessagePage(record, { topic, brokerName: 'a', queueId: 0 }, source),
    null,
    messages,
  )
  return messages[0]!.topic
}

test('RETRY_TOPIC is the topic of a retry or dead letter, but not of a forwarded message', () => {
  deepEqual(['%RETRY%g', '%DLQ%g', 'parking'].map(reportedTopic), ['orders', 'orders', 'parking'])
})

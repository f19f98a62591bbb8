import { encodeRecord, type MessageExt } from '@apogee/protocol'

/** Returns a record of 100 bytes without a trailer, for queue 0 of the topic T. */
export function testRecord(physicalOffset: number, fields: Partial<MessageExt> = {}): Buffer {
  const host = { address: '10.0.0.1', port: 10_911 }
  return encodeRecord({
    version: 1,
    topic: 'T',
    queueId: 0,
    queueOffset: 0,
    physicalOffset,
    flag: 0,
    sysFlag: 0,
    body: Buffer.from('the body'),
    properties: new Map(),
    bornTimestamp: 1,
    bornHost: host,
    storeTimestamp: 1,
    storeHost: host,
    reconsumeTimes: 0,
    preparedTransactionOffset: 0,
    ...fields,
  })
}

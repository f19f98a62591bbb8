import { deepEqual, equal } from 'node:assert/strict'
import { test } from 'node:test'
import {
  EndTransactionRequestHeader,
  encodeHeader,
  formatProperties,
  MessageConst,
  MessageSysFlag,
  parseOffsetMsgId,
  RequestCode,
  ResponseCode,
} from '@apogee/protocol'
import { sendRequest } from '../../testing/requests.ts'
import { RaftBrokers } from './testing/raft-brokers.ts'

const SEED = 21_000

test('a transaction that was committed just before the master died is not committed again by the next', async () => {
  const group = await new RaftBrokers(SEED).start()
  const { cluster, nodes } = group
  const first = await group.leader()
  await cluster.createTopic(first, 'orders', 1)
  const properties = formatProperties([
    [MessageConst.TRANSACTION_PREPARED, 'true'],
    [MessageConst.PRODUCER_GROUP, 'p'],
    [MessageConst.UNIQ_KEY, 'order-17'],
  ])
  const sysFlag = MessageSysFlag.TRANSACTION_PREPARED
  const half = await cluster.ask(
    first.address,
    sendRequest({ topic: 'orders', producerGroup: 'p', sysFlag, properties }, 'order 17'),
  )
  const place = parseOffsetMsgId(half.fields.get('msgId')!) as { physicalOffset: number }
  const commit = async (address: string, fromTransactionCheck: boolean): Promise<number> => {
    const fields = encodeHeader(EndTransactionRequestHeader, {
      producerGroup: 'p',
      tranStateTableOffset: Number(half.fields.get('queueOffset')),
      commitLogOffset: place.physicalOffset,
      commitOrRollback: MessageSysFlag.TRANSACTION_COMMIT,
      fromTransactionCheck,
      msgId: 'order-17',
    })
    return (await cluster.ask(address, { code: RequestCode.END_TRANSACTION, fields })).code
  }
  equal(await commit(first.address, false), ResponseCode.SUCCESS)
  // The master dies before it has written its decision, so the next one asks the producer.
  first.kill()
  const next = await group.leader(nodes.filter((node) => node !== first))
  equal(await commit(next.address, true), ResponseCode.SUCCESS)
  await cluster.pass(1000)
  deepEqual(await cluster.texts(next, 'orders'), ['order 17'])
  await first.start()
  await group.stop()
})

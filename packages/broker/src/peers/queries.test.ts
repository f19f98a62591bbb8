import { deepEqual, equal } from 'node:assert/strict'
import { test } from 'node:test'
import { sleep } from '@apogee/env'
import { ManualClock } from '@apogee/env/testing'
import { RequestCode } from '@apogee/protocol'
import type { ClientRequest, RemotingClient } from '@apogee/remoting'
import { BrokerConfig } from '../config/broker-config.ts'
import { queryMembers } from './queries.ts'

const TIMEOUT_MS = 3000
const GROUP = {
  cluster: 'DefaultCluster',
  brokerName: 'broker-a',
  brokerAddrs: { 1: 'slave:10911' },
}

/** Returns the result after `waitMs`, given the NameServer's delay for each request. */
async function resultAfter(waitMs: number, delays: { groupMs: number; listMs: number }) {
  const clock = new ManualClock()
  const invoke = async (_: string, { code }: ClientRequest, timeoutMs: number) => {
    const isGroup = code === RequestCode.GET_BROKER_MEMBER_GROUP
    const delayMs = isGroup ? delays.groupMs : delays.listMs
    await sleep(clock, Math.min(delayMs, timeoutMs))
    if (delayMs > timeoutMs) throw new Error('timeout')
    const body = isGroup
      ? { brokerMemberGroup: { ...GROUP, conflicts: [] } }
      : { brokerAddrTable: { 'broker-a': GROUP }, clusterAddrTable: {} }
    return { code: 0, body: Buffer.from(JSON.stringify(body)) }
  }
  const client = { invoke } as unknown as RemotingClient
  const result = queryMembers({ client, clock }, 'ns:9876', BrokerConfig.of({}), TIMEOUT_MS)
  for (let ms = 0; ms < waitMs; ms += 100) await clock.advanceAsync(100)
  return await Promise.race([result, Promise.resolve(undefined)])
}

test('a RocketMQ 4 NameServer, which ignores the request, lists the members without a timeout', async () => {
  const result = await resultAfter(500, { groupMs: Infinity, listMs: 1 })
  deepEqual(result?.brokerMemberGroup?.brokerAddrs, new Map([[1, 'slave:10911']]))
})

test('a slow NameServer still reports conflicts', async () => {
  const result = await resultAfter(2000, { groupMs: 1000, listMs: 1000 })
  deepEqual(result?.brokerMemberGroup?.conflicts, [])
})

test('a hung NameServer costs one timeout', async () => {
  equal(await resultAfter(TIMEOUT_MS + 100, { groupMs: Infinity, listMs: Infinity }), null)
})

import { equal } from 'node:assert/strict'
import { encodeRecord, parseProperties } from '@apogee/protocol'
import { REPLICA_OK } from '../replication/log-replication.ts'
import type { TestStore } from './store-fixture.ts'

// Records as a broker writes them that does not know trailers.

/** A trailer that was copied from another record. */
export const STALE_TRAILER = '__CRC32#\x011234567890\x02'

export interface ForeignMessage {
  body: string
  properties?: string
}

/** Returns a record of queue 0 of the topic T. */
export function foreignRecord(
  { body, properties = '' }: ForeignMessage,
  place: { physicalOffset: number; queueOffset: number; storeTimestamp: number },
): Buffer {
  const host = { address: '10.0.0.2', port: 10911 }
  return encodeRecord({
    ...place,
    version: 1,
    topic: 'T',
    queueId: 0,
    flag: 0,
    sysFlag: 0,
    body: Buffer.from(body),
    properties: parseProperties(properties),
    bornTimestamp: place.storeTimestamp,
    bornHost: host,
    storeHost: host,
    reconsumeTimes: 0,
    preparedTransactionOffset: 0,
  })
}

/** Lets a replica copy such a record from its master, and waits until it is visible. */
export function copyForeign(
  it: TestStore,
  message: ForeignMessage,
): { physicalOffset: number; size: number } {
  const { store, world } = it
  const physicalOffset = store.maxPhysicalOffset
  const queueOffset = store.maxOffset('T', 0)
  const storeTimestamp = world.clock.wallMs()
  const record = foreignRecord(message, { physicalOffset, queueOffset, storeTimestamp })
  equal(store.replication.replica.append(physicalOffset, record, true), REPLICA_OK)
  it.runUntil(() => store.watermarks.dispatched === store.maxPhysicalOffset)
  return { physicalOffset, size: record.length }
}

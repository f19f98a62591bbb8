import { deepEqual, equal } from 'node:assert/strict'
import { test } from 'node:test'
import { block, connectPeer, frame, MESSAGE } from '../testing/raw-peer.ts'
import { ErrorCode, FrameFlag, FrameType } from './frame-format.ts'

const { DATA, GOAWAY, HEADERS } = FrameType
const LAST_ID = 2 ** 31 - 1

test('a client is asked to reconnect before it runs out of stream IDs, and is served up to the last ID', () => {
  const peer = connectPeer()
  const goAwaysAfterCall = (id: number): number[][] => {
    peer.send(frame(HEADERS, FrameFlag.END_HEADERS, id, block('/echo')))
    peer.send(frame(DATA, FrameFlag.END_STREAM, id, MESSAGE))
    peer.settle(3000)
    const frames = peer.received()
    deepEqual(frames.find((one) => one.id === id && one.type === DATA)?.payload, MESSAGE)
    const goAways = frames.filter(({ type }) => type === GOAWAY)
    return goAways.map(({ payload }) => [payload.readUInt32BE(0), payload.readUInt32BE(4)])
  }
  deepEqual(goAwaysAfterCall(2 ** 30 + 1), [])
  deepEqual(goAwaysAfterCall(LAST_ID - 10_000_000), [[LAST_ID, ErrorCode.NO_ERROR]])
  equal(goAwaysAfterCall(LAST_ID).length, 1)
  equal(peer.isClosed(), false)
})

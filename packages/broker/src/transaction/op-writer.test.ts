import { deepEqual, equal, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { silentLogger } from '@apogee/base'
import { ManualClock } from '@apogee/env/testing'
import {
  type AckSink,
  APPEND_DISK_FULL,
  APPEND_OK,
  type AppendStatus,
  RecordDraft,
  STORED,
} from '@apogee/store'
import { BrokerConfig } from '../config/broker-config.ts'
import { parseOpBody } from './core/op-body.ts'
import { OpWriter } from './op-writer.ts'

test('while the store refuses decisions, they are tried again after a pause, however many come', async () => {
  const clock = new ManualClock()
  const draft = new RecordDraft()
  const written: number[] = []
  let status: AppendStatus = APPEND_DISK_FULL
  let appends = 0
  let lines = 0
  const append = (sink: AckSink | null, token: number): AppendStatus => {
    appends++
    if (status !== APPEND_OK) return status
    const body = Buffer.from(draft.body.subarray(draft.bodyStart, draft.bodyEnd))
    written.push(...parseOpBody(body.toString()))
    sink!.stored(token, STORED)
    return status
  }
  const writer = new OpWriter({
    config: BrokerConfig.of({}),
    store: { draft, append },
    clock,
    log: { ...silentLogger, warn: () => lines++ },
    host: { address: new Uint8Array(4), port: 0 },
    written: () => undefined,
  })
  const all = Array.from({ length: 20_000 }, (_, i) => 1_000_000 + i)
  for (const offset of all) {
    writer.add([offset])
    if (offset % 100 === 0) await clock.advanceAsync(1)
  }
  ok(appends < 100 && lines < 5, `${appends} attempts, ${lines} lines in the log`)
  status = APPEND_OK
  await clock.advanceAsync(3000)
  equal(written.length, all.length)
  equal(new Set(written).size, all.length)
})

test('an interval of 0 writes each decision separately, in the format of RocketMQ 4', async () => {
  const clock = new ManualClock()
  const draft = new RecordDraft()
  const bodies: string[] = []
  const append = (sink: AckSink | null, token: number): AppendStatus => {
    bodies.push(Buffer.from(draft.body.subarray(draft.bodyStart, draft.bodyEnd)).toString())
    sink!.stored(token, STORED)
    return APPEND_OK
  }
  const writer = new OpWriter({
    config: BrokerConfig.of({ transactionOpBatchInterval: 0 }),
    store: { draft, append },
    clock,
    log: silentLogger,
    host: { address: new Uint8Array(4), port: 0 },
    written: () => undefined,
  })
  writer.add([7, 12])
  writer.add([13])
  await clock.advanceAsync(1)
  deepEqual(bodies, ['7', '12', '13'])
})

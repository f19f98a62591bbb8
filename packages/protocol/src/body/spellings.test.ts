import { deepEqual, equal, match, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { isMalformed } from '@apogee/base'
import { Frame } from '../frame/frame.ts'
import { FrameScanner } from '../frame/scanner.ts'
import { decodeHeader } from '../header/table.ts'
import { bool, decodeBody, int, list, mapOf, record } from './codec.ts'
import { HeartbeatData, MessageModel } from './heartbeat.ts'
import { heartbeatProblem } from './heartbeat-problems.ts'

const Body = record({ unitMode: bool(), model: MessageModel, topics: mapOf(int()) })
const decode = (json: object) => decodeBody(Body, Buffer.from(JSON.stringify(json)))

test('field names, booleans and enums can have any spelling, but map keys keep theirs', () => {
  const expected = { unitMode: true, model: 'BROADCASTING', topics: new Map([['A_b', 1]]) }
  for (const key of ['unitMode', 'UnitMode', 'UNITMODE', 'unit_mode']) {
    for (const flag of [true, 'True', 1, '1']) {
      for (const model of ['BroadCasting', 0, '0'])
        deepEqual(decode({ [key]: flag, Model: model, Topics: { A_b: '1' } }), expected)
    }
  }
  for (const json of [{ unitMode: 2 }, { unitMode: [1] }, { model: 2 }, { model: [0] }])
    ok(isMalformed(decode(json)))
})

test('the exact field name takes precedence', () => {
  deepEqual(decode({ UnitMode: true, unitMode: '0', UNITMODE: true }), decode({}))
})

test('an invalid value under another spelling leaves only the exact field names, at every depth', () => {
  const Rows = record({ rows: list(Body) })
  for (const invalid of [{ UnitMode: 2 }, { unit_mode: [1] }, { Topics: { a: 'x' } }]) {
    const json = JSON.stringify({ rows: [{ model: 0, ...invalid }, { UnitMode: true }] })
    deepEqual(decodeBody(Rows, Buffer.from(json)), { rows: [decode({ model: 0 }), decode({})] })
  }
})

test('a heartbeat that loses its consumers in this way is reported', () => {
  const bytes = Buffer.from('{"ClientID":"c","ConsumerDataSet":[{"GroupName":"g","UnitMode":2}]}')
  const data = decodeBody(HeartbeatData, bytes)
  ok(!isMalformed(data))
  match(heartbeatProblem(data, bytes) ?? '', /unitMode must be a boolean/)
})

function frameOf(header: string): Frame {
  const json = Buffer.from(header)
  const lengths = Buffer.from([0, 0, 0, 4 + json.length, 0, 0, 0, json.length])
  const scanner = new FrameScanner({ frameMax: 1024, headerMax: 1024 })
  const frame = new Frame()
  scanner.push(Buffer.concat([lengths, json]))
  equal(scanner.next(frame), true)
  return frame
}

test('a header can have an invalid value under a capitalized key', () => {
  for (const invalid of ['"Version":"V4_9"', '"Remark":{}', '"ExtFields":[]']) {
    const frame = frameOf(`{"code":37,"opaque":7,${invalid}}`)
    deepEqual([frame.code, frame.opaque], [37, 7])
  }
})

test('a header can have capitalized keys and numeric booleans', () => {
  const frame = frameOf('{"Code":37,"ExtFields":{"yes":"1","no":0},"Opaque":7}')
  deepEqual([frame.code, frame.opaque], [37, 7])
  const fields = frame.fields()
  ok(!isMalformed(fields))
  deepEqual(decodeHeader({ yes: 'boolean', no: 'boolean' }, fields), { yes: true, no: false })
})

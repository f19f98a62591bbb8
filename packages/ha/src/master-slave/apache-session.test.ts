import { deepEqual, equal, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { APACHE_TRANSFER_HEADER_SIZE, writeApacheTransferHeader } from '@apogee/protocol'
import { Drivers, TARGET } from './drivers.fixture.ts'
import type { HaSlave, HaTarget } from './ha-slave.ts'

const FILE_SIZE = 4096

/** Starts a master with three files that sends an empty slave its last file, as Apache's does. */
function withMaster(min: number): Drivers {
  const it = new Drivers(1, FILE_SIZE)
  for (let i = 0; i < 10; i++) it.m.log.put(1000, i)
  it.m.log.deleteBefore(min)
  it.m.master({ sharedSecret: '', fromLastFile: true })
  return it
}

function follow(it: Drivers, facts: Partial<HaTarget>, fromLastFile = false): HaSlave {
  const slave = it.s.slave({ sharedSecret: '', fromLastFile }, 'apache')
  slave.follow(null)
  slave.follow({ address: TARGET, protocol: 'apache', ...facts })
  return slave
}

test('an empty slave copies the whole log, wherever it starts', () => {
  for (const min of [0, FILE_SIZE]) {
    const it = withMaster(min)
    const end = it.m.log.written
    follow(it, { log: { min, end } })
    ok(it.until(() => it.s.log.written === end))
    deepEqual(it.s.log.content(), it.m.log.content())
  }
})

test('a slave skips earlier files only with syncFromLastFile, or after a wait and an error', () => {
  for (const facts of [{ log: { min: 0, end: 9000 } }, { isUnidentified: true }] as const) {
    const it = withMaster(0)
    follow(it, facts, true)
    ok(it.until(() => it.s.log.written === it.m.log.written))
    equal(it.s.log.minOffset, 2 * FILE_SIZE)
  }
  const it = withMaster(0)
  const slave = follow(it, { isUnidentified: true })
  ok(it.until(() => slave.status.problem?.code === 'HA_LOG_START_UNKNOWN'))
  equal(it.s.log.received, 0)
  ok(it.until(() => it.s.log.written === it.m.log.written))
  equal(it.s.logged('ha_log_start_unknown').length, 1)
})

test('heartbeats below the end of the log mean that the master has deleted the file', () => {
  for (const end of [0, 9000]) {
    const it = new Drivers()
    const heartbeat = Buffer.alloc(APACHE_TRANSFER_HEADER_SIZE)
    writeApacheTransferHeader(heartbeat, 0, 1, 0)
    it.fakeMaster((socket) => {
      for (const ms of [5000, 10_000]) it.m.env.clock.after(ms, () => socket.write(heartbeat))
    })
    const slave = follow(it, { log: { min: 0, end } })
    it.run(12_000)
    equal(slave.status.problem?.code ?? slave.status.state, end === 0 ? 'following' : 'HA_LOG_GONE')
    equal(slave.status.masterOffset, end)
  }
})

import { deepEqual, equal, match } from 'node:assert/strict'
import { test } from 'node:test'
import { MemoryDisk } from '@apogee/env/memory'
import { SimClock } from '@apogee/env/sim'
import { BrokerConfig } from './broker-config.ts'
import type { BrokerConfigValues } from './config-table.ts'
import { fittingSizes, SIZE_KEYS, smallVolume } from './volume-size.ts'

const SMALL = {
  mappedFileSizeCommitLog: 8 << 20,
  mappedFileSizeConsumeQueue: 60_000,
  maxHashSlotNum: 50_000,
  maxIndexNum: 200_000,
}
const DEFAULTS = BrokerConfig.of({}).values

function diskOf(rootMiB: number, logMiB = rootMiB): MemoryDisk {
  const space = (path: string) => ({
    total: (path.endsWith('commitlog') ? logMiB : rootMiB) * 2 ** 20,
    free: 0,
  })
  return Object.assign(new MemoryDisk({ clock: new SimClock() }), { space })
}

function fits(values: Partial<BrokerConfigValues>, sizeMiB: number): boolean {
  return smallVolume(BrokerConfig.of(values).values, diskOf(sizeMiB)) === null
}

test('a volume must hold every kind of active file below the rejection threshold', () => {
  deepEqual([fits({}, 1968), fits({}, 1969), fits(SMALL, 64)], [false, true, true])
  for (const [key, value] of Object.entries(SMALL))
    equal(fits({ ...SMALL, [key]: value * 250 }, 64), false, key)
  equal(fits({ ...SMALL, maxIndexNum: 2e7, messageIndexEnable: false }, 64), true)
  equal(fits({ diskSpaceWarningLevelRatio: 50 }, 3000), false)
})

test('separate volumes are checked separately, and an unknown size is accepted', () => {
  equal(smallVolume(DEFAULTS, diskOf(600, 1500)), null)
  match(smallVolume(DEFAULTS, diskOf(100, 9000))!, /store has 100 MiB/)
  match(smallVolume(DEFAULTS, diskOf(9000, 1024))!, /commitlog has 1024 MiB/)
  equal(fits({}, 0), true)
})

test('the chosen sizes fit every volume from 32 MiB on, and defaults that fit are kept', () => {
  for (let sizeMiB = 32; sizeMiB < 1969; sizeMiB += 7) {
    equal(fits(fittingSizes(DEFAULTS, SIZE_KEYS, diskOf(sizeMiB)), sizeMiB), true, `${sizeMiB} MiB`)
  }
  deepEqual(fittingSizes(DEFAULTS, SIZE_KEYS, diskOf(1969)), {})
  deepEqual(fittingSizes(DEFAULTS, SIZE_KEYS, diskOf(0)), {})
})

test('each size follows its own volume, and a commit log file holds the largest message', () => {
  const key = 'mappedFileSizeCommitLog'
  deepEqual(Object.keys(fittingSizes(DEFAULTS, SIZE_KEYS, diskOf(9000, 1024))), [key])
  equal(key in fittingSizes(DEFAULTS, SIZE_KEYS, diskOf(100, 9000)), false)
  const large = { ...DEFAULTS, maxMessageSize: 100 * 2 ** 20 }
  deepEqual(fittingSizes(large, [key], diskOf(1024)), { [key]: 256 * 2 ** 20 })
})

import { deepEqual } from 'node:assert/strict'
import { test } from 'node:test'
import { type NamesrvConfig, namesrvConfigDefaults } from './config/namesrv-keys.ts'
import { runtimeServerOptions } from './name-server.ts'

function optionsWith(changes: Partial<NamesrvConfig>) {
  return runtimeServerOptions({ ...namesrvConfigDefaults(), ...changes })
}

test('requestWaitMaxMs limits the wait of every request, but never shortens that of a heartbeat', () => {
  const limits = [100, 60_000].map((requestWaitMaxMs) => {
    const { admin, heartbeat, route } = optionsWith({ requestWaitMaxMs }).laneAgeLimitMs!
    return [route, admin, heartbeat]
  })
  deepEqual(limits, [
    [100, 100, 31_000],
    [60_000, 60_000, 60_000],
  ])
})

test('a slow transfer gets 120 s, or a longer idle limit', () => {
  const limits = [10, 600].map((serverChannelMaxIdleTimeSeconds) => {
    const options = optionsWith({ serverChannelMaxIdleTimeSeconds })
    return [options.idleMs, options.frameAssemblyMs, options.outputStalledMs]
  })
  deepEqual(limits, [
    [10_000, 120_000, 120_000],
    [600_000, 600_000, 600_000],
  ])
})

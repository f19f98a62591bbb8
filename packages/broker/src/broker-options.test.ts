import { deepEqual, equal } from 'node:assert/strict'
import { test } from 'node:test'
import { runtimeStoreOptions, storeAddress, storeOptions } from './broker-options.ts'
import { BrokerConfig } from './config/broker-config.ts'
import { ScheduleMessageService } from './schedule/schedule-message-service.ts'

test('message ids carry the address that clients are told, or the one of the name', () => {
  const hostOf = (brokerIP1: string, hostAddress?: string): string =>
    storeAddress(BrokerConfig.of({ brokerIP1 }).values, hostAddress ? { hostAddress } : {}).join(
      '.',
    )
  deepEqual(hostOf('10.0.0.7', '10.0.0.8'), '10.0.0.7')
  deepEqual(hostOf('broker.example', '10.0.0.8'), '10.0.0.8')
  deepEqual(hostOf('broker.example'), '127.0.0.1')
})

test('a new group begins with what Apache would have in memory, and with no less than 1 GiB', () => {
  const recent = (memoryGib: number | undefined, ratio = 40): number => {
    const config = BrokerConfig.of({ accessMessageInMemoryMaxRatio: ratio })
    const levels = ScheduleMessageService.levelsOf(config)
    const machine = memoryGib === undefined ? {} : { memoryBytes: memoryGib * 2 ** 30 }
    return storeOptions(config, levels, 10911, machine).recentBytes / 2 ** 30
  }
  equal(recent(undefined), 1)
  equal(recent(2), 1)
  equal(recent(64, 50), 32)
})

test('only the default flushIntervalConsumeQueue grows with the number of queues', () => {
  const configured = BrokerConfig.of({ flushIntervalConsumeQueue: 1000 })
  equal(runtimeStoreOptions(BrokerConfig.of({})).scalesCheckpointInterval, true)
  equal(runtimeStoreOptions(configured).scalesCheckpointInterval, false)
})

test('a restart in place preserves whether flushIntervalConsumeQueue was set', () => {
  const config = BrokerConfig.of({})
  equal(runtimeStoreOptions(config.forRestart(10911)).scalesCheckpointInterval, true)
  config.update(new Map([['flushIntervalConsumeQueue', '1000']]))
  equal(runtimeStoreOptions(config).scalesCheckpointInterval, false)
  equal(runtimeStoreOptions(config.forRestart(10911)).scalesCheckpointInterval, false)
})

import { equal } from 'node:assert/strict'
import { test } from 'node:test'
import { brokerLabel } from './broker-label.ts'

test('a member of a Raft group has the same name whether it leads or follows', () => {
  equal(brokerLabel('broker-a', 0, 'n2'), 'broker-a/n2')
  equal(brokerLabel('broker-a', 3, 'n2'), 'broker-a/n2')
})

test('a master is named by its brokerName, and a slave also by its brokerId', () => {
  equal(brokerLabel('broker-a', 0), 'broker-a')
  equal(brokerLabel('broker-a', 1, ''), 'broker-a/1')
})

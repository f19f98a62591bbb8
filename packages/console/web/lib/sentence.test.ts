import { equal } from 'node:assert/strict'
import { test } from 'node:test'
import { asSentence, checkSentence, problemSentence } from './sentence.ts'

test('a check gets a subject, a capital letter and a full stop', () => {
  equal(checkSentence('east', 'has no leader'), 'east has no leader.')
  equal(checkSentence('east', 'its leader cannot reach n1'), 'Its leader cannot reach n1.')
  equal(checkSentence('east', 'disk is 91 % full'), 'Its disk is 91 % full.')
  equal(checkSentence('topics', 'without queues: a'), 'There are topics without queues: a.')
  equal(asSentence('start it.'), 'Start it.')
})

test('names, addresses and commands keep their case', () => {
  for (const name of ['broker-a', 'brokerIP1', 'localhost', 'ns:9876', '`apogee doctor`']) {
    equal(asSentence(`${name} fails`), `${name} fails.`)
  }
  equal(problemSentence('east is skipped'), 'east is skipped.')
  equal(problemSentence('the master of east is skipped'), 'The master of east is skipped.')
})

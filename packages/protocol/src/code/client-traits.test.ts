import assert from 'node:assert/strict'
import { test } from 'node:test'
import { clientTraits } from './client-traits.ts'
import { LanguageCode } from './language-code.ts'
import { Version } from './version.ts'

const { GO, JAVA, OTHER } = LanguageCode

test('a trait changes at the version of its row, and later versions inherit it', () => {
  assert.equal(clientTraits(JAVA, Version.V5_2_0 - 1).noticesClose, false)
  assert.equal(clientTraits(JAVA, Version.V5_2_0).noticesClose, true)
  assert.equal(clientTraits(JAVA, Version.V3_4_9).closesOnBadFrame, false)
  assert.equal(clientTraits(JAVA, Version.HIGHER_VERSION).closesOnBadFrame, true)
})

test('rows for the same version are merged, and do not affect other languages', () => {
  assert.equal(clientTraits(GO, 0).noticesClose, false)
  assert.equal(clientTraits(GO, 0).ignoresSendBackErrors, true)
  assert.equal(clientTraits(JAVA, 0).ignoresSendBackErrors, false)
})

test('an unknown language has the default traits', () => {
  for (const language of [-1, 255]) assert.equal(clientTraits(language, 1), clientTraits(OTHER, 1))
})

test('lookups share one frozen object', () => {
  assert.equal(clientTraits(GO, 317), clientTraits(GO, 317))
  assert.ok(Object.isFrozen(clientTraits(GO, 317)))
})

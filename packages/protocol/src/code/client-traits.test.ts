import { equal, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { clientTraits } from './client-traits.ts'
import { LanguageCode } from './language-code.ts'
import { Version } from './version.ts'

const { GO, JAVA, OTHER } = LanguageCode

test('a trait changes at the version of its row, and later versions inherit it', () => {
  equal(clientTraits(JAVA, Version.V5_2_0 - 1).noticesClose, false)
  equal(clientTraits(JAVA, Version.V5_2_0).noticesClose, true)
  equal(clientTraits(JAVA, Version.V3_4_9).closesOnBadFrame, false)
  equal(clientTraits(JAVA, Version.HIGHER_VERSION).closesOnBadFrame, true)
})

test('rows for the same version are merged, and do not affect other languages', () => {
  equal(clientTraits(GO, 0).noticesClose, false)
  equal(clientTraits(GO, 0).ignoresSendBackErrors, true)
  equal(clientTraits(JAVA, 0).ignoresSendBackErrors, false)
})

test('an unknown language has the default traits', () => {
  for (const language of [-1, 255]) equal(clientTraits(language, 1), clientTraits(OTHER, 1))
})

test('lookups share one frozen object', () => {
  equal(clientTraits(GO, 317), clientTraits(GO, 317))
  ok(Object.isFrozen(clientTraits(GO, 317)))
})

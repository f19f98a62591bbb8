import { equal } from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { test } from 'node:test'

test('a property runs with a fixed seed, which APOGEE_SEED overrides', () => {
  const program = `
    import { fc } from ${JSON.stringify(import.meta.resolve('./fast-check.ts'))}
    console.log(fc.check(fc.property(fc.nat(), () => false)).seed)`
  const args = ['--input-type=module', '--eval', program]
  const seedWith = (env: Record<string, string>): number =>
    Number(execFileSync(process.execPath, args, { env, encoding: 'utf8' }))
  equal(seedWith({}), 1)
  equal(seedWith({ APOGEE_SEED: '41' }), 41)
})

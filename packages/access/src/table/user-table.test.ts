import { deepEqual, equal, match, notEqual, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { queryObjects } from 'node:v8'
import { isMalformed, Prng } from '@apogee/base'
import { seeds } from '@apogee/base/testing'
import type { Rule, User } from '../model.ts'
import { UserTable } from '../user-table.ts'
import { answerContext, REQUEST_CONTEXT, seal, unseal } from './sealed-body.ts'
import { decodeDocument, encodeDocument } from './user-document.ts'
import { differing } from './user-exchange.ts'
import { UserRecords } from './user-records.ts'

const NAMES = ['a', 'b', '__proto__']

function rule(resource: string, actions = 1): Rule {
  return { policy: 'Custom', resource, actions, sourceIps: [], decision: 'Allow' }
}

function user(password: string, ...rules: Rule[]): User {
  return { name: 'a', passwords: [password], isSuper: true, isEnabled: true, rules }
}

/** One server's table, with a clock of its own. */
class Copy {
  nowMs: number
  readonly table = new UserTable(() => this.nowMs)
  readonly records = new UserRecords(this.table)

  constructor(nowMs: number) {
    this.nowMs = nowMs
  }

  /** Takes the buckets that differ, through their text. */
  pull({ records }: Copy): void {
    const buckets = differing(this.records.bucketDigests(), records.bucketDigests())
    const document = decodeDocument(
      encodeDocument({}, records.page(buckets, '').records).toString(),
    )
    ok(!isMalformed(document))
    this.table.merge(document.registers)
  }
}

/** Makes a random change as the handlers would. Each password and each rule names the generation that it was made for. */
function change({ table }: Copy, name: string, prng: Prng): void {
  const made = `${table.registersOf(name)[0]?.generation ?? 0}`
  const passwords = [`${made} ${prng.below(3)}`]
  const some = rule(`Topic:${made} ${prng.below(2)}`, 1 + prng.below(3))
  if (table.get(name) === undefined) {
    if (prng.chance(0.5)) table.create(name, { passwords, isSuper: false, isEnabled: true })
    else table.seedUser({ ...user(passwords[0]!, some), name })
  } else if (prng.chance(0.15)) table.delete(name)
  else if (prng.chance(0.4)) table.update(name, { passwords, isEnabled: prng.chance(0.5) })
  else if (prng.chance(0.7)) table.putRules(name, [some])
  else table.removeRules(name, [some])
}

test('copies converge, and nothing from before a deletion comes back, whatever the clocks say', () =>
  seeds({ quick: 25, long: 3000 }).each((seed) => {
    const prng = new Prng(seed)
    const copies = [1000, 1000, 1005, 1e13].map((nowMs) => new Copy(nowMs))
    for (const [i, { table }] of copies.entries()) table.writer = `s${i}`
    const pick = <T>(items: readonly T[]): T => items[prng.below(items.length)]!
    const deletedAt = new Map<string, number>()
    for (let step = 0; step < 60; step++) {
      const copy = pick(copies)
      const name = pick(NAMES)
      copy.nowMs += prng.below(5) - 1
      if (prng.chance(0.35)) copy.pull(pick(copies))
      else change(copy, name, prng)
      const generation = copy.table.registersOf(name)[0]?.generation ?? 0
      deletedAt.set(name, Math.max(generation, deletedAt.get(name) ?? 0))
    }
    const [first] = copies as [Copy]
    for (const copy of copies) first.pull(copy)
    for (const copy of copies) {
      copy.pull(first)
      deepEqual(copy.table.list(), first.table.list())
      equal(copy.records.digest, first.records.digest)
    }
    for (const { name, passwords, rules } of first.table.list()) {
      const made = `${deletedAt.get(name)} `
      ok(
        passwords.length === 1 && passwords[0]!.startsWith(made),
        `${passwords.join()} for ${made}`,
      )
      ok(rules.every(({ resource }) => resource.startsWith(`Topic:${made}`)))
    }
  }))

test('a deleted user retains no objects, also after a merge that changes nothing', () => {
  const [own, other] = [new Copy(1000), new Copy(1000)]
  const before = queryObjects(Object, { format: 'count' })
  for (let i = 0; i < 1000; i++) {
    own.table.seedUser({ ...user('p', rule('Topic:a')), name: `job-${i}` })
    own.table.delete(`job-${i}`)
  }
  other.pull(own)
  equal(own.table.merge(other.table.allRegisters()).size, 0)
  equal(other.records.digest, own.records.digest)
  const retained = queryObjects(Object, { format: 'count' }) - before
  ok(retained < 500, `${retained} objects`)
  deepEqual([own.table.nameCount, other.table.nameCount], [1000, 1000])
})

test('deleted users have the size and digests that they have in 0.7.0', () => {
  const [own, other] = [new Copy(1000), new Copy(1000)]
  for (const name of ['作业', 'live', 'job']) {
    own.table.seedUser({ ...user('p', rule('Topic:a')), name })
    own.table.removeRules(name, null)
    other.pull(own)
    if (name !== 'live') own.table.delete(name)
  }
  other.pull(own)
  for (const { records } of [own, other]) {
    const { digest, shownDigest, totalBytes } = records
    deepEqual(
      [totalBytes, digest.slice(0, 16), shownDigest],
      [503, '021b8f44baaf589f', 'd17070069682b286'],
    )
  }
})

test('the first seed wins over a later one, and a change wins over a clock that is ahead', () => {
  const [early, late] = [new Copy(1000), new Copy(9e12)]
  early.table.seedUser(user('a', rule('Topic:a')))
  late.table.seedUser(user('z', rule('Topic:z')))
  late.pull(early)
  deepEqual(late.table.get('a'), user('a', rule('Topic:a')))
  late.table.update('a', { passwords: ['z'] })
  early.pull(late)
  early.table.update('a', { passwords: ['b'] })
  late.pull(early)
  deepEqual(late.table.get('a')!.passwords, ['b'])
})

test('the digest for operators does not depend on a password', () => {
  const [one, other] = [new Copy(1), new Copy(1)]
  one.table.seedUser(user('x'))
  other.table.seedUser(user('y'))
  equal(one.records.shownDigest, other.records.shownDigest)
  notEqual(one.records.digest, other.records.digest)
})

test('a malformed document is refused without a quote of its text', () => {
  const withRegister = (text: string): string => `{"format":1,"users":[["secret",0,[${text}]]]}`
  for (const text of [
    '{"format":1,"users":[["secret"',
    'null',
    '{"format":2,"users":[]}',
    '{"format":1,"users":[["secret",-1,[]]]}',
    withRegister('["passwords",1,"secret"]'),
    withRegister('["passwords",1e300,["secret"]]'),
    withRegister('["isSuper",1,"true"]'),
    withRegister('["deleted",1,true]'),
    withRegister('["Custom Topic:a",1,[["Maybe",1,[]]]]'),
    withRegister('["Custom Topic:a",1,[["Deny",1,["secret"]]]]'),
  ]) {
    const problem = decodeDocument(text)
    ok(isMalformed(problem), text)
    match(problem.detail, /^(?!.*secret)/)
  }
})

test('a sealed body opens only unchanged, with its password and for its request', () => {
  const body = seal(Buffer.from('the secret'), 'password', REQUEST_CONTEXT)
  ok(!body.includes('secret'))
  equal(unseal(body, 'password', REQUEST_CONTEXT), 'the secret')
  equal(unseal(body, 'another', REQUEST_CONTEXT), null)
  equal(unseal(body, 'password', answerContext(body)), null)
  for (let i = 0; i < body.length; i++) {
    const changed = Buffer.from(body)
    changed[i]! ^= 1
    equal(unseal(changed, 'password', REQUEST_CONTEXT), null)
    equal(unseal(body.subarray(0, i), 'password', REQUEST_CONTEXT), null)
  }
  const other = seal(Buffer.from('the secreT'), 'password', REQUEST_CONTEXT)
  ok(!other.includes(body.subarray(32, 40)), 'two texts share no key stream')
})

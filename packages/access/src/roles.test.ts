import { deepEqual, equal } from 'node:assert/strict'
import { test } from 'node:test'
import { isMalformed } from '@apogee/base'
import { Action } from '@apogee/remoting'
import { grantCommands } from './grant-commands.ts'
import { describeRule, type Rule } from './model.ts'
import { type Roles, ruleChange, rulesOfRoles, withGranted, withRevoked } from './roles.ts'

function rules(roles: Roles): Rule[] {
  const made = rulesOfRoles(roles)
  if (isMalformed(made)) throw new Error(made.detail)
  return made
}

const texts = (all: readonly Rule[]): string[] => all.map(describeRule).sort()
const SENDS = rules({ sendsTo: ['orders'] })

test('roles become one rule for each resource', () => {
  const reads = [{ topic: 'orders', group: 'billing', deadLetters: true }]
  deepEqual(texts(rules({ sendsTo: ['orders'], reads, traces: true, repliesIn: ['Main'] })), [
    'Allow Pub on Topic:Main_REPLY_TOPIC',
    'Allow Pub on Topic:RMQ_SYS_TRACE_TOPIC',
    'Allow Pub,Sub,Get on Topic:orders',
    'Allow Sub on Group:TOOLS_CONSUMER',
    'Allow Sub,Get on Group:billing',
    'Allow Sub,Get on Topic:%DLQ%billing',
  ])
  for (const bad of [
    { sendsTo: ['a b'] },
    { sourceIps: ['x'] },
    { reads: [{ deadLetters: true }] },
  ]) {
    equal(isMalformed(rulesOfRoles(bad)), true)
  }
})

test('a grant keeps rights from other addresses, and lifts only the Deny that would win the tie', () => {
  const inside = rules({ reads: [{ group: 'g' }], sourceIps: ['10.0.0.0/8'] })
  equal(withGranted(inside, rules({ reads: [{ group: 'g' }], sourceIps: ['::1'] })).length, 2)
  const deny: Rule = { ...SENDS[0]!, actions: Action.Pub | Action.Delete, decision: 'Deny' }
  deepEqual(texts(withGranted([deny, { ...deny, sourceIps: ['10.0.0.9'] }], SENDS)), [
    'Allow Pub on Topic:orders',
    'Deny Delete on Topic:orders',
    'Deny Pub,Delete on Topic:orders from 10.0.0.9',
  ])
  deepEqual(ruleChange(SENDS, withGranted(SENDS, SENDS)), { put: [], removed: [] })
})

test('the group of the tools is revoked with the last topic that a user reads', () => {
  const [a, b] = [rules({ reads: [{ topic: 'a' }] }), rules({ reads: [{ topic: 'b' }] })]
  const left = withRevoked(withGranted(a, b), a)
  deepEqual(texts(left), texts(b))
  deepEqual(withRevoked(left, b), [])
  deepEqual(texts(ruleChange(left, []).removed), texts(b))
})

test('the commands for missing rights grant no action on a resource that does not lack it', () => {
  const missing = [
    { resource: 'Topic:a', actions: ['Delete'] },
    { resource: 'Topic:b', actions: ['Sub', 'Get'] },
    { resource: 'Cluster:*', actions: ['Get'] },
    { resource: 'Topic:RMQ_SYS_TRACE_TOPIC', actions: ['Pub'] },
  ]
  deepEqual(grantCommands('shop', missing), [
    'access grant shop --resource Topic:a --actions Delete',
    'access grant shop --reads b --traces',
    "access grant shop --resource 'Cluster:*' --actions Get",
  ])
})

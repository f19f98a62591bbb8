import { deepEqual, equal } from 'node:assert/strict'
import { BlockList } from 'node:net'
import { test } from 'node:test'
import { runCount } from '@apogee/base/testing'
import { fc } from '@apogee/base/testing/fast-check'
import { Action, type ResourceType } from '@apogee/remoting'
import type { Rule } from './model.ts'
import { Guarded, ruleOf } from './testing/guarded.ts'

const { Get, Pub, Sub } = Action

interface Question {
  type: ResourceType
  name: string
  actions: number
  host: string
}

/** Asks for the rights of the user `shop`. */
function asker({ control }: Guarded, host = '10.0.0.7') {
  return control.caller({ user: 'shop', host, request: 'TEST' })
}

/** Returns how specific a resource is for a question; −1 when it does not match. */
function rankOf(resource: string, { name, type }: Question): number {
  if (resource === '*') return 0
  if (resource === `${type}:${name}`) return Number.POSITIVE_INFINITY
  const isPrefix = resource.endsWith('*') && `${type}:${name}`.startsWith(resource.slice(0, -1))
  return isPrefix ? resource.length : -1
}

function isFrom(sourceIps: readonly string[], host: string): boolean {
  const familyOf = (address: string) => (address.includes(':') ? 'ipv6' : 'ipv4')
  const list = new BlockList()
  for (const [address = '', bits] of sourceIps.map((source) => source.split('/'))) {
    if (bits === undefined) list.addAddress(address, familyOf(address))
    else list.addSubnet(address, Number(bits), familyOf(address))
  }
  return sourceIps.length === 0 || list.check(host, familyOf(host))
}

/** The order of rules, written without an index. */
function modelAllows(rules: readonly Rule[], question: Question): boolean {
  const matching = rules.filter(
    ({ actions, resource, sourceIps }) =>
      rankOf(resource, question) >= 0 &&
      (actions & question.actions) !== 0 &&
      isFrom(sourceIps, question.host),
  )
  const custom = matching.filter(({ policy }) => policy === 'Custom')
  const counted = custom.length > 0 ? custom : matching
  const best = Math.max(...counted.map(({ resource }) => rankOf(resource, question)))
  const deciding = counted.filter(({ resource }) => rankOf(resource, question) === best)
  return deciding.length > 0 && deciding.every(({ decision }) => decision === 'Allow')
}

test('the most specific rule decides, Deny wins a tie, and Default rules count last', () => {
  const type = fc.constantFrom('Topic', 'Topic', 'Group', 'Cluster')
  const name = fc.stringMatching(/^[ab]{1,3}$/)
  const actions = fc.integer({ min: 1, max: 7 })
  const pattern = fc.oneof(
    name,
    fc.stringMatching(/^[ab]{0,2}$/).map((prefix) => `${prefix}*`),
  )
  const sources = ['10.0.0.7', '10.0.0.0/29', '10.0.0.8/29', '10.0.0.0/8', 'fd00::/64', 'fd00::7']
  const rule = fc.record({
    policy: fc.constantFrom('Custom', 'Default'),
    resource: fc.oneof(
      { arbitrary: fc.constantFrom('*', 'Namespace:*'), weight: 1 },
      { arbitrary: fc.tuple(type, pattern).map((parts) => parts.join(':')), weight: 8 },
    ),
    actions,
    sourceIps: fc.oneof(fc.constant([]), fc.subarray(sources, { maxLength: 2 })),
    decision: fc.constantFrom('Allow', 'Allow', 'Deny'),
  })
  const host = fc.constantFrom('10.0.0.7', '10.0.0.8', '10.1.0.1', '11.0.0.7', 'fd00::7', 'fd01::7')
  const questions = fc.array(fc.record({ type, name, actions, host }), { minLength: 8 })
  fc.assert(
    fc.property(fc.array(rule, { maxLength: 25, size: 'max' }), questions, (rules, asked) => {
      const server = new Guarded().add('shop', ...rules)
      for (const one of asked) {
        const isAllowed = asker(server, one.host).may(one.type, one.name, one.actions)
        equal(isAllowed, modelAllows(rules, one), JSON.stringify(one))
      }
    }),
    { numRuns: runCount({ quick: 100, long: 3000 }) },
  )
})

test('a rule for some addresses holds for an IPv4 client of an IPv6 socket, and not for an unknown address', () => {
  const server = new Guarded().add('shop', 'Allow Pub Topic:orders 10.0.0.0/8')
  const hosts = ['::ffff:10.0.0.7', '::ffff:11.0.0.7', '', 'shop.example']
  deepEqual(
    hosts.map((host) => asker(server, host).may('Topic', 'orders', Pub)),
    [true, false, false, false],
  )
})

test('no wildcard allows a topic that holds the messages of other topics, but its name does', () => {
  const internal = [
    'SCHEDULE_TOPIC_XXXX',
    'RMQ_SYS_TRANS_HALF_TOPIC',
    'RMQ_SYS_TRANS_OP_HALF_TOPIC',
    'TRANS_CHECK_MAX_TIME_TOPIC',
    'RMQ_SYS_RAFT',
    'rmq_sys_wheel_timer',
    'rmq_sys_REVIVE_LOG_main',
    'rmq_sys_group_fence',
  ]
  for (const topic of internal) {
    const wildcards = ['*', 'Topic:*', `Topic:${topic}*`].map((it) => `Allow All ${it}`)
    const server = new Guarded().add('shop', ...wildcards, ruleOf('Allow All *', 'Default'))
    equal(asker(server).may('Topic', topic, Sub), false, topic)
    equal(asker(server).may('Topic', 'RMQ_SYS_TRACE_TOPIC', Pub), true)
    server.control.table.putRules('shop', [ruleOf(`Allow Sub Topic:${topic}`)])
    equal(asker(server).may('Topic', topic, Sub), true, topic)
  }
})

test('a retry topic needs the rights to all of its owners, and a lite queue that to its topic', () => {
  const owners = new Map([
    ['%RETRY%billing_orders', [{ group: 'billing', topic: 'orders' }]],
    ['%RETRY%billing_wages', [{ group: 'billing', topic: 'wages' }]],
    [
      '%RETRY%billing_paid',
      [
        { group: 'billing', topic: 'paid' },
        { group: 'billing_paid', topic: null },
      ],
    ],
  ])
  const server = new Guarded({}, { retryOwners: (topic) => owners.get(topic) ?? [] }).add(
    'shop',
    'Allow Sub Group:billing',
    'Allow Pub,Sub Topic:orders',
    'Allow Sub Topic:paid',
    'Allow All Topic:%RETRY%*',
    'Allow All Topic:%LMQ%*',
  )
  const verdicts: [topic: string, actions: number, isAllowed: boolean][] = [
    ['%RETRY%billing', Sub, true],
    ['%RETRY%billing', Pub, true],
    ['%RETRY%billing', Get, false],
    ['%RETRY%payroll', Sub, false],
    ['%RETRY%', Sub, false],
    ['%RETRY%billing+orders', Sub, true],
    ['%RETRY%billing+wages', Sub, false],
    ['%RETRY%payroll+orders', Sub, false],
    ['%RETRY%billing_orders', Sub, true],
    ['%RETRY%billing_orders', Pub, false],
    ['%RETRY%billing_wages', Sub, false],
    ['%RETRY%billing_paid', Sub, false],
    ['%DLQ%billing', Sub, false],
    ['%LMQ%$orders$eu', Sub, true],
    ['%LMQ%$orders$eu', Get, false],
    ['%LMQ%$wages$orders', Sub, false],
  ]
  for (const [topic, actions, isAllowed] of verdicts) {
    equal(asker(server).may('Topic', topic, actions), isAllowed, `${topic} ${actions}`)
  }
})

test('a caller that is kept follows the changes of its user', () => {
  const server = new Guarded().add('shop', 'Allow Pub Topic:orders')
  const { table } = server.control
  const caller = asker(server)
  const may = (): boolean => caller.may('Topic', 'orders', Pub)
  equal(may(), true)
  table.update('shop', { isEnabled: false })
  equal(may(), false)
  table.update('shop', { isEnabled: true })
  equal(may(), true)
  table.delete('shop')
  equal(may(), false)
  server.add('shop')
  equal(may(), false, 'a name that is used again inherits no rules')
})
